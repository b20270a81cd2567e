//! Generates the file that exports scores to a learning platform.
//!
//! The file contains only the score and the columns that identify a student, so importing it changes nothing else.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use csv::{QuoteStyle, Terminator, WriterBuilder};
use serde::{Deserialize, Serialize};

use super::spreadsheet::{harmless, number, text};
use super::table::{Row, Table};
use crate::files::text::key;

pub(super) const BLACKBOARD: &str = "blackboard.csv";
pub(super) const BRIGHTSPACE: &str = "brightspace.csv";
pub(crate) const CANVAS: &str = "canvas.csv";
pub(crate) const MOODLE: &str = "moodle.csv";
pub(super) const PRAIRIELEARN: &str = "prairielearn.csv";
pub(crate) const FILES: [&str; 5] = [BLACKBOARD, BRIGHTSPACE, CANVAS, MOODLE, PRAIRIELEARN];

/// The assignment title in the exported file, if staff did not choose one. When the file is imported, the learning
/// platform either asks which assignment this title refers to, or adds a new column for it.
pub(super) const UNNAMED: &str = "raftlab";

/// The header and the cell value of the last column in a Brightspace gradebook.
pub(super) const END_OF_LINE: [&str; 2] = ["End-of-Line Indicator", "#"];

/// A template for the export file, with everything except the scores.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Sheet {
    pub(crate) file: String,
    /// The column headers. The last one is the header of the score column.
    pub(crate) header: Vec<String>,
    /// Maps each student to the cells that precede the score in their row.
    pub(crate) rows: BTreeMap<String, Vec<String>>,
    /// The assignment's maximum points on the platform, if known.
    pub(crate) maximum: Option<f64>,
    /// If `true`, scores are scaled to `maximum`.
    pub(crate) scale: bool,
}

/// An assignment, parsed from a column header in a platform's gradebook.
pub(super) struct Assignment<'a> {
    pub(super) title: &'a str,
    pub(super) points: Option<f64>,
}

/// A roster table, together with the name that the gradebook uses for the student in each row.
pub(super) struct Students<'a> {
    pub(super) table: &'a Table,
    pub(super) names: Vec<&'a str>,
}

impl Students<'_> {
    pub(super) fn rows(&self) -> impl Iterator<Item = (&str, &Row)> {
        self.names.iter().copied().zip(&self.table.rows)
    }
}

impl Sheet {
    /// Returns the platform's maximum points for the assignment, if that maximum differs from `most`. `most` is the
    /// total points of the tests. Always returns `None` if scores are scaled to the platform's maximum.
    pub(crate) fn other_maximum(&self, most: f64) -> Option<f64> {
        self.maximum.filter(|maximum| !self.scale && (maximum - most).abs() > 0.001)
    }

    /// Formats the file with these students' scores, which are out of `most` points.
    pub(crate) fn text(&self, most: f64, scores: &[(&str, f64)]) -> Result<String> {
        let quotes =
            if self.file == BLACKBOARD { QuoteStyle::Always } else { QuoteStyle::Necessary };
        let mut writer = WriterBuilder::new()
            .terminator(Terminator::CRLF)
            .quote_style(quotes)
            .from_writer(Vec::new());
        let [last_header, last_cell] =
            END_OF_LINE.map(|cell| (self.file == BRIGHTSPACE).then(|| cell.to_owned()));
        writer.write_record(self.header.iter().map(|cell| harmless(cell)).chain(last_header))?;
        if self.file == CANVAS {
            writer.write_record([
                "Points Possible",
                "",
                "",
                &number(self.maximum.or(Some(most))),
            ])?;
        }
        let factor =
            self.maximum.filter(|_| self.scale && most > 0.0).map_or(1.0, |maximum| maximum / most);
        for (student, score) in scores {
            let Some(cells) = self.rows.get(*student) else { continue };
            let cells = cells.iter().map(|cell| harmless(cell));
            writer.write_record(
                cells.chain([number(Some(score * factor))]).chain(last_cell.clone()),
            )?;
        }
        text(writer)
    }

    pub(super) fn with_header(file: &str, header: &[&str]) -> Sheet {
        let header = header.iter().map(ToString::to_string).collect();
        Sheet { file: file.to_owned(), header, ..Sheet::default() }
    }

    /// Creates a sheet by copying some of the roster's columns and appending a score column. `copied` holds the headers
    /// of the columns to copy.
    pub(super) fn copying(file: &str, roster: &Students, copied: &[&str], score: &str) -> Sheet {
        let mut sheet = Sheet::with_header(file, &[copied, &[score]].concat());
        let positions: Vec<_> = copied.iter().map(|header| roster.table.position(header)).collect();
        for (student, row) in roster.rows() {
            let cells = positions.iter().map(|n| n.map_or("", |n| &row.cells[n]).to_owned());
            sheet.rows.insert(student.to_owned(), cells.collect());
        }
        sheet
    }

    /// Finds an assignment's column in a platform's gradebook, and returns the column's index. Also copies the column's
    /// header and maximum points into this sheet.
    ///
    /// `named` is the assignment's name. If it is `None`, a column is chosen only when the gradebook has exactly one
    /// assignment. That assignment must have no scores yet, because an import would overwrite them.
    pub(super) fn choose_column(
        &mut self,
        table: &Table,
        named: Option<&str>,
        read: fn(&str) -> Option<Assignment<'_>>,
    ) -> Result<Option<usize>> {
        let headers = &table.header.cells;
        let all: Vec<usize> = (0..headers.len()).filter(|n| read(&headers[*n]).is_some()).collect();
        let has_no_score = |cell: &str| {
            cell.is_empty() || awaits_grade(cell) || is_excuse(cell) || is_unassigned(cell)
        };
        let is_meant = |n: &usize| match (named, read(&headers[*n])) {
            (Some(named), Some(one)) => [key(&headers[*n]), key(one.title)].contains(&key(named)),
            _ => all.len() == 1 && table.rows.iter().all(|row| has_no_score(&row.cells[*n])),
        };
        let n = match all.iter().copied().filter(is_meant).collect::<Vec<_>>()[..] {
            [n] => n,
            [] if all.is_empty() || named.is_none() => return Ok(None),
            _ => bail!(
                "{}: --assignment, or its `title` in grade.toml, must name one of {}",
                table.place(&table.header),
                table.headers(&all)
            ),
        };
        table.mark_as_used(n);
        self.header.pop();
        self.header.push(headers[n].clone());
        self.maximum = read(&headers[n]).and_then(|assignment| assignment.points);
        Ok(Some(n))
    }
}

/// Returns `true` if a gradebook cell excuses the student from the assignment.
pub(super) fn is_excuse(cell: &str) -> bool {
    ["ex", "excused", "exempt", "exempted"].contains(&&*key(cell))
}

/// Returns `true` for the value that Canvas uses when the work was not assigned to the student.
pub(super) fn is_unassigned(cell: &str) -> bool {
    cell.eq_ignore_ascii_case("N/A")
}

/// Returns `true` if a gradebook cell says that work is waiting to be graded.
pub(super) fn awaits_grade(cell: &str) -> bool {
    ["needsgrading", "needsmarking"].contains(&&*key(cell))
}
