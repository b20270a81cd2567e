//! Recognizes the files that a [held](super::sources) folder has kept from earlier handouts.
//!
//! Such a file differs from the base, but it is not the user's work. Once the user has undone their edits, the folder
//! consists of such files, and the next update brings it up to date.

use anyhow::Result;
use labworkspace::files::{Files, earlier};
use labworkspace::labs::{BESIDE, Labs, crates_of};

use super::sources::without_notice;
use super::{Handout, is_inside, patch};

impl Handout {
    /// Returns the source folders as they were in earlier handouts, according to git and to `upstream.diff`. The user
    /// may have only one of the two.
    pub(super) fn read_earlier(&self) -> Result<Vec<Files>> {
        let labs = Labs::of(&self.base)?;
        let is_skeleton =
            |labs: &Labs, name| labs.writing(name).first().is_some_and(|lab| labs.is_chosen(lab));
        // Whoever replaces a skeleton with the solution that was once supplied there has edited the crate.
        let sources = |mut handout: Files| {
            let (old, mut folders) = (Labs::of(&handout).ok()?, Vec::new());
            for name in crates_of(labs.all()) {
                let is_alike = is_skeleton(&old, name) == is_skeleton(&labs, name);
                folders.extend(is_alike.then(|| format!("{name}/src")));
                folders.push(format!("{name}/{BESIDE}"));
            }
            handout.retain(|path, _| folders.iter().any(|folder| is_inside(folder, path)));
            Some(handout)
        };
        let mut versions =
            patch::undone(&self.folder, sources(self.base.clone()).unwrap_or_default())?;
        versions.extend(earlier::handouts(&self.folder.0).filter_map(sources));
        Ok(versions)
    }

    /// Returns `true` if `theirs` is an earlier handout's version of this file.
    pub(super) fn is_outdated(&self, path: &str, theirs: &[u8]) -> bool {
        let mut versions: Vec<&Vec<u8>> =
            self.earlier.iter().filter_map(|files| files.get(path)).collect();
        versions.retain(|version| Some(*version) != self.base.get(path));
        versions.dedup();
        versions.into_iter().any(|ours| {
            // Adding a lab removes the notice even from a held folder.
            let graded = without_notice(ours);
            [ours].into_iter().chain(&graded).any(|ours| self.is_unedited(path, theirs, ours))
        })
    }

    /// Takes the outdated files in `folder`, which has no edits, as their own base. The update then replaces them.
    pub(super) fn release(&mut self, folder: &str) -> Result<()> {
        let present = self.folder.below(folder)?;
        let mut outdated = present.clone();
        outdated.retain(|path, theirs| {
            self.is_outdated(path, theirs) && !self.is_pristine(path).unwrap_or(true)
        });
        if !outdated.is_empty() {
            // A file that is newer than the outdated ones is missing because it was held back, not deleted.
            let mut earlier: Vec<&Files> = self.earlier.iter().collect();
            earlier.retain(|files| files.keys().any(|path| is_inside(folder, path)));
            self.base.retain(|path, _| {
                let is_missing = is_inside(folder, path) && !present.contains_key(path);
                !is_missing || earlier.iter().all(|files| files.contains_key(path))
            });
            self.base.extend(outdated);
        }
        Ok(())
    }
}
