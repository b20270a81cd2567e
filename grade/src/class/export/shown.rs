//! Reads the grades that the platform already has, from the column that an export would replace.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use anyhow::{Result, ensure};

use super::sheet::Sheet;
use crate::class::download::platforms;
use crate::class::gradebook::Gradebook;
use crate::class::lateness::claims::Claims;
use crate::class::options::Tables;
use crate::class::tables::columns::Column;
use crate::class::tables::spreadsheet::number;
use crate::class::tables::table::{self, Table};
use crate::class::tables::unused::Unused;
use crate::class::tables::{roster, statements};
use crate::files::text::key;

/// The header of the scores in every worksheet of Moodle, whatever its assignment.
const OF_WORKSHEET: &str = "Grade";

impl Sheet {
    /// Reads the students' cells in `table`, and the deadlines of those without a submission. A cell that excuses its
    /// student or needs a review goes into `unused`.
    pub(crate) fn read(
        &mut self,
        table: &Table,
        options: &Tables,
        submitters: &BTreeSet<&str>,
        unused: &mut Unused,
    ) {
        let (headers, own) = (&table.header.cells, &self.header[self.header.len() - 1]);
        let position = |header: &str| headers.iter().position(|it| key(it) == key(header));
        let title = |header| platforms::assignment_title(headers, header);
        // A platform matches a column that the sheet gives no id by its title.
        let own_title = Some(key(title(own).unwrap_or(own)));
        let by_title = || headers.iter().position(|it| title(it).map(key) == own_title);
        let (grades, id) =
            (headers.iter().position(|it| it == own).or_else(by_title), self.id_column());
        let Some(ids) = position(&self.header[id]) else { return };

        let rows: BTreeMap<_, _> =
            table.rows.iter().map(|row| (table::id(&row.cells[ids]), row)).collect();
        let (claims, mut listed) = (Claims::new(table, options), BTreeSet::new());
        for (student, cells) in &mut self.rows {
            let Some(row) = rows.get(&table::id(&cells[id])) else { continue };
            listed.insert(student.clone());
            let has_work = submitters.contains(&**student);
            if !has_work && let Ok(claim) = claims.read(row) {
                let due = self.absent.entry(student.clone()).or_default();
                *due = claim.due.max(*due);
            }
            let Some(grades) = grades else { continue };
            statements::note_grade(table, row, grades, student, has_work, unused);
            self.grades.insert(student.clone(), row.cells[grades].clone());
            // Moodle ignores a row that has an outdated time of the last grade.
            let modified = position(&self.header[cells.len() - 1]).filter(|_| own == OF_WORKSHEET);
            if let Some((cell, n)) = cells.last_mut().zip(modified) {
                cell.clone_from(&row.cells[n]);
            }
            let possible = table.points_possible.as_ref().map(|row| &*row.cells[grades]);
            let maximum = possible.unwrap_or_else(|| table.cell(row, Column::MaximumGrade));
            let in_header = platforms::assignment(&headers[grades]).and_then(|it| it.points);
            self.maximum = table::number(maximum).or(in_header).or(self.maximum);
        }
        // Only the participants' numbers tell whose assignment a worksheet is.
        if grades.is_some() && (own != OF_WORKSHEET || !listed.is_empty()) {
            let unlisted = self.unlisted.get_or_insert_with(|| self.rows.keys().cloned().collect());
            unlisted.retain(|student| !listed.contains(student));
        }
    }

    /// Takes the grades from the `newer` rosters, or else from a grading run's own, which staff may have replaced. After
    /// an error, no student's cell is known.
    pub(crate) fn refresh(
        &mut self,
        tables: &Tables,
        newer: &[PathBuf],
        book: &mut Gradebook,
    ) -> Result<()> {
        let result = self.read_rosters(tables, newer, book);
        match result {
            Ok(()) => self.record.has_stale_roster = !newer.is_empty(),
            Err(_) => self.unlisted = Some(self.rows.keys().cloned().collect()),
        }
        self.normalize(&book.unused, book.max_score());
        result
    }

    fn read_rosters(
        &mut self,
        tables: &Tables,
        newer: &[PathBuf],
        book: &mut Gradebook,
    ) -> Result<()> {
        ensure!(
            !self.record.has_stale_roster || !newer.is_empty(),
            "an earlier export had a newer roster"
        );
        let files = if newer.is_empty() { tables.roster.as_slice() } else { newer };
        if files.is_empty() {
            return Ok(());
        }
        let had_column = self.unlisted.take().is_some() || self.maximum.is_some();
        let submitters = book.rows.iter().map(|row| &*row.student).collect();
        for file in files {
            ensure!(file.is_file(), "{} is missing", file.display());
            self.read(&roster::read(file, tables)?, tables, &submitters, &mut book.unused);
        }
        ensure!(!had_column || self.unlisted.is_some(), "the roster has lost their column");
        Ok(())
    }

    /// Sets `shown`. `most` is the tests' total, of which a percentage is taken if the platform's maximum is unknown.
    pub(crate) fn normalize(&mut self, unused: &Unused, most: f64) {
        let shown = |student: &String| {
            let cell =
                self.grades.get(student).or(unused.grade(student)).filter(|it| is_grade(it))?;
            // After a resubmission, Blackboard shows the grade as `Needs Grading(30.00)`.
            let points = cell.rsplit('(').next()?.trim_end_matches([')', '%']).trim();
            let unit = if cell.ends_with('%') { self.maximum.unwrap_or(most) / 100.0 } else { 1.0 };
            let points = points.replace(',', ".").parse().ok().map(|it: f64| it * unit);
            Some((student.clone(), if points.is_some() { number(points) } else { cell.clone() }))
        };
        self.shown =
            self.rows.keys().filter(|it| !self.is_unlisted(it)).filter_map(shown).collect();
    }
}

pub(crate) fn is_grade(cell: &str) -> bool {
    cell.contains(char::is_numeric)
}
