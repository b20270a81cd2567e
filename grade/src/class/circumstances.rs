//! The part of `gradebook.json` that is not in `Gradebook`, which is released and can get no further field.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};

use super::deadlines::Deadlines;
use super::reserved::GRADEBOOK;
use super::unused::Unused;
use crate::files::read_json;

/// The version of `gradebook.json`. A file without one has version 0. Version 1 adds `deadlines`, and 2 the rest.
/// Version 3 adds the kind `unknown_grade` to `unused`.
pub(super) const VERSION: u32 = 3;

/// What the download and the tables say about a class, beyond its submissions and their times.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Circumstances {
    pub(crate) deadlines: Deadlines,
    pub(crate) unused: Unused,
    /// The group of each student who has one in the roster.
    pub(crate) groups: BTreeMap<String, String>,
}

impl Circumstances {
    /// Reads those of the grading in a folder.
    pub(crate) fn read(folder: &Path) -> Result<Circumstances> {
        #[derive(Deserialize)]
        struct Header {
            #[serde(default)]
            version: u32,
        }
        let file = folder.join(GRADEBOOK);
        let Header { version } = read_json(&file)?;
        ensure!(
            version <= VERSION,
            "{} was written by a later release of the grader",
            folder.display()
        );
        read_json(&file)
    }
}
