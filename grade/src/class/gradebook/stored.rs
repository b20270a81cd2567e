//! Reads and writes `gradebook.json`.

use std::path::Path;

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};

use super::{Gradebook, Guesses};
use crate::class::recipient::Recipient;
use crate::class::reserved::GRADEBOOK;
use crate::files::read_json;

/// The latest format version. A file with no version is version 0.
///
/// 1. `deadlines`
/// 2. `unused` and `groups`
/// 3. the kind `unknown_grade` in `unused`
/// 4. `guesses`, `recipients` and the kind `contested`
/// 5. `viewers`, the state of `matches.csv` in `guesses`, and `is_other_type` in `recipients`
/// 6. `numbers` in `deadlines`
/// 7. `has_rejected_lab` and `confirmed` in marks, `committed` in claims, and `raw` and `grades` in `sheet`
/// 8. `timed`, and `absent` in `sheet`
const VERSION: u32 = 8;

impl Gradebook {
    /// Reads the gradebook in a grading run's output folder.
    pub fn read(folder: &Path) -> Result<Gradebook> {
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

        let book: Gradebook = read_json(&file)?;
        let mut marks = book.rows.iter().filter_map(|row| row.marks.as_ref());
        ensure!(
            marks.all(|marks| marks.passed.len() == book.tests.len()),
            "{}: the number of results does not match the number of tests",
            file.display()
        );
        Ok(book)
    }

    pub(crate) fn json(&self) -> Result<String> {
        #[derive(Serialize)]
        struct File<'a> {
            version: u32,
            #[serde(flatten)]
            book: &'a Gradebook,
        }
        Ok(serde_json::to_string(&File { version: self.version(), book: self })? + "\n")
    }

    /// Returns the lowest version from 3 on that can hold this gradebook. Stored fingerprints cover the version, so a
    /// higher one would outdate the reports that staff have edited.
    fn version(&self) -> u32 {
        let can_open = self.recipients.values().all(Recipient::can_open);
        let mut marks = self.rows.iter().filter_map(|row| row.marks.as_ref());
        if !self.timed.is_empty() || self.sheet.iter().any(|sheet| !sheet.absent.is_empty()) {
            VERSION
        } else if marks.any(|marks| marks.has_rejected_lab || marks.confirmed)
            || self.deadlines.claims.values().any(|claim| claim.committed.is_some())
            || self.sheet.iter().any(|sheet| sheet.raw || !sheet.grades.is_empty())
        {
            7
        } else if !self.deadlines.numbers.is_empty() {
            6
        } else if !self.guesses.rows.is_empty() || !self.viewers.is_empty() || !can_open {
            5
        } else if !self.guesses.is_empty() || !self.recipients.is_empty() {
            4
        } else {
            3
        }
    }

    /// Returns a copy with only the facts that points and the students' reports depend on. The others must not make a
    /// file that staff have edited out of date, since an earlier release graded the same class without recording them.
    pub(crate) fn for_scores(&self) -> Gradebook {
        let mut book = self.clone();
        book.guesses = Guesses::default();
        book.recipients.clear();
        book.viewers.clear();
        book.timed.clear();
        book.sheet.iter_mut().for_each(|sheet| sheet.absent.clear());
        book
    }
}
