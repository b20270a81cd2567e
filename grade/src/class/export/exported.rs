//! Remembers what was exported to the platform, in a file such as `canvas.exported.json` beside the export.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};

use crate::files::{ledger, read_json, replace_text};

const ENDING: &str = "exported.json";

/// Versions 1 and 2 have the fields of [`Log`] instead of `students`.
const VERSION: u32 = 3;

/// What the exports to one file have left on the platform.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Record {
    /// An export has had a newer roster than the grading run's, which may therefore lack some grades.
    pub(super) has_stale_roster: bool,
    /// Keyed by the platform's id for the student.
    pub(super) students: BTreeMap<String, Memory>,
}

/// What is remembered about one student. All values are as an export writes them.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Memory {
    /// The last exported score.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) exported: Option<String>,
    /// The grader's own grade that `exported` was to replace. The platform has it until staff upload the export.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) replaced: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) kept: Option<Kept>,
}

/// A decision of staff that `grade`, on the platform, counts instead of the grader's `score`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Kept {
    pub(super) grade: String,
    pub(super) score: String,
}

#[derive(Serialize, Deserialize)]
struct Stored {
    version: u32,
    #[serde(flatten)]
    record: Record,
    #[serde(flatten, skip_serializing)]
    log: Log,
}

/// Every score that was ever exported, each after the student's id, and from version 2 on every choice of staff.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Log {
    scores: BTreeSet<[String; 2]>,
    settled: BTreeMap<String, Choice>,
}

#[derive(Deserialize)]
struct Choice {
    #[serde(flatten)]
    values: Kept,
    keeps: Option<bool>,
}

impl Memory {
    /// Returns `true` if a grade on the platform is the grader's own, and not one that staff entered or kept.
    pub(super) fn owns(&self, grade: &str) -> bool {
        let is_kept = self.kept.as_ref().is_some_and(|kept| kept.grade == grade);
        !is_kept && [&self.exported, &self.replaced].iter().any(|it| it.as_deref() == Some(grade))
    }

    /// Fills in what this memory lacks from that of an `earlier` output folder.
    pub(super) fn or(self, earlier: Memory) -> Memory {
        let kept = self.kept.clone().or(earlier.kept.clone());
        Memory { kept, ..if self.exported.is_some() { self } else { earlier } }
    }
}

impl Record {
    /// Reads the record of the export `file`, which has the ids and the scores in these columns. Neither need exist.
    pub(super) fn read(file: &Path, id_column: usize, score_column: usize) -> Result<Record> {
        let (path, mut record) = (file.with_extension(ENDING), Record::default());
        if path.exists() {
            let stored: Stored = read_json(&path)?;
            ensure!(stored.version <= VERSION, "{} was written by a later release", path.display());
            record = stored.record;
            record.convert(stored.log);
        }
        // The file is newer than its record if the command was killed, or if its release kept no record.
        let (ledger, name) = ledger::beside(file)?;
        let text = if ledger.is_theirs(name)? { None } else { fs::read(file).ok() };
        for row in csv::Reader::from_reader(&*text.unwrap_or_default()).into_records().flatten() {
            let id = row.get(id_column).filter(|id| !id.is_empty());
            let Some((id, score)) = id.zip(row.get(score_column)) else { continue };
            let memory = record.students.entry(id.to_owned()).or_default();
            if memory.exported.as_deref() != Some(score) {
                memory.replaced = memory.exported.replace(score.to_owned());
            }
        }
        Ok(record)
    }

    pub(super) fn write(self, file: &Path) -> Result<()> {
        let stored = Stored { version: VERSION, record: self, log: Log::default() };
        replace_text(&file.with_extension(ENDING), &(serde_json::to_string(&stored)? + "\n"))
    }

    /// A log does not say which score came last. Taking the highest can only withhold more.
    fn convert(&mut self, Log { mut scores, settled }: Log) {
        for (id, Choice { values, keeps }) in settled {
            scores.remove(&[id.clone(), values.grade.clone()]);
            self.students.entry(id).or_default().kept = (keeps == Some(true)).then_some(values);
        }
        for [id, score] in scores.into_iter().filter(|[id, _]| !id.is_empty()) {
            let last = &mut self.students.entry(id).or_default().exported;
            if last.as_deref().is_none_or(|last| is_above(&score, last)) {
                *last = Some(score);
            }
        }
    }

    pub(super) fn of(&self, id: &str) -> Memory {
        self.students.get(id).cloned().unwrap_or_default()
    }
}

/// Returns `true` if both grades are numbers, and the first is higher.
pub(super) fn is_above(grade: &str, other: &str) -> bool {
    matches!((grade.parse::<f64>(), other.parse::<f64>()), (Ok(grade), Ok(other)) if grade > other)
}
