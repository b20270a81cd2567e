//! Recognizes the files that a [held](super::sources) folder has kept from earlier handouts.
//!
//! Such a file differs from the base, but it is not the user's work. Once the user has undone their edits, the next
//! update brings the folder up to date.

use anyhow::Result;
use labworkspace::files::{Files, held};
use labworkspace::labs::NOT_GRADED;

use super::sources::module;
use super::{Handout, is_inside};

impl Handout {
    /// Returns `true` if `theirs` is a version of this file that an update has left in place.
    pub(super) fn is_outdated(&self, path: &str, theirs: &[u8]) -> bool {
        let text = String::from_utf8_lossy;
        let (theirs, base) = (text(theirs), text(self.base.get(path).map_or(&[], Vec::as_slice)));
        let has = |text: &str, line: &str| text.lines().any(|other| other == line);
        self.held.get(path).into_iter().flatten().flatten().any(|ours| {
            // Even in a held folder, adding a lab declares its modules and removes the notice.
            let ours = text(ours);
            let is_added =
                |line: &&str| module(line).is_some() && has(&base, line) && !has(&ours, line);
            let rest = theirs.lines().filter(|line| !is_added(line));
            let rest: String = rest.flat_map(|line| [line, "\n"]).collect();
            let graded = ours.strip_prefix(NOT_GRADED).filter(|_| !base.starts_with(NOT_GRADED));
            let mut versions = [&*ours].into_iter().chain(graded);
            versions.any(|ours| self.is_unedited(path, rest.as_bytes(), ours.as_bytes()))
        })
    }

    fn outdated_files(&self, folder: &str) -> Result<Files> {
        let mut files = self.folder.below(folder)?;
        files.retain(|path, theirs| {
            self.is_outdated(path, theirs) && !self.is_pristine(path).unwrap_or(true)
        });
        Ok(files)
    }

    /// Finds the outdated versions of files. Before a hold ends, this makes sure that the folder is not a rollback.
    pub(super) fn find_held(&mut self, tree: &Files) -> Result<()> {
        self.held = self.versions(&[]);
        if self.held.is_empty() {
            return Ok(());
        }
        let (edited, all) = (self.edited_folders(tree)?, self.source_folders(tree)?);
        let mut outdated: Vec<&str> =
            all.iter().filter(|it| !edited.contains(it)).map(String::as_str).collect();
        outdated.retain(|folder| self.outdated_files(folder).is_ok_and(|files| !files.is_empty()));
        if !outdated.is_empty() {
            self.held = self.versions(&outdated);
        }
        Ok(())
    }

    fn versions(&self, folders: &[&str]) -> held::Versions {
        held::versions(&self.folder.0, &self.base, folders)
    }

    /// Takes the outdated files in `folder`, which has no edits, as their own base. The update then replaces them.
    pub(super) fn release(&mut self, folder: &str) -> Result<()> {
        let outdated = self.outdated_files(folder)?;
        if !outdated.is_empty() {
            let present = self.folder.below(folder)?;
            // The user has not deleted a file that they never got.
            self.base.retain(|path, _| {
                let was_held_back = self.held.get(path).is_some_and(|old| old.contains(&None));
                !(was_held_back && is_inside(folder, path) && !present.contains_key(path))
            });
            self.base.extend(outdated);
        }
        Ok(())
    }
}
