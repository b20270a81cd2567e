//! Updates a folder to a new version of the handout, without losing any of the user's work.
//!
//! This is a three-way merge. The *base* is what the user was last given, which the folder keeps in an archive called
//! the pristine copy. *Theirs* is the user's file, and *ours* is the file in the new handout. [`edits`] decides what
//! counts as an edit.
//!
//! | theirs | ours has changed | ours is gone |
//! | --- | --- | --- |
//! | equals the base | replaced | removed |
//! | edited | merged; after a conflict, ours goes to `FILE.upstream` | kept |
//! | a link, a folder, or a file without a base | ours goes to `FILE.upstream` | kept |
//! | deleted | stays deleted | |
//!
//! A conflict remains unresolved for as long as its `FILE.upstream` exists.
//!
//! Three kinds of files have their own rules: the sources of a crate that the user has edited (`update/sources.rs`),
//! Cargo's files (`update/cargo.rs`), and lists of patterns such as `.gitignore`, which never conflict (`update/merge.rs`).

mod cargo;
mod changes;
mod folder;
mod merge;
mod offered;
mod patch;
mod sources;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use labworkspace::files::workspace::{self, PRISTINE};
use labworkspace::files::{Files, edits, tarball};
use labworkspace::labs::{Labs, crates_of};

use self::changes::Change;
pub use self::changes::Changes;
use self::folder::{Folder, Found};
use self::merge::{has_patterns, merged, same, with_line_ends_of};
use self::offered::Offered;
use super::{Tree, leak};
use crate::learn::git::Git;

/// The temporary name of the new pristine copy. An update starts by writing this archive and ends by renaming it. If an
/// update is interrupted, the next one therefore finds this file and can finish the job.
const UNFINISHED: &str = ".handout-unfinished";

/// Entries that are ignored when deciding whether a folder is empty.
const NOT_WORK: [&str; 3] = [".DS_Store", ".git", folder::DRAFT];

/// A folder that is either empty or contains a handout.
pub struct Handout {
    folder: Folder,
    /// What the user was given: the previous handout, except in held folders. Empty if the folder is new.
    base: Files,
    /// The handout that an interrupted update was writing, or `None` if no update was interrupted.
    unfinished: Option<Files>,
    offered: Offered,
    /// Students pull this folder, so git would merge any change to a crate into their work.
    pub is_published: bool,
}

/// What an update does with one file of the new handout.
#[derive(PartialEq)]
enum Step {
    Nothing,
    Write(Change, Vec<u8>),
    LeaveOut,
    PutBeside,
}

impl Handout {
    pub fn open(path: &Path) -> Result<Handout> {
        let folder = Folder(path.to_owned());
        let name = path.display();
        let read = |file| {
            folder.archive(file).with_context(|| {
                format!("{name}: cannot determine which files you edited without an intact {file}")
            })
        };
        let (base, mut unfinished) = (read(PRISTINE)?, read(UNFINISHED)?);
        ensure!(
            base.is_some() || unfinished.is_some() || folder.has_only(&NOT_WORK)?,
            "{name} is not empty and is not a handout (no {PRISTINE}); choose another folder"
        );
        let mut base = base.unwrap_or_default();
        let mut offered = Offered::default();
        offered.take_from(&mut base);
        if let Some(unfinished) = &mut unfinished {
            offered.take_from(unfinished);
        }
        let mut handout = Handout { folder, base, unfinished, offered, is_published: false };
        handout.adopt_offered()?;
        Ok(handout)
    }

    pub fn is_in_git(&self) -> bool {
        Git(&self.folder.0).tracks_handout()
    }

    pub fn is_new(&self) -> bool {
        self.latest().is_empty()
    }

    /// Returns the files of the most recent handout, even if the update that wrote it was interrupted.
    pub fn latest(&self) -> &Files {
        self.unfinished.as_ref().unwrap_or(&self.base)
    }

    /// Returns the names of the labs in the latest handout. A lab is omitted if its only purpose in the handout is to
    /// provide a supplied crate for another lab.
    pub fn labs(&self) -> Result<Vec<String>> {
        if self.is_new() {
            return Ok(Vec::new());
        }
        Ok(Labs::of(self.latest())?.chosen().iter().map(|lab| lab.name.clone()).collect())
    }

    /// Returns the names of the student crates in which the user has written code.
    pub fn crates_with_work(&self) -> Result<BTreeSet<String>> {
        let edited = self.edited_folders(self.latest())?;
        Ok(edited.iter().filter_map(|name| name.strip_suffix("/src")).map(str::to_owned).collect())
    }

    /// Fails if a file in the folder has secret lines that neither `tree` nor the previous handout gives away. An
    /// update would keep that file.
    pub fn check_for_leaks(&self, tree: &Tree) -> Result<()> {
        if self.is_new() {
            return Ok(());
        }
        let mut secrets = tree.secrets.clone();
        let given = tree.files.values().chain(self.latest().values());
        for (_, line) in given.flat_map(|contents| leak::lines_that_count(contents)) {
            secrets.remove(&line);
        }
        let mut leaks = leak::leaks(&secrets, &workspace::read(&self.folder.0)?);
        leaks.dedup_by(|a, b| a.split(':').next() == b.split(':').next());
        ensure!(
            leaks.is_empty(),
            "{} has staff-only code; undo these edits, or move the files out of it:\n  {}",
            self.folder.0.display(),
            leaks.join("\n  ")
        );
        Ok(())
    }

    /// Returns `true` if this file matches the handout, or is absent from both the folder and the handout.
    pub(crate) fn is_pristine(&self, path: &str) -> Result<bool> {
        Ok(match (self.folder.find(path)?, self.base.get(path)) {
            (Found::File(theirs), Some(base)) => self.is_unedited(path, &theirs, base),
            (Found::Nothing, None) => true,
            _ => false,
        })
    }

    fn is_unedited(&self, path: &str, theirs: &[u8], ours: &[u8]) -> bool {
        edits::is_unedited(&self.folder.0, path, theirs, ours)
    }

    /// Updates the folder to the handout `tree`, which was generated from the workspace `staff`. Files that the user has
    /// deleted come back only if `restore` is `true`.
    pub fn update(&mut self, tree: &Files, staff: &Files, restore: bool) -> Result<Changes> {
        let mut changes = Changes::default();
        changes.is_published = self.is_published;
        changes.news = super::news::between(&self.base, tree);
        if let Some(unfinished) = self.unfinished.take() {
            self.apply(&unfinished, staff, restore, &mut changes)?;
            self.record(&unfinished)?;
            changes.forget_open_ones();
        }
        let differs = *tree != self.base || !self.offered.is_empty();
        if differs {
            self.folder.write(UNFINISHED, &tarball::pack(tree)?)?;
        }
        self.apply(tree, staff, restore, &mut changes)?;
        if differs {
            self.record(tree)?;
        }
        self.write_patch(tree, &mut changes)?;
        for name in crates_of(Labs::of(tree)?.all()) {
            changes.find_uncompiled(name, &self.folder.below(&format!("{name}/src"))?, tree);
        }
        Ok(changes)
    }

    /// Ends the update to `tree`, whose archive is in [`UNFINISHED`], by making the new base the pristine copy.
    fn record(&self, tree: &Files) -> Result<()> {
        let mut given = self.base.clone();
        given.extend(self.offered.files());
        if given != *tree {
            self.folder.write(UNFINISHED, &tarball::pack(&given)?)?;
        }
        self.folder.rename(UNFINISHED, PRISTINE)
    }

    /// Changes the folder's files from the base to `handout`. What the user gets becomes the new base.
    fn apply(
        &mut self,
        handout: &Files,
        staff: &Files,
        restore: bool,
        changes: &mut Changes,
    ) -> Result<()> {
        let mut held = BTreeSet::from_iter(self.edited_folders(handout)?);
        for folder in self.published_folders()? {
            if restore {
                self.restore(&folder, changes)?;
            }
            held.insert(folder);
        }
        held.retain(|folder| self.base.keys().any(|path| is_inside(folder, path)));
        let held = Vec::from_iter(held);
        let is_free = |path: &String| !held.iter().any(|folder| is_inside(folder, path));
        self.repair_manifests(&self.base, changes)?;
        let tree = &self.with_used_dependencies(handout, &held)?;

        // Handle removed files first, because a new folder may reuse the name of an old file.
        for path in self.base.keys().filter(|path| is_free(path) && !tree.contains_key(*path)) {
            self.remove_ours_beside(path, tree)?;
            if self.is_pristine(path)? {
                self.folder.remove(path)?;
                changes.note(path, Change::Removed);
            } else if self.folder.find(path)? != Found::Nothing {
                changes.note(path, Change::Kept);
            }
        }
        for (path, ours) in tree.iter().filter(|(path, _)| is_free(path)) {
            let base = self.base.get(path).map(Vec::as_slice);
            if restore && self.folder.find_place(path)? == Found::Nothing {
                self.update_file(path, None, tree, changes)?;
            } else if self.update_file(path, base, tree, changes)? == Step::PutBeside {
                changes.note_diff(path, base.unwrap_or(ours), ours);
            }
        }
        // Even a manifest with a conflict gets the entries that the new handout needs.
        self.forget_old_packages(tree, changes)?;
        self.repair_manifests(tree, changes)?;

        let mut given = handout.clone();
        given.retain(|path, _| is_free(path));
        for folder in &held {
            if handout.keys().any(|path| is_inside(folder, path)) {
                given.extend(self.hold(folder, tree, staff, changes)?);
            } else {
                changes.note(folder, Change::Kept);
            }
        }
        self.offered.update(&held, handout, &given);
        self.base = given;
        Ok(())
    }

    /// Updates one file from the version `base` to that in `tree`, and returns the step that it took.
    fn update_file(
        &self,
        path: &str,
        base: Option<&[u8]>,
        tree: &Files,
        changes: &mut Changes,
    ) -> Result<Step> {
        let step = self.step(path, base, &tree[path])?;
        match &step {
            Step::Nothing => self.remove_ours_beside(path, tree)?,
            Step::LeaveOut => changes.note(path, Change::LeftOut),
            Step::Write(change, contents) => {
                self.folder.write(path, contents)?;
                self.remove_ours_beside(path, tree)?;
                changes.note(path, change.clone());
            }
            Step::PutBeside => changes.note(path, Change::Beside(self.put_beside(path, tree)?)),
        }
        Ok(step)
    }

    fn step(&self, path: &str, base: Option<&[u8]>, ours: &[u8]) -> Result<Step> {
        let is_unsettled =
            self.folder.beside(path)?.iter().any(|(_, found)| *found != Found::Nothing);
        let found = self.folder.find_place(path)?;
        // The user may have created a list of patterns before we did.
        let base = base.or((has_patterns(path) && found != Found::Nothing).then_some(&[]));
        Ok(match (found, base) {
            (Found::Nothing, Some(_)) if !is_unsettled => Step::LeaveOut,
            (Found::Nothing, _) => Step::Write(Change::Added, ours.to_vec()),
            (_, Some(base)) if base == ours && !is_unsettled => Step::Nothing,
            (Found::File(theirs), _) if same(&theirs, ours) => Step::Nothing,
            (Found::File(theirs), Some(base)) if self.is_unedited(path, &theirs, base) => {
                Step::Write(Change::Updated, with_line_ends_of(&theirs, ours))
            }
            _ if is_unsettled => Step::PutBeside,
            (Found::File(theirs), Some(base)) => match merged(path, [base, &theirs, ours]) {
                Some(merged) if same(&merged, &theirs) => Step::Nothing,
                Some(merged) => Step::Write(Change::Merged, merged),
                None => Step::PutBeside,
            },
            _ => Step::PutBeside,
        })
    }

    /// Writes the new handout's version of `path` next to the user's file, as `FILE.upstream` or a numbered variant.
    /// Returns the path that was written.
    fn put_beside(&self, path: &str, tree: &Files) -> Result<String> {
        let places = self.folder.beside(path)?;
        let earlier = places.iter().find(|(_, found)| self.is_ours(path, found, tree));
        let free = places.iter().find(|(_, found)| *found == Found::Nothing);
        let (place, _) = earlier
            .or(free)
            .with_context(|| format!("too many unresolved conflicts; delete {}", places[0].0))?;
        self.folder.write(place, &tree[path])?;
        Ok(place.clone())
    }

    fn remove_ours_beside(&self, path: &str, tree: &Files) -> Result<()> {
        for (place, found) in self.folder.beside(path)? {
            if self.is_ours(path, &found, tree) {
                self.folder.remove(&place)?;
            }
        }
        Ok(())
    }

    /// Returns `true` if `found` is the old or the new handout's version of `path`.
    fn is_ours(&self, path: &str, found: &Found, tree: &Files) -> bool {
        let Found::File(contents) = found else { return false };
        self.base.get(path).into_iter().chain(tree.get(path)).any(|ours| same(contents, ours))
    }
}

fn is_inside(folder: &str, path: &str) -> bool {
    path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'))
}
