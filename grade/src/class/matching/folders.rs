//! Gives out the results folders, and guards the notes that staff have put in them.
//!
//! A folder belongs to the first student who gets it, for good.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};
use walkdir::{DirEntry, WalkDir};

use super::identity::Identity;
use super::register::Register;
use crate::class::gradebook::Row;
use crate::class::reserved::{FEEDBACK, REPORT};
use crate::files::ledger::Ledger;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Folders {
    /// The student of each folder, even of one that is no longer in use.
    #[serde(rename = "folders")]
    pub(crate) owners: BTreeMap<String, Identity>,
    /// The folders that had a student before this run.
    #[serde(skip)]
    pub(crate) old: BTreeSet<String>,
    /// The folders that the previous run used, including those of waiting files.
    #[serde(skip)]
    pub(crate) used: BTreeSet<String>,
    /// The folders that this run has given out.
    #[serde(skip)]
    taken: BTreeSet<String>,
}

impl Folders {
    /// Returns a student's folder for the submission `name`: the one that they had, or else the first of `name`,
    /// `name~2` and so on that is nobody's. `student` need not be on the roster.
    pub(crate) fn give(&mut self, name: &str, student: &str, register: &Register) -> String {
        let own = self.of(name).filter(|(_, old)| register.find(old) == Some(student));
        let numbered = (1..).map(|n| if n == 1 { name.to_owned() } else { format!("{name}~{n}") });
        let free = numbered.filter(|folder| !self.owners.contains_key(folder));
        let mut all = own.map(|(folder, _)| folder.clone()).chain(free);
        let folder = all.find(|folder| !self.taken.contains(folder)).unwrap_or_default();
        drop(all);
        self.owners.extend(register.get(student).map(|now| (folder.clone(), now.clone())));
        self.taken.insert(folder.clone());
        folder
    }

    /// Returns the folders of the submission `name`, and their students.
    pub(crate) fn of(&self, name: &str) -> impl Iterator<Item = (&String, &Identity)> {
        let near = self.owners.range(name.to_owned()..format!("{name}\x7f"));
        near.filter(move |(folder, _)| is_folder_of(folder, name))
    }

    /// Returns `true` if the previous run used a folder such as `name~2`, but not `name`.
    pub(crate) fn is_numbered(&self, name: &str) -> bool {
        let mut near = self.used.range(name.to_owned()..format!("{name}\x7f"));
        !self.used.contains(name) && near.any(|folder| is_folder_of(folder, name))
    }

    /// Fails if grading `rows` into `out` could give a note to another student, or give its student a new folder without
    /// it. Warns about the notes in other folders that go out of use.
    pub(crate) fn guard_notes(&self, out: &Path, rows: &[Row], register: &Register) -> Result<()> {
        if self.old.is_empty() && self.used.is_empty() {
            return Ok(());
        }
        let in_use: BTreeSet<&String> = rows.iter().map(|row| &row.submission).collect();
        let new = || rows.iter().filter(|row| !self.old.contains(&row.submission));
        let moved = || new().filter(|row| register.get(&row.student).is_some());
        let students: BTreeSet<&str> = moved().map(|row| &*row.student).collect();
        let submissions: BTreeSet<&str> =
            moved().map(|row| without_number(&row.submission)).collect();

        // Without a checksum, any file in a folder of unknown ownership may be a note.
        let is_suspect = |path: &Path| Ledger::new(out).is_theirs(path).unwrap_or(true);
        let unknown = new().filter(|row| !self.used.contains(&row.submission));
        let unknown = unknown.flat_map(|row| staff_files(out, &row.submission, is_suspect));
        let left = self.owners.iter().flat_map(|(folder, old)| match register.find(old) {
            Some(student) if self.old.contains(folder) && students.contains(student) => {
                notes(out, folder)
            }
            // The submission's new student may be this one, with a new name and id.
            None if submissions.contains(without_number(folder)) => {
                staff_files(out, folder, is_suspect)
            }
            _ => Vec::new(),
        });
        let doubtful = list(out, unknown.chain(left));
        ensure!(
            doubtful.is_empty(),
            "a submission has a new results folder, so these files could reach the wrong student, or none:\
             {doubtful}\nmove them elsewhere, rerun the command, and put back those that still apply"
        );
        let unused = self.used.iter().filter(|folder| !in_use.contains(folder));
        let unused = list(out, unused.flat_map(|folder| notes(out, folder)));
        if !unused.is_empty() {
            eprintln!("warning: these files are in folders that this run does not use:{unused}");
        }
        Ok(())
    }
}

/// Returns `true` if `folder` is `name`, or a numbered copy of it.
pub(crate) fn is_folder_of(folder: &str, name: &str) -> bool {
    folder == name || without_number(folder) == name
}

/// Removes the `~2` from the name of a folder.
pub(crate) fn without_number(folder: &str) -> &str {
    let numbered = folder.rsplit_once('~').filter(|(_, n)| n.parse::<u32>().is_ok());
    numbered.map_or(folder, |(name, _)| name)
}

/// Returns a submission's *notes*, relative to `out`: the files that staff have added to or edited in its feedback.
pub(crate) fn notes(out: &Path, submission: &str) -> Vec<PathBuf> {
    staff_files(out, submission, |path| Ledger::new(out).is_edited(path).unwrap_or(true))
}

/// Like [`notes`], but `is_edited` judges the files whose names the grader uses.
fn staff_files(out: &Path, submission: &str, is_edited: impl Fn(&Path) -> bool) -> Vec<PathBuf> {
    let folder = out.join(submission).join(FEEDBACK);
    let note = |file: DirEntry| {
        let name = file.path().strip_prefix(&folder).ok()?.to_string_lossy();
        let path = file.path().strip_prefix(out).ok()?;
        // An added file is known by its name, because a merge by 2027.4 or earlier stamped it as the grader's.
        (!is_litter(&name) && (!is_generated(&name) || is_edited(path))).then(|| path.to_owned())
    };
    let all = WalkDir::new(&folder).max_open(10).sort_by_file_name().into_iter().flatten();
    all.filter(|entry| !entry.file_type().is_dir()).filter_map(note).collect()
}

/// Returns `true` for the name of the report, and for those of a failed run's files, such as `TEST-0x5eed.replay`.
fn is_generated(name: &str) -> bool {
    let ending = name.rsplit_once("-0x").and_then(|(_, rest)| rest.split_once('.'));
    let is_of_run = ending.is_some_and(|(seed, extension)| {
        u64::from_str_radix(seed, 16).is_ok() && ["html", "replay", "txt"].contains(&extension)
    });
    name == REPORT || is_of_run
}

/// Returns `true` for what an editor, a file manager or the grader leaves behind. Such a file is neither a note nor
/// feedback. `path` is relative to a results folder, or to its feedback.
pub(crate) fn is_litter(path: &str) -> bool {
    const PREFIXES: [&str; 3] = [".", "~$", "__macosx"];
    const SUFFIXES: [&str; 8] =
        ["~", "#", ".bak", ".old", ".save", ".swp", ".tmp", ":zone.identifier"];
    const NAMES: [&str; 3] = ["desktop.ini", "thumbs.db", "icon\r"];
    path.to_lowercase().split(['/', '\\']).any(|name| {
        PREFIXES.iter().any(|prefix| name.starts_with(prefix))
            || SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
            || NAMES.contains(&name)
    })
}

/// Lists files in `out` for a message, each on a new line.
pub(crate) fn list(out: &Path, files: impl Iterator<Item = PathBuf>) -> String {
    files.map(|file| "\n  ".to_owned() + &out.join(file).to_string_lossy()).collect()
}
