//! Reads and writes `history.json`, which remembers whose each file and each results folder was, so that a rerun moves
//! neither silently. `objection` has the rule for files, and `folders` the one for folders.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Result, bail, ensure};
use serde::{Deserialize, Serialize};

use super::decisions::{Decisions, answer, gist};
use super::folders::Folders;
use super::identity::Identity;
use super::objection::names;
use super::owners::Owners;
use super::past::{Case, Past, Reading, Review};
use super::register::Register;
use crate::class::download::entry::Entry;
use crate::class::gradebook::{Gradebook, Row};
use crate::class::reserved::{HISTORY, MATCHES};
use crate::class::tables::people::Person;
use crate::files::ledger::Ledger;
use crate::files::{read_json, replace_text};
use crate::maps::grouped;

/// Version 2 adds `questioned` to a file's past.
const VERSION: u32 = 2;

/// The contents of `history.json`.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Stored {
    version: u32,
    #[serde(flatten)]
    folders: Folders,
    /// The files, as `matches.csv` names them.
    files: BTreeMap<String, Past>,
    /// The names of students who could pass for each other, on any roster so far. They stay different students when one
    /// of them leaves.
    #[serde(default)]
    lookalikes: BTreeSet<String>,
}

impl Stored {
    /// Returns a file that this shard gives to other students than `merged` does, without having asked staff. A shard
    /// that starts in an empty folder cannot know whose the file was.
    fn moved_unasked(&self, merged: &Stored, register: &Register) -> Option<&String> {
        let mut used = merged.folders.old.intersection(&merged.folders.used);
        let knows_all_folders = used.all(|folder| self.folders.owners.contains_key(folder));
        let moved = self.files.iter().find(|(cell, past)| {
            let before = merged.files.get(*cell).map(|past| register.names(&past.students));
            let (before, now) = (before.unwrap_or_default(), register.names(&past.students));
            // If a student has lost the file, and the shard knows their folder, it has applied the usual rules.
            let has_asked =
                !past.answers.is_empty() || knows_all_folders && !before.is_subset(&now);
            !before.is_empty() && !now.is_empty() && before != now && !has_asked
        });
        moved.map(|(cell, _)| cell)
    }

    fn save(&mut self, folder: &Path) -> Result<()> {
        self.version = VERSION;
        replace_text(&folder.join(HISTORY), &(serde_json::to_string(self)? + "\n"))
    }
}

#[derive(Debug)]
pub(crate) struct History {
    stored: Stored,
    register: Register,
    /// The previous run's roster, with today's name for each student who is still on it.
    roster: BTreeMap<String, Option<String>>,
    /// Today's names of those students.
    listed: BTreeSet<String>,
    /// The previous run's results.
    previous: Gradebook,
}

impl History {
    /// Reads the history of an output folder, and completes it from the results of a release that kept none.
    pub(crate) fn read(folder: Option<&Path>, today: BTreeMap<String, Identity>) -> Result<Self> {
        let file = folder.map(|folder| folder.join(HISTORY)).filter(|file| file.exists());
        let mut stored: Stored = file.as_deref().map(read_json).transpose()?.unwrap_or_default();
        ensure!(stored.version <= VERSION, "{HISTORY} was written by a later release");
        stored.files.values_mut().for_each(Past::upgrade);
        let register = Register::new(today, &mut stored.lookalikes);

        let (mut roster, mut previous) = (BTreeMap::new(), Gradebook::default());
        if let Some((folder, Ok(book))) = folder.map(|it| (it, Gradebook::read(it))) {
            let identities = identities(folder);
            let identity = |name: &String| {
                let named = || Identity { name: name.clone(), ..Identity::default() };
                identities.get(name).or(register.get(name)).cloned().unwrap_or_else(named)
            };
            for Row { submission, student, .. } in &book.rows {
                stored.folders.used.insert(submission.clone());
                if book.roster.contains_key(student) {
                    stored
                        .folders
                        .owners
                        .entry(submission.clone())
                        .or_insert_with(|| identity(student));
                }
            }
            let today = |name| register.find(&identity(name)).map(str::to_owned);
            roster = book.roster.keys().map(|name| (name.clone(), today(name))).collect();
            previous = book;
        }
        stored.folders.old = stored.folders.owners.keys().cloned().collect();
        let listed = roster.values().flatten().cloned().collect();
        let mut history = History { stored, register, roster, listed, previous };
        if history.began_with_a_wrong_roster() {
            history.stored.files.values_mut().for_each(|past| *past = Past::default());
        }
        Ok(history)
    }

    /// Returns `true` if the previous run left most files waiting, and most of its students are gone. Its few matches
    /// were by chance, unless the history also has decisions, or students of another roster.
    fn began_with_a_wrong_roster(&self) -> bool {
        let Stored { files, folders, .. } = &self.stored;
        2 * self.previous.guesses.waiting.len() > files.len()
            && 2 * self.listed.len() < self.roster.len()
            && folders.old.is_subset(&folders.used)
            && files.values().all(|past| past.answers.is_empty())
    }

    pub(crate) fn register(&self) -> &Register {
        &self.register
    }

    /// Returns `true` if an earlier run had a file with a name like this.
    pub(crate) fn knows(&self, file: &str) -> bool {
        self.stored.files.keys().any(|known| gist(known) == gist(file))
    }

    pub(crate) fn save(&mut self, folder: &Path) -> Result<()> {
        self.stored.save(folder)
    }

    /// Copies a shard's history to the merged folder, whose rows will be `rows`. Fails if that would give a folder or
    /// a file there to other students, or lose a note.
    pub(crate) fn merge(shard: &Path, out: &Path, rows: &[Row]) -> Result<()> {
        let History { mut stored, roster, .. } = History::read(Some(shard), BTreeMap::new())?;
        let merged = History::read(Some(out), BTreeMap::new())?.stored;
        stored.lookalikes.extend(merged.lookalikes.iter().cloned());
        let mut today = identities(shard);
        today.retain(|student, _| roster.contains_key(student));
        let register = Register::new(today, &mut stored.lookalikes);
        if let Some(file) = stored.moved_unasked(&merged, &register) {
            bail!(
                "`{file}` has other students in the shards than in {0}; undo the change to the \
                 roster, or run `grade run` with `--out {0}` and no shard to decide whose it is",
                out.display()
            );
        }
        // The shards know nothing of the decisions in the merged table.
        if Ledger::new(out).is_theirs(MATCHES)? {
            stored.files = merged.files;
        }
        for (name, before) in merged.folders.owners {
            let path = out.join(&name).display().to_string();
            let now = stored.folders.owners.entry(name).or_insert(before.clone());
            ensure!(register.is(&before, now), "{path} is another student's; use a new --out");
        }
        if stored.folders.owners.is_empty() && stored.files.is_empty() {
            return Ok(());
        }
        (stored.folders.old, stored.folders.used) = (merged.folders.old, merged.folders.used);
        stored.folders.guard_notes(out, rows, &register)?;
        stored.save(out)
    }

    /// Checks a file against its past.
    pub(super) fn review<'o>(
        &mut self,
        file: &Entry,
        case: &Case<'_, 'o>,
        table: &mut Decisions,
        owners: &'o Owners,
    ) -> Result<Review<'o>> {
        let past =
            self.stored.files.remove(case.cell).unwrap_or_else(|| self.first_seen(file, case));
        let past = self.stored.files.entry(case.cell.to_owned()).or_insert(past);
        past.review(case, table, owners, &self.register)
    }

    /// Returns what the previous run's results say about a file, in case its history is lost or was never kept.
    fn first_seen(&self, file: &Entry, Case { cell, found, candidates, .. }: &Case) -> Past {
        let was_listed = |name: &&str| self.roster.is_empty() || self.listed.contains(*name);
        let candidates = if found.people.is_empty() { &candidates[..] } else { &[] };
        let [fits, candidates] = [&found.people[..], candidates].map(|people| {
            self.register.with(&[], &names(people).into_iter().filter(was_listed).collect())
        });
        let guesses = &self.previous.guesses;
        let rows = guesses.rows.iter().filter(|row| gist(&row[0]) == gist(cell));
        let mut past = Past { reading: Reading { fits, candidates }, ..Past::default() };
        past.students = self.stored.folders.of(&file.name).map(|it| it.1.clone()).collect();
        let waited = guesses.waiting.contains(*cell);
        // A waiting file is graded under a number only if its plain folder was a student's. It may have been a group's.
        if waited && past.students.is_empty() && self.stored.folders.is_numbered(&file.name) {
            past.students = vec![Identity::default(); 2];
        }
        // An answer did not count if its file waited.
        let answers = if waited { &mut past.outdated } else { &mut past.answers };
        answers.extend(rows.filter_map(answer));
        past
    }

    /// Records whose a file now is.
    pub(crate) fn settle(&mut self, cell: &str, people: &[&Person]) {
        self.stored.files.entry(cell.to_owned()).or_default().settle(people, &self.register);
    }

    /// Records that a file's student may have partners that the roster does not show.
    pub(crate) fn expect_partners(&mut self, cell: &str) {
        self.stored.files.entry(cell.to_owned()).or_default().expect_partners();
    }

    /// Returns a student's folder for the submission `name`.
    pub(crate) fn folder(&mut self, name: &str, student: &str) -> String {
        self.stored.folders.give(name, student, &self.register)
    }

    pub(crate) fn guard_notes(&self, out: &Path, rows: &[Row]) -> Result<()> {
        self.stored.folders.guard_notes(out, rows, &self.register)
    }

    /// Returns the students who had a group in the previous run, and now share `groups` with none of its other members.
    pub(crate) fn left_alone(&self, groups: &BTreeMap<String, String>) -> BTreeSet<&str> {
        let today = |name| self.roster.get(name).and_then(Option::as_deref);
        let earlier =
            grouped(self.previous.groups.iter().map(|(name, group)| (group, today(name))));
        let mut alone = BTreeSet::new();
        for members in earlier.values().filter(|members| members.len() > 1) {
            let parts = grouped(members.iter().flatten().map(|name| (groups.get(*name), *name)));
            let apart =
                parts.into_iter().filter(|(group, part)| group.is_none() || part.len() == 1);
            alone.extend(apart.flat_map(|(_, part)| part));
        }
        alone
    }
}

/// Returns the students of the grading run in `folder`.
fn identities(folder: &Path) -> BTreeMap<String, Identity> {
    #[derive(Default, Deserialize)]
    struct Settings {
        identities: BTreeMap<String, Identity>,
    }
    read_json::<Settings>(&folder.join("grading.json")).unwrap_or_default().identities
}
