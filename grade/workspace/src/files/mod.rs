//! File helpers shared by the command-line tools: atomic writes, temporary folders, archives and text decoding.

pub mod edits;
mod layout;
pub mod lenient;
pub mod scratch;
pub mod tarball;
pub mod text;
pub mod workspace;

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;

use anyhow::{Context as _, Result};
pub use labscan::Files;
use serde::de::DeserializeOwned;

pub fn has_extension(path: &str, extension: &str) -> bool {
    Path::new(path).extension().is_some_and(|found| found == extension)
}

/// Replaces a file atomically, so that readers see either the old or the new contents. Any existing file is
/// overwritten.
pub fn replace(file: &Path, contents: &[u8]) -> Result<()> {
    let name = [".".as_ref(), file.file_name().unwrap_or_default(), ".new".as_ref()];
    let new = file.with_file_name(OsString::from_iter(name));
    // Remove anything at the temporary path first, so that the write cannot follow a symbolic link. A student could
    // have put one there, because under Classroom 50 the grader writes its files into the student's checkout.
    let _ = fs::remove_file(&new);
    File::create_new(&new)
        .and_then(|mut new| new.write_all(contents))
        .and_then(|()| fs::rename(&new, file))
        .inspect_err(|_| drop(fs::remove_file(&new)))
        .with_context(|| file.display().to_string())
}

pub fn read_json<T: DeserializeOwned>(file: &Path) -> Result<T> {
    let text = fs::read_to_string(file).with_context(|| file.display().to_string())?;
    serde_json::from_str(&text).with_context(|| file.display().to_string())
}

/// Atomically replaces the contents of a file with `text`.
pub fn replace_text(file: &Path, text: &str) -> Result<()> {
    replace(file, text.as_bytes())
}
