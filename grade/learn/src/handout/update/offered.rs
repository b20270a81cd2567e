//! Remembers the versions of files that updates have [held back](super::sources).
//!
//! The user may take such a version from the patch, and it is then no edit. The pristine copy has them as
//! `.held/NUMBER/PATH`. They are forgotten when the hold ends, so going back to one afterwards is an edit.

use std::collections::BTreeSet;

use anyhow::Result;
use labworkspace::files::Files;
use labworkspace::files::workspace::HELD;

use super::{Found, Handout, is_inside};

/// Our versions of the files in held folders, other than the base. Each is a path and its contents.
#[derive(Clone, Default)]
pub(super) struct Offered(BTreeSet<(String, Vec<u8>)>);

impl Offered {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Moves the versions out of the files of a pristine copy.
    pub(super) fn take_from(&mut self, pristine: &mut Files) {
        for (name, contents) in pristine.extract_if(.., |name, _| name.starts_with(HELD)) {
            if let Some((_, path)) = name[HELD.len()..].split_once('/') {
                self.0.insert((path.to_owned(), contents));
            }
        }
    }

    /// Returns the versions as files for a pristine copy.
    pub(super) fn files(&self) -> impl Iterator<Item = (String, Vec<u8>)> {
        let versions = self.0.iter().enumerate();
        versions.map(|(n, (path, contents))| (format!("{HELD}{n}/{path}"), contents.clone()))
    }

    /// Adds the versions in `tree` that the user was not `given`, and forgets the folders that are no longer `held`.
    pub(super) fn update(&mut self, held: &[String], tree: &Files, given: &Files) {
        let is_held = |path: &str| held.iter().any(|folder| is_inside(folder, path));
        self.0.extend(tree.clone().into_iter().filter(|(path, _)| is_held(path)));
        self.0.retain(|(path, contents)| is_held(path) && given.get(path) != Some(contents));
    }
}

impl Handout {
    /// Makes each offered version that the user has taken the base of its file. They may still go back to the old base.
    pub(super) fn adopt_offered(&mut self) -> Result<()> {
        for (path, ours) in self.offered.clone().0 {
            if let Found::File(theirs) = self.folder.find(&path)?
                && self.is_unedited(&path, &theirs, &ours)
                && let Some(old) = self.base.insert(path.clone(), ours)
            {
                self.offered.0.insert((path, old));
            }
        }
        Ok(())
    }
}
