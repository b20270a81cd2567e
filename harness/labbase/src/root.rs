//! Knows where a workspace keeps each crate, and finds a crate's source files.
//!
//! Lab folders, submissions, patches and `lab.toml` all write `kvsrv/src`. Only the repository has that folder elsewhere:
//! it keeps the optional labs in `labs`, so that its top level shows Labs 3 and 4.

use std::fs;
use std::path::{Path, PathBuf};

/// The folder in which the repository keeps the optional labs.
pub const LABS: &str = "labs";

/// The top folder of a workspace.
///
/// It does not dereference to a `Path`, whose `join` would overlook [`LABS`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Root(PathBuf);

impl Root {
    /// Takes `folder` for the top of a workspace.
    pub fn new(folder: impl Into<PathBuf>) -> Root {
        Root(folder.into())
    }

    /// Returns the folder itself. To reach a file in it, use [`join`](Self::join).
    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Returns where this workspace keeps a path such as `kvsrv/src`, relative to its top.
    pub fn locate(&self, path: impl AsRef<Path>) -> PathBuf {
        let path = path.as_ref();
        let is_in_labs = |top| self.0.join(LABS).join(top).join("Cargo.toml").is_file();
        // A student's own folder called `labs` means nothing. Only the repository has `staff/handout`.
        if path.iter().next().is_some_and(is_in_labs) && self.0.join("staff/handout").is_dir() {
            return Path::new(LABS).join(path);
        }
        path.to_owned()
    }

    /// Like [`locate`](Self::locate), but returns the whole path.
    pub fn join(&self, path: impl AsRef<Path>) -> PathBuf {
        self.0.join(self.locate(path))
    }

    /// Reverses [`locate`](Self::locate), for a path with `/` as its separator.
    pub fn name_of<'a>(&self, place: &'a str) -> &'a str {
        let name = place.strip_prefix(LABS).and_then(|rest| rest.strip_prefix('/'));
        name.filter(|name| self.locate(name) == Path::new(place)).unwrap_or(place)
    }
}

/// Returns the Rust files at or below `path`.
pub fn rust_files(path: &Path) -> Vec<PathBuf> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().flat_map(|entry| rust_files(&entry.path())).collect(),
        Err(_) if path.extension().is_some_and(|ending| ending == "rs") => vec![path.to_owned()],
        Err(_) => Vec::new(),
    }
}
