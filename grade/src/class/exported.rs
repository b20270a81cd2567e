//! Remembers every score that an export file has had, in a file such as `canvas.exported.json` beside it.
//!
//! An export may replace only those grades on the platform. Any other was entered by someone, perhaps after an appeal.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};

use super::sheet::{BLACKBOARD, CANVAS, Sheet};
use super::spreadsheet::{harmless, number};
use super::unused::{Kind, Unused};
use crate::files::{ledger, read_json, replace_text};

const ENDING: &str = "exported.json";
const VERSION: u32 = 1;

#[derive(Serialize, Deserialize)]
struct Stored {
    version: u32,
    scores: BTreeSet<[String; 2]>,
}

impl Sheet {
    /// Learns which scores the export `file` has had. It need not exist.
    pub(crate) fn recall(&mut self, file: &Path) -> Result<()> {
        let record = file.with_extension(ENDING);
        if record.exists() {
            let Stored { version, scores } = read_json(&record)?;
            ensure!(version <= VERSION, "{} was written by a later release", record.display());
            self.exported.extend(scores);
        }
        // The record may lack the file's current scores, as when an earlier release wrote them.
        let (ledger, name) = ledger::beside(file)?;
        if !ledger.is_theirs(name)? {
            let (text, id) = (fs::read(file).unwrap_or_default(), self.id_column());
            for row in csv::Reader::from_reader(&*text).into_records().flatten() {
                let cells = row.get(id).zip(row.get(self.header.len() - 1));
                self.exported.extend(cells.map(|(id, score)| [id.into(), score.into()]));
            }
        }
        Ok(())
    }

    /// Records the scores of the export `file`, along with those recalled so far.
    pub(crate) fn remember(&self, file: &Path) -> Result<()> {
        let mut sheet = self.clone();
        sheet.recall(file)?;
        let stored = Stored { version: VERSION, scores: sheet.exported };
        replace_text(&file.with_extension(ENDING), &(serde_json::to_string(&stored)? + "\n"))
    }

    /// Finds the grades on the platform that are not among the recalled scores, so that no export replaces them.
    pub(crate) fn protect(&mut self, unused: &Unused) {
        for (student, cells) in &self.rows {
            let reported = unused.of(student).find(|fact| fact.kind == Kind::Grade);
            let Some(cell) = reported.map(|fact| &fact.detail).or(self.grades.get(student)) else {
                continue;
            };
            let id = harmless(cells.get(self.id_column()).map_or("", String::as_str));
            let grade = number(cell.replace(',', ".").parse().ok());
            if !self.exported.contains(&[id, grade.clone()]) {
                self.foreign.insert(student.clone(), grade);
            }
        }
    }

    /// Returns the position of the column by which the platform identifies a student.
    fn id_column(&self) -> usize {
        match &*self.file {
            CANVAS => 1,
            BLACKBOARD => 2,
            _ => 0,
        }
    }
}
