//! The files of a workspace: finds them, reads them into memory, and writes them elsewhere.

use std::collections::BTreeMap;
use std::path::{Component, Path, PathBuf};
use std::{fs, io};

use anyhow::{Context as _, Result};
use walkdir::{DirEntry, WalkDir};

/// Files by their path relative to a folder, with `/` between names.
pub type Files = BTreeMap<String, Vec<u8>>;

/// The crates whose `src` folders students write.
pub const LAB_CRATES: [&str; 2] = ["raft", "kvraft"];

/// The folder of the staff's workspace with the sources that students start from.
pub(crate) const SKELETON: &str = "staff/handout/";

/// Folders at the top of a workspace that are not sources.
const SKIPPED: [&str; 2] = ["target", ".git"];

/// Returns the workspace that contains `start`: the folder with `tests/lab/main.rs`.
pub fn find(start: &Path) -> Result<PathBuf> {
    let start = resolved(start)?;
    let root = start.ancestors().find(|folder| folder.join("tests/lab/main.rs").is_file());
    let root =
        root.with_context(|| format!("{} is not inside a raftlab workspace", start.display()));
    root.map(Path::to_owned)
}

/// Returns the absolute path without `..` and links. The file need not exist.
pub fn resolved(path: &Path) -> io::Result<PathBuf> {
    let path = std::path::absolute(path)?;
    let there = path.ancestors().find(|folder| folder.exists()).unwrap_or(Path::new("/"));
    let mut resolved = there.canonicalize()?;
    for part in path.strip_prefix(there).unwrap_or(&path).components() {
        match part {
            Component::ParentDir => drop(resolved.pop()),
            part => resolved.push(part),
        }
    }
    Ok(resolved)
}

/// Reads every file of a workspace except build results and history. Links are skipped.
pub fn read(root: &Path) -> Result<Files> {
    let is_source = |entry: &DirEntry| {
        entry.depth() != 1 || !SKIPPED.iter().any(|name| entry.file_name() == *name)
    };
    let mut files = Files::new();
    for entry in WalkDir::new(root).into_iter().filter_entry(is_source) {
        let entry = entry?;
        if entry.file_type().is_file() {
            let path = entry.path();
            // No source has a name in another encoding, but a student's report may.
            let Some(name) = path.strip_prefix(root)?.to_str() else { continue };
            let contents = fs::read(path).with_context(|| path.display().to_string())?;
            files.insert(name.to_owned(), contents);
        }
    }
    Ok(files)
}

/// Makes `folder` contain exactly these files, and leaves build results alone. Unchanged files keep their
/// times, so that cargo builds only what has changed.
pub fn write(files: &Files, folder: &Path) -> Result<()> {
    fs::create_dir_all(folder).with_context(|| folder.display().to_string())?;
    let present = read(folder)?;
    for stale in present.keys().filter(|path| !files.contains_key(*path)) {
        let path = folder.join(stale);
        fs::remove_file(&path).with_context(|| path.display().to_string())?;
    }
    for (path, contents) in files {
        if present.get(path) != Some(contents) {
            let path = folder.join(path);
            let parent = path.parent().unwrap_or(folder);
            fs::create_dir_all(parent)
                .and_then(|()| fs::write(&path, contents))
                .with_context(|| path.display().to_string())?;
        }
    }
    Ok(())
}

/// Returns a workspace in which the `src` folders of [`LAB_CRATES`] are replaced by those that the submission
/// has.
pub fn overlay(pristine: &Files, submission: &Files) -> Files {
    let mut files = pristine.clone();
    for lab in LAB_CRATES {
        if submission.keys().any(|path| is_source_of(lab, path)) {
            files.retain(|path, _| !is_source_of(lab, path));
        }
    }
    files.extend(submission.clone());
    files
}

pub fn is_source_of(name: &str, path: &str) -> bool {
    path.strip_prefix(name).is_some_and(|rest| rest.starts_with("/src/"))
}
