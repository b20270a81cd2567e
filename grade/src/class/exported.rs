//! Reads the grades on the platform, and remembers what was exported to it, in a file such as `canvas.exported.json`.
//!
//! That file has every score that the export beside it has had, and the conflicts that staff have settled.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::Not;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use serde::{Deserialize, Serialize};

use super::claims::Claims;
use super::columns::Column;
use super::conflict::Conflict;
use super::gradebook::Gradebook;
use super::options::Tables;
use super::sheet::Sheet;
use super::spreadsheet::number;
use super::table::{self, Table};
use super::unused::Unused;
use super::{platforms, roster, statements};
use crate::files::text::key;
use crate::files::{ledger, read_json, replace_text};

const ENDING: &str = "exported.json";

/// Version 2 adds `settled`, and is written only with it.
const VERSION: u32 = 2;

#[derive(Serialize, Deserialize)]
struct Stored {
    version: u32,
    scores: BTreeSet<[String; 2]>,
    #[serde(default, skip_serializing_if = "Not::not")]
    has_stale_roster: bool,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    settled: BTreeMap<String, Conflict>,
}

impl Sheet {
    /// Learns which scores the export `file` has had. It need not exist.
    pub(crate) fn recall(&mut self, file: &Path) -> Result<()> {
        let record = file.with_extension(ENDING);
        if record.exists() {
            let Stored { version, scores, has_stale_roster, settled } = read_json(&record)?;
            ensure!(version <= VERSION, "{} was written by a later release", record.display());
            self.exported.extend(scores);
            self.has_stale_roster |= has_stale_roster;
            self.settled.extend(settled);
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

    /// Records the scores of the export `file`, along with those recalled so far, and the choices among `conflicts`.
    pub(crate) fn remember<'a>(
        &self,
        file: &Path,
        conflicts: impl IntoIterator<Item = (&'a str, &'a Conflict)>,
    ) -> Result<()> {
        let (mut sheet, mut settled) = (self.clone(), self.settled.clone());
        sheet.recall(file)?;
        settled.extend(conflicts.into_iter().map(|(student, it)| (self.id(student), it.clone())));
        settled.retain(|id, conflict| conflict.keeps.is_some() || self.settled.contains_key(id));
        settled.retain(|id, it| {
            self.inherited.get(id) != Some(&Conflict { points: None, ..it.clone() })
        });
        let Sheet { exported: scores, has_stale_roster, .. } = sheet;
        let version = if settled.is_empty() { 1 } else { VERSION };
        let stored = Stored { version, scores, has_stale_roster, settled };
        replace_text(&file.with_extension(ENDING), &(serde_json::to_string(&stored)? + "\n"))
    }

    /// Reads the column of `table` that an import of this sheet would replace, and returns `true` if it has one of the
    /// students. A cell that excuses its student or needs a review goes into `unused`.
    pub(super) fn read(
        &mut self,
        table: &Table,
        options: &Tables,
        submitters: &BTreeSet<&str>,
        unused: &mut Unused,
    ) -> bool {
        let (headers, own) = (&table.header.cells, &self.header[self.header.len() - 1]);
        let position = |header: &str| headers.iter().position(|it| key(it) == key(header));
        let title = |header| platforms::assignment_title(headers, header);
        // A platform matches a column that the sheet gives no id by its title.
        let own_title = Some(key(title(own).unwrap_or(own)));
        let by_title = || headers.iter().position(|it| title(it).map(key) == own_title);
        let (grades, id) = (headers.iter().position(|it| it == own), self.id_column());
        let Some((grades, ids)) = grades.or_else(by_title).zip(position(&self.header[id])) else {
            return false;
        };

        let rows: BTreeMap<_, _> =
            table.rows.iter().map(|row| (table::id(&row.cells[ids]), row)).collect();
        let (claims, mut is_found) = (Claims::new(table, options), false);
        for (student, cells) in &mut self.rows {
            let Some(row) = rows.get(&table::id(&cells[id])) else { continue };
            is_found = true;
            let has_work = submitters.contains(&**student);
            statements::note_grade(table, row, grades, student, has_work, unused);
            self.grades.insert(student.clone(), row.cells[grades].clone());
            if !has_work && let Ok(claim) = claims.read(row) {
                let due = self.absent.entry(student.clone()).or_default();
                *due = claim.due.max(*due);
            }
            // Moodle ignores a row that has an outdated time of the last grade.
            if let Some(n) = position(&self.header[cells.len() - 1]).filter(|_| own == "Grade") {
                cells.last_mut().into_iter().for_each(|cell| cell.clone_from(&row.cells[n]));
            }
            let possible = table.points_possible.as_ref().map(|row| &*row.cells[grades]);
            let maximum = possible.unwrap_or_else(|| table.cell(row, Column::MaximumGrade));
            let in_header = platforms::assignment(&headers[grades]).and_then(|it| it.points);
            self.maximum = table::number(maximum).or(in_header).or(self.maximum);
        }
        is_found
    }

    /// Takes the grades from the `newer` rosters, or else from a grading run's own, which staff may have replaced.
    pub(crate) fn refresh(
        &mut self,
        tables: &Tables,
        newer: &[PathBuf],
        book: &mut Gradebook,
    ) -> Result<()> {
        // If the grades cannot be read, the staff's choices must still hold.
        let chosen =
            |name: &String| Some((name.clone(), self.settled.get(&self.id(name))?.grade.clone()));
        self.shown = self.rows.keys().filter_map(chosen).collect();
        ensure!(
            !self.has_stale_roster || !newer.is_empty(),
            "an earlier export had a newer roster"
        );
        let files = if newer.is_empty() { tables.roster.as_slice() } else { newer };
        let mut has_column = self.maximum.is_none() || files.is_empty();
        let submitters = book.rows.iter().map(|row| &*row.student).collect();
        for file in files {
            ensure!(file.is_file(), "{} is missing", file.display());
            let table = roster::read(file, tables)?;
            has_column |= self.read(&table, tables, &submitters, &mut book.unused);
        }
        ensure!(has_column, "the roster has lost their column");
        self.has_stale_roster = !newer.is_empty();
        self.compare(&book.unused, book.max_score());
        Ok(())
    }

    /// Prepares for [`Sheet::conflict`], and forgets the choices about grades that have since changed. `most` is the
    /// tests' total, of which a percentage is taken if the platform's maximum is unknown.
    pub(crate) fn compare(&mut self, unused: &Unused, most: f64) {
        let shown = |student: &String| {
            let cell =
                self.grades.get(student).or(unused.grade(student)).filter(|it| is_grade(it))?;
            // After a resubmission, Blackboard shows the grade as `Needs Grading(30.00)`.
            let points = cell.rsplit('(').next()?.trim_end_matches([')', '%']).trim();
            let unit = if cell.ends_with('%') { self.maximum.unwrap_or(most) / 100.0 } else { 1.0 };
            let points = points.replace(',', ".").parse().ok().map(|it: f64| it * unit);
            Some((student.clone(), if points.is_some() { number(points) } else { cell.clone() }))
        };
        self.shown = self.rows.keys().filter_map(shown).collect();
        let by_id: BTreeMap<_, _> =
            self.shown.iter().map(|(name, it)| (self.id(name), it)).collect();
        self.settled.retain(|id, conflict| by_id.get(id) == Some(&&conflict.grade));
    }
}

pub(super) fn is_grade(cell: &str) -> bool {
    cell.contains(char::is_numeric)
}
