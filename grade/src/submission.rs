//! A submission: the Rust files of `raft/src` and `kvraft/src` that the compiler reads, and nothing else.
//!
//! ```text
//!   folder or archive ──search──▶ workspaces, and archives in it ──choice──▶ one workspace ──modules──▶ Submission
//! ```

mod choice;
mod modules;
mod search;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Result;

use crate::workspace::Files;

#[derive(Debug, Clone, Default)]
pub struct Submission {
    /// `raft/src/lib.rs` and so on.
    pub files: Files,
    /// Other files and folders that were handed in: path, and why it is ignored.
    pub ignored: BTreeMap<String, String>,
    /// The paths of workspaces and archives with other versions of the work, which are not graded.
    pub passed_over: Vec<String>,
}

/// The error for something that can be read, but has no sources of the labs.
#[derive(Debug, thiserror::Error)]
#[error("there is no raft/src/lib.rs in it")]
pub(crate) struct NoWorkspace {
    /// `true` if it has other Rust files, which may be the work in a wrong place.
    pub(crate) has_rust: bool,
}

/// Largest total size of the files, in bytes.
pub const MAX_BYTES: usize = 1 << 20;

/// The reason for ignoring a source that the compiler would not read.
pub(crate) const UNUSED: &str = "no `mod` names it";

impl Submission {
    /// Reads a folder or an archive that has a workspace at any depth, possibly in another archive. It must have a
    /// `raft/src/lib.rs`, and its sources must not exceed [`MAX_BYTES`] in total.
    ///
    /// Sources count before an archive beside them, which is usually left from an earlier `make submit`, and a
    /// workspace counts before those inside it. Any other choice between different versions is an error.
    pub fn read(path: &Path) -> Result<Submission> {
        search::anywhere(path)
    }

    /// Reads the workspace at `root`, and looks at nothing but its `src` folders.
    pub fn of_workspace(root: &Path) -> Result<Submission> {
        search::in_workspace(root)
    }

    pub fn has(&self, lab: &str) -> bool {
        self.files.contains_key(&format!("{lab}/src/lib.rs"))
    }
}

pub(crate) fn has_extension(path: &str, extension: &str) -> bool {
    Path::new(path).extension().is_some_and(|found| found == extension)
}
