//! Reports the changes made by an update, and anything that the user still has to resolve.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use labscan::work;
use labworkspace::files::Files;

use super::sources::module_of;

/// The maximum number of files to list on one line.
const NAMED: usize = 3;

/// The maximum number of lines to show from an upstream diff.
const DIFF_LINES: usize = 20;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Change {
    Added,
    Updated,
    Merged,
    Removed,
    /// The new handout no longer has this file, but the user has edited it.
    Kept,
    /// The handout's version of this source folder has changed, but the user has edited theirs.
    Held,
    /// The user has deleted this file.
    LeftOut,
    /// The file has a conflict. The new handout's version was written to this path instead.
    Beside(String),
}

#[derive(Debug, Default)]
pub struct Changes {
    pub(super) is_published: bool,
    /// What the new release changes for students, if the update brings one.
    pub(super) news: Option<String>,
    files: BTreeMap<String, Change>,
    /// The manifests in which missing entries were restored.
    pub(super) repaired: BTreeSet<String>,
    /// The name of the patch with the changes that were held back, if there are any.
    pub(super) patch: Option<&'static str>,
    /// The patches of earlier updates that were removed or replaced.
    pub(super) old_patches: Vec<&'static str>,
    /// The patches that were left alone, because they have the user's notes or changes that nothing else records.
    pub(super) kept_patches: Vec<&'static str>,
    /// Maps each conflicting file to a unified diff between its old and new handout versions, split into lines.
    diffs: BTreeMap<String, Vec<String>>,
    /// The paths of the skeleton files that are not compiled, because no `mod` item declares them.
    uncompiled: Vec<String>,
}

impl Changes {
    pub(super) fn note(&mut self, path: &str, change: Change) {
        self.files.insert(path.to_owned(), change);
    }

    /// Records the diff between the old and new handout versions of a conflicting file. The user needs this diff,
    /// because comparing their own file with the new version would bury the update among their own edits.
    pub(super) fn note_diff(&mut self, path: &str, old: &[u8], new: &[u8]) {
        let (Ok(old), Ok(new)) = (str::from_utf8(old), str::from_utf8(new)) else { return };
        let patch = diffy::DiffOptions::new().set_context_len(1).create_patch(old, new).to_string();
        let hunks = patch.lines().skip_while(|line| !line.starts_with("@@"));
        let mut lines: Vec<String> = hunks.map(str::to_owned).collect();
        if lines.len() > DIFF_LINES {
            let more = lines.split_off(DIFF_LINES - 1).len();
            lines.push(format!("... and {more} more lines"));
        }
        if !lines.is_empty() {
            self.diffs.insert(path.to_owned(), lines);
        }
    }

    /// Forgets conflicting files and user-deleted files. Call this after completing an interrupted update. The next
    /// update finds these files again if they still need attention.
    pub(super) fn forget_open_ones(&mut self) {
        self.files.retain(|_, change| !matches!(change, Change::LeftOut | Change::Beside(_)));
    }

    /// Records the handout files in a crate's `sources` that still contain a `todo!` but are not being compiled.
    pub(super) fn find_uncompiled(&mut self, name: &str, sources: &Files, tree: &Files) {
        let is_to_do = |path: &String| {
            let has_todo = String::from_utf8_lossy(&sources[path]).contains("todo!(");
            has_todo && tree.contains_key(path)
        };
        self.uncompiled.extend(work::unused(sources, &[name]).into_iter().filter(is_to_do));
    }

    /// Returns `true` if the update only added, updated and removed files, and encountered no changes by the user.
    pub fn is_routine(&self) -> bool {
        let routine = [Change::Added, Change::Updated, Change::Removed];
        self.uncompiled.is_empty() && self.files.values().all(|change| routine.contains(change))
    }

    /// Returns the existing files that the update has changed or removed.
    pub(crate) fn rewritten(&self) -> impl Iterator<Item = &str> {
        let kinds = [Change::Updated, Change::Merged, Change::Removed].into_iter();
        kinds.flat_map(|kind| self.of_kind(kind)).chain(self.repaired.iter().map(String::as_str))
    }

    /// Returns the patches that the update has written or removed.
    pub(crate) fn patches(&self) -> impl Iterator<Item = &str> {
        self.old_patches.iter().copied().chain(self.patch)
    }

    fn of_kind(&self, kind: Change) -> impl Iterator<Item = &str> {
        self.files.iter().filter(move |(_, change)| **change == kind).map(|(path, _)| &**path)
    }
}

impl fmt::Display for Changes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.news.as_deref().unwrap_or_default())?;
        if self.files.is_empty() && self.repaired.is_empty() && self.kept_patches.is_empty() {
            writeln!(f, "  up to date")?;
        }
        let why = if self.is_published { "students work in it" } else { "edited by you" };
        for (kind, label, remark) in [
            (Change::Added, "added", ""),
            (Change::Updated, "updated", ""),
            (Change::Removed, "removed", ""),
            (Change::Merged, "merged", ", with your edits"),
            (Change::Kept, "kept", ": edited by you, but not part of this handout"),
            (Change::LeftOut, "left out", ", which you deleted (undo: --restore, or RESTORE=yes)"),
            (Change::Held, "held", &format!(": {why}, so our changes were not applied")),
        ] {
            let paths: Vec<&str> = self.of_kind(kind).collect();
            if !paths.is_empty() {
                writeln!(f, "  {label:<9} {}{remark}", brief(&paths))?;
            }
        }
        if let Some(patch) = self.patch.filter(|_| self.is_published) {
            writeln!(f, "            Delete {patch}, or `git apply` it and run this again.")?;
        } else if let Some(patch) = self.patch {
            writeln!(
                f,
                "            You do not need them. They are in {patch}, next to README.md."
            )?;
        }
        for patch in &self.kept_patches {
            writeln!(
                f,
                "  kept      {patch}, which may have changes that you lack; delete it when you are done"
            )?;
        }
        for path in &self.repaired {
            writeln!(f, "  repaired  {path}, which lacked entries that the labs need")?;
        }

        let mut has_conflicts = false;
        for (path, change) in &self.files {
            if let Change::Beside(ours) = change {
                writeln!(f, "  conflict  {path} was not merged; the new version is {ours}")?;
                if let Some(diff) = self.diffs.get(path) {
                    writeln!(f, "            What changed in the handout:")?;
                    diff.iter().try_for_each(|line| writeln!(f, "              {line}"))?;
                }
                if self.repaired.contains(path) {
                    writeln!(
                        f,
                        "            Any missing dependencies were added. Do not add them again."
                    )?;
                }
                has_conflicts = true;
            }
        }
        if has_conflicts {
            writeln!(f, "            Merge what you need from each new version, then delete it.")?;
        }
        for path in &self.uncompiled {
            let (parent, module) = module_of(path);
            writeln!(
                f,
                "  to do     {path} is not compiled: add the line `mod {module};` to {parent}"
            )?;
        }
        Ok(())
    }
}

/// Formats a list of files for one line of the report. A long list is summarized as a count and its top-level folders.
fn brief(paths: &[&str]) -> String {
    if paths.len() <= NAMED {
        return paths.join(", ");
    }
    let mut places: Vec<&str> =
        paths.iter().filter_map(|path| path.split_inclusive('/').next()).collect();
    places.dedup();
    let more = if places.len() > 2 * NAMED { ", ..." } else { "" };
    places.truncate(2 * NAMED);
    format!("{} files ({}{more})", paths.len(), places.join(", "))
}
