//! Streams and verifies untrusted archives.

mod frames;
pub(crate) mod names;
pub(crate) mod stream;
mod tars;
mod zips;

use std::io::{Cursor, Write as _};

use anyhow::Result;
pub use labworkspace::files::tarball::{pack, unpack};

use super::Files;

/// Packs files into a zip, with the permissions that `mode` gives each path. The same files always give the same bytes.
pub(crate) fn zip(files: &Files, mode: fn(&str) -> u32) -> Result<Vec<u8>> {
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (path, contents) in files {
        zip.start_file(path, zip::write::SimpleFileOptions::DEFAULT.unix_permissions(mode(path)))?;
        zip.write_all(contents)?;
    }
    Ok(zip.finish()?.into_inner())
}
