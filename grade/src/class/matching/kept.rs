//! Keeps the results of the students whose files a rerun or a regrade was not given.
//!
//! Their submissions are not matched or timed again. They stay as the earlier run recorded them, until a file of the same
//! student is passed, or `matches.csv` says that they are nobody's.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::Result;
use serde::Deserialize;

use super::decisions::{Decisions, answer, gist, is_nobody};
use super::folders::without_number;
use super::identity::Identity;
use super::register::Register;
use crate::class::download::entry::Entry;
use crate::class::download::recipient::Recipient;
use crate::class::export::sheet::{CANVAS, Sheet};
use crate::class::gradebook::{Gradebook, Row};
use crate::class::lateness::deadlines::{Claim, Mark};
use crate::class::tables::unused::Kind;
use crate::files::read_json;

/// The submissions that are kept, and what today's tables may not say about their students.
#[derive(Default)]
pub(crate) struct Kept {
    pub(crate) entries: Vec<Entry>,
    /// The extensions of the students who are no longer on the roster, which may cover only one section.
    pub(crate) extra_days: BTreeMap<String, u64>,
    pub(crate) identities: BTreeMap<String, Identity>,
    /// The earlier templates of the export, with only these students' rows.
    sheets: Vec<Sheet>,
    /// The files that wait, as `matches.csv` names them.
    waiting: BTreeSet<String>,
}

/// The part of `grading.json` that describes the students.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Settings {
    identities: BTreeMap<String, Identity>,
    sheet: Option<Sheet>,
}

/// What this run knows about the class.
pub(crate) struct Today<'a> {
    pub(crate) entries: &'a [Entry],
    /// `None` if there is no roster.
    pub(crate) register: Option<&'a Register>,
    /// The rows of `matches.csv`.
    pub(crate) decisions: &'a BTreeSet<[String; 3]>,
}

impl Kept {
    /// Keeps the submissions in the output folder `folder` that `today` lacks, and adds their facts to `known`.
    pub(crate) fn add(&mut self, folder: &Path, today: &Today, known: &mut Gradebook) {
        let Ok(book) = Gradebook::read(folder) else { return };
        let Settings { identities, sheet } =
            read_json(&folder.join("grading.json")).unwrap_or_default();
        let old_sheet = sheet.or(book.sheet.clone()).unwrap_or_default();
        let mut sheet = Sheet { rows: BTreeMap::new(), ..old_sheet.clone() };
        let all = today.entries.iter().chain(&self.entries);
        let present: BTreeSet<String> = all.clone().map(|entry| entry.student.clone()).collect();
        let passed: BTreeSet<String> = all.clone().map(|entry| entry.base.clone()).collect();
        let authors: BTreeSet<String> = all.map(|entry| entry.author.clone()).collect();
        let new_decisions: Vec<_> = today.decisions.difference(&book.guesses.rows).collect();

        for row @ Row { submission, student: old, time, .. } in &book.rows {
            let base = without_number(submission);
            let mut prefixes = base.match_indices('@').map(|(at, _)| &base[..at]).chain([base]);
            if passed.contains(base) || prefixes.any(|author| authors.contains(author)) {
                continue;
            }
            let is_about = |file: &String| [base, row.author()].map(gist).contains(&gist(file));
            let decided = new_decisions.iter().filter(|cells| is_about(&cells[0]));
            let decided = decided.filter_map(|cells| Some((&cells[0], answer(cells)?))).next_back();
            if decided.as_ref().is_some_and(|(_, answer)| is_nobody(answer)) {
                eprintln!("{submission}: left out, because matches.csv says that it is nobody's");
                continue;
            }
            let mut identity = identities.get(old).cloned();
            let identity = identity.get_or_insert(Identity { name: old.clone(), ids: [].into() });
            let decided = decided.map(|(file, _)| file).filter(|_| today.register.is_some());
            let student = today.student(row, identity, &book, decided.is_some());
            if present.contains(&student) {
                continue;
            }
            if let Some(file) = decided {
                eprintln!("warning: {file} was not passed, so its new decision cannot apply yet");
            }

            let is_gone = today.register.is_some_and(|register| register.get(&student).is_none());
            if let Some(days) = book.roster.get(&student).filter(|_| is_gone) {
                self.extra_days.insert(student.clone(), *days);
                known.groups.extend(book.groups.get(old).map(|it| (student.clone(), it.clone())));
            }
            self.identities.insert(student.clone(), identity.clone());
            sheet.rows.extend(old_sheet.rows.get(old).map(|it| (student.clone(), it.clone())));
            if today.register.is_some() {
                let waited = book.guesses.waiting.iter().filter(|file| is_about(file));
                self.waiting.extend(waited.chain(decided).cloned());
            }
            copy_facts(row, &student, &book, known);
            self.entries.push(Entry {
                name: submission.clone(),
                base: base.to_owned(),
                student,
                author: row.author().to_owned(),
                recipient: book.recipients.get(submission).cloned(),
                path: folder.join(base),
                time: *time,
                claim: book.deadlines.claim(submission),
                is_kept: true,
                ..Entry::default()
            });
        }
        self.sheets.push(sheet);
    }

    /// Canvas's `LATE` on a kept file shows that the assignment has a deadline there, so the unmarked files are on time.
    pub(crate) fn extend_marks(&self, passed: &mut [Entry]) {
        let is_of_canvas =
            |entry: &Entry| matches!(entry.recipient, Some(Recipient::Canvas { .. }));
        if self.entries.iter().any(|it| is_of_canvas(it) && it.claim.mark == Some(Mark::LATE)) {
            for entry in passed.iter_mut().filter(|entry| is_of_canvas(entry)) {
                entry.claim.add(Claim::marked(Mark::NotLate));
            }
        }
    }

    /// Gives each waiting file its row in `table` again, since a table without decisions starts afresh.
    pub(crate) fn list_waiting(&self, table: &mut Decisions, known: &mut Gradebook) -> Result<()> {
        for file in &self.waiting {
            table.add(file, None, "the file waited in an earlier run, and was not passed", "")?;
        }
        known.guesses.waiting.extend(self.waiting.iter().cloned());
        known.guesses.rows = table.rows();
        Ok(())
    }

    /// Adds the students whose ids came from their files, or from an earlier roster. If the roster has been left out, so
    /// have the grades that it showed, and no student's cell is known.
    pub(crate) fn complete(&self, sheet: &mut Sheet, has_roster: bool) {
        let ids: BTreeSet<String> = sheet.rows.keys().map(|student| sheet.id(student)).collect();
        for old in &self.sheets {
            let is_alike = old.file == sheet.file && old.header.len() == sheet.header.len();
            let rows = old.rows.iter().filter(|(name, _)| is_alike && !ids.contains(&old.id(name)));
            for (student, cells) in rows {
                sheet.rows.entry(student.clone()).or_insert_with(|| cells.clone());
            }
        }
        // Before version 9 of the gradebook, only the maximum shows that a table had the column.
        let had_column =
            |old: &Sheet| old.unlisted.is_some() || old.file == CANVAS && old.maximum.is_some();
        if !has_roster && self.sheets.iter().any(had_column) {
            eprintln!("warning: the earlier run had a --roster; without one, no score is exported");
            sheet.unlisted = Some(sheet.rows.keys().cloned().collect());
        }
    }
}

impl Today<'_> {
    /// Returns today's name for the student of an earlier row. It is not on the roster if the file waits.
    fn student(&self, row: &Row, old: &Identity, book: &Gradebook, is_decided: bool) -> String {
        let Some(register) = self.register else { return row.student.clone() };
        let was_matched = book.roster.is_empty() || book.roster.contains_key(&row.student);
        if let Some(name) = register.find(old).filter(|_| was_matched && !is_decided) {
            return name.to_owned();
        }
        let name = if is_decided { row.author() } else { &row.student };
        let is_taken = register.get(name).is_some() || is_decided && book.roster.contains_key(name);
        format!("{name}{}", if is_taken { " (unmatched)" } else { "" })
    }
}

/// Copies what `book` knows about a submission, whose student is now called `student`.
fn copy_facts(row: &Row, student: &str, book: &Gradebook, known: &mut Gradebook) {
    fn copy<T: Clone>(key: &str, from: &BTreeMap<String, T>, to: &mut BTreeMap<String, T>) {
        to.extend(from.get(key).map(|value| (key.to_owned(), value.clone())));
    }
    copy(&row.submission, &book.timed, &mut known.timed);
    copy(&row.submission, &book.guesses.inferred, &mut known.guesses.inferred);
    copy(&row.submission, &book.deadlines.numbers, &mut known.deadlines.numbers);
    if let Some(recipient) = book.recipients.get(&row.submission) {
        copy(recipient.submission(), &book.viewers, &mut known.viewers);
    }
    for (suggested, files) in &book.guesses.unmatched {
        if let Some(file) = files.get(row.author()) {
            known.guesses.unmatched.entry(suggested.clone()).or_default().insert(file.clone());
        }
    }
    // The grade on the platform is read anew.
    let facts = book.unused.of(&row.student).filter(|fact| fact.kind != Kind::Grade);
    known.unused.add(student, facts.cloned());
}
