//! Updates a folder to a new version of the handout, without losing any of the user's work.
//!
//! This is a three-way merge. The *base* is the previous handout, which the folder keeps in an archive called the
//! pristine copy. *Theirs* is the user's file, and *ours* is the file in the new handout. Differences in line endings
//! are ignored.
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
//! A crate that contains the user's work must keep compiling, so an update never deletes that crate's files. If one of
//! those files has a conflict, the crate's other existing files are not updated either.

mod changes;
mod folder;
mod merge;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use labworkspace::files::workspace::{PRISTINE, is_source_of};
use labworkspace::files::{Files, has_extension, tarball};
use labworkspace::labs::{Labs, crates_of};

use self::changes::Change;
pub use self::changes::Changes;
use self::folder::{Folder, Found};
use self::merge::{merged, same, with_line_ends_of};

/// The temporary name of the new pristine copy. An update starts by writing this archive and ends by renaming it. If an
/// update is interrupted, the next one therefore finds this file and can finish the job.
const UNFINISHED: &str = ".handout-unfinished";

/// Entries that are ignored when deciding whether a folder is empty.
const NOT_WORK: [&str; 3] = [".DS_Store", ".git", folder::DRAFT];

/// What to do with files of the handout that the user has deleted.
#[derive(Debug, Clone, Copy, Default, clap::Args)]
pub struct Deleted {
    /// Restore handout files that were deleted from the folder.
    #[arg(long)]
    pub restore: bool,
}

/// A folder that is either empty or contains a handout.
pub struct Handout {
    folder: Folder,
    /// The files of the previous handout, read from the pristine copy. Empty if the folder is new.
    base: Files,
    /// The handout that an interrupted update was writing, or `None` if no update was interrupted.
    unfinished: Option<Files>,
}

/// What an update does with one file of the new handout.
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
        let (base, unfinished) = (read(PRISTINE)?, read(UNFINISHED)?);
        ensure!(
            base.is_some() || unfinished.is_some() || folder.has_only(&NOT_WORK)?,
            "{name} is not empty and is not a handout (no {PRISTINE}); choose another folder"
        );
        Ok(Handout { folder, base: base.unwrap_or_default(), unfinished })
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
        self.work_beside(self.latest())
    }

    /// Returns `true` if this file matches the handout, or is absent from both the folder and the handout.
    pub fn is_pristine(&self, path: &str) -> Result<bool> {
        Ok(match (self.folder.find(path)?, self.base.get(path)) {
            (Found::File(theirs), Some(base)) => same(&theirs, base),
            (Found::Nothing, None) => true,
            _ => false,
        })
    }

    /// Updates the folder to the handout `tree`.
    pub fn update(&mut self, tree: Files, deleted: Deleted) -> Result<Changes> {
        let mut changes = Changes::default();
        changes.news = super::news::between(&self.base, &tree);
        if let Some(unfinished) = self.unfinished.take() {
            self.apply(&unfinished, deleted, &mut changes)?;
            self.folder.rename(UNFINISHED, PRISTINE)?;
            self.base = unfinished;
            changes.forget_open_ones();
        }
        let differs = tree != self.base;
        if differs {
            self.folder.write(UNFINISHED, &tarball::pack(&tree)?)?;
        }
        self.apply(&tree, deleted, &mut changes)?;
        if differs {
            self.folder.rename(UNFINISHED, PRISTINE)?;
        }
        self.base = tree;
        for name in crates_of(Labs::of(&self.base)?.all()) {
            changes.find_uncompiled(name, &self.folder.sources(name)?, &self.base);
        }
        Ok(changes)
    }

    /// Returns the crates that contain the user's work. A Rust file counts as work if it matches neither the previous
    /// handout's version nor the version in `tree`.
    fn work_beside(&self, tree: &Files) -> Result<BTreeSet<String>> {
        let labs = [Labs::of(&self.base)?, Labs::of(tree)?];
        let is_work = |(path, theirs): (&String, &Vec<u8>)| {
            let mut ours = self.base.get(path).into_iter().chain(tree.get(path));
            has_extension(path, "rs") && !ours.any(|ours| same(theirs, ours))
        };
        let mut crates = BTreeSet::new();
        for name in crates_of(labs.iter().flat_map(Labs::all)) {
            if self.folder.sources(name)?.iter().any(is_work) {
                crates.insert(name.to_owned());
            }
        }
        Ok(crates)
    }

    fn apply(&self, tree: &Files, deleted: Deleted, changes: &mut Changes) -> Result<()> {
        let with_work = self.work_beside(tree)?;
        let work_of = |path: &str| with_work.iter().find(|name| is_source_of(name, path));

        // Handle removed files first, because a new folder may reuse the name of an old file.
        for path in self.base.keys().filter(|path| !tree.contains_key(*path)) {
            self.remove_ours_beside(path, tree)?;
            if work_of(path).is_none() && self.is_pristine(path)? {
                self.folder.remove(path)?;
                changes.note(path, Change::Removed);
            } else if self.folder.find(path)? != Found::Nothing {
                changes.note(path, Change::Kept);
            }
        }

        let mut steps = Vec::new();
        let mut in_conflict = BTreeSet::new();
        for (path, ours) in tree {
            let step = self.step(path, ours)?;
            if matches!(step, Step::PutBeside) {
                in_conflict.extend(work_of(path));
            }
            steps.push((path, ours, step));
        }
        for (path, ours, step) in steps {
            let is_held = work_of(path).is_some_and(|name| in_conflict.contains(name));
            match step {
                Step::Nothing => self.remove_ours_beside(path, tree)?,
                // Users are free to delete files from the crates that they implement.
                Step::LeaveOut if work_of(path).is_some() => {}
                Step::LeaveOut if deleted.restore => {
                    self.folder.write(path, ours)?;
                    changes.note(path, Change::Added);
                }
                Step::LeaveOut => changes.note(path, Change::LeftOut),
                Step::Write(change, contents) if change == Change::Added || !is_held => {
                    self.folder.write(path, &contents)?;
                    self.remove_ours_beside(path, tree)?;
                    changes.note(path, change);
                }
                Step::Write(..) | Step::PutBeside => {
                    changes.note(path, Change::Beside(self.put_beside(path, tree)?));
                    if let Some(base) = self.base.get(path) {
                        changes.note_diff(path, base, ours);
                    }
                }
            }
        }
        Ok(())
    }

    fn step(&self, path: &str, ours: &[u8]) -> Result<Step> {
        let base = self.base.get(path).map(Vec::as_slice);
        let is_unsettled =
            self.folder.beside(path)?.iter().any(|(_, found)| *found != Found::Nothing);
        let is_deleted = |module: &str| {
            let file = format!("{}{module}.rs", path.trim_end_matches("lib.rs"));
            self.base.contains_key(&file) && matches!(self.folder.find(&file), Ok(Found::Nothing))
        };
        Ok(match (self.folder.find_place(path)?, base) {
            (Found::Nothing, Some(_)) if !is_unsettled => Step::LeaveOut,
            (Found::Nothing, _) => Step::Write(Change::Added, ours.to_vec()),
            (Found::File(theirs), _) if same(&theirs, ours) => Step::Nothing,
            (Found::File(theirs), Some(base)) if same(&theirs, base) => {
                Step::Write(Change::Updated, with_line_ends_of(&theirs, ours))
            }
            _ if is_unsettled => Step::PutBeside,
            (_, Some(base)) if base == ours => Step::Nothing,
            (Found::File(theirs), Some(base)) => {
                match merged(path, [base, &theirs, ours], is_deleted) {
                    Some(merged) if same(&merged, &theirs) => Step::Nothing,
                    Some(merged) => Step::Write(Change::Merged, merged),
                    None => Step::PutBeside,
                }
            }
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
