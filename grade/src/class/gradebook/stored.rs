//! Reads and writes `gradebook.json`.

use std::path::Path;

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};

use super::{Gradebook, Guesses};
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
/// 9. `kept`, and `unlisted` in `sheet`
const VERSION: u32 = 9;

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
        self.json_with(VERSION)
    }

    fn json_with(&self, version: u32) -> Result<String> {
        #[derive(Serialize)]
        struct File<'a> {
            version: u32,
            #[serde(flatten)]
            book: &'a Gradebook,
        }
        Ok(serde_json::to_string(&File { version, book: self })? + "\n")
    }

    /// Returns the text that the fingerprints in the reports' stamps cover. It must stay as it is, or the reports that
    /// staff have edited would be outdated, and so it names the lowest version that has these facts.
    pub(crate) fn fingerprinted(&self) -> Result<String> {
        let mut marks = self.rows.iter().filter_map(|row| row.marks.as_ref());
        let needs_7 = marks.any(|marks| marks.has_rejected_lab || marks.confirmed)
            || self.deadlines.claims.values().any(|claim| claim.committed.is_some())
            || self.sheet.iter().any(|sheet| sheet.raw || !sheet.grades.is_empty());
        let otherwise = if self.deadlines.numbers.is_empty() { 3 } else { 6 };
        self.for_scores().json_with(if needs_7 { 7 } else { otherwise })
    }

    /// Returns a copy with only the facts that points and the students' reports depend on. The others may differ between
    /// shards and reruns, and must not make a file that staff have edited out of date.
    pub(crate) fn for_scores(&self) -> Gradebook {
        let mut book = self.clone();
        book.guesses = Guesses::default();
        book.recipients.clear();
        book.viewers.clear();
        book.timed.clear();
        book.kept.clear();
        if let Some(sheet) = &mut book.sheet {
            sheet.absent.clear();
            sheet.unlisted = None;
        }
        book
    }
}
