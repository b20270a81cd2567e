//! Generates the file that exports scores to a learning platform.
//!
//! The file contains only the score and the columns that identify a student, so importing it changes nothing else.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Not;

use anyhow::{Result, bail};
use csv::{QuoteStyle, Terminator, WriterBuilder};
use serde::{Deserialize, Serialize};

use super::conflict::Choices;
use super::exported::Record;
use crate::class::grade::rounded;
use crate::class::tables::spreadsheet::{harmless, number, text};
use crate::class::tables::table::{Row, Table};
use crate::files::text::key;
use crate::policy::time::Time;

pub(crate) const BLACKBOARD: &str = "blackboard.csv";
pub(crate) const BRIGHTSPACE: &str = "brightspace.csv";
pub(crate) const CANVAS: &str = "canvas.csv";
pub(crate) const MOODLE: &str = "moodle.csv";
pub(crate) const PRAIRIELEARN: &str = "prairielearn.csv";
pub(crate) const FILES: [&str; 5] = [BLACKBOARD, BRIGHTSPACE, CANVAS, MOODLE, PRAIRIELEARN];

/// The assignment title in the exported file, if staff did not choose one. When the file is imported, the learning
/// platform either asks which assignment this title refers to, or adds a new column for it.
pub(crate) const UNNAMED: &str = "raftlab";

/// The title of the list of [`Export::capped`].
pub(crate) const CAPPED: &str = "exported as the maximum, because Moodle ignores higher scores";

/// What the summaries call the number of students whose missing work is in the export.
pub(crate) const ZEROS: &str = "zeros exported for missing work";

/// What the summaries say about the students whose missing work is not in the export.
pub(crate) const ZERO_MISSING: &str = "--zero-missing exports it once late work earns nothing; pass it only with the whole class's files";

/// What the summaries say about an export whose scores have had their late penalties.
pub(crate) const LATE_POLICY: &str =
    "turn off the platform's own late policy before you import, or it deducts a second time";

/// The header and the cell value of the last column in a Brightspace gradebook.
pub(crate) const END_OF_LINE: [&str; 2] = ["End-of-Line Indicator", "#"];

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
    /// If `true`, scores are exported as they are, whatever `maximum` is.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub(crate) raw: bool,
    /// The students' grades on the platform, where `Gradebook::unused` does not have them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) grades: BTreeMap<String, String>,
    /// The students without a submission whom a table lists, each with their own deadline if they have one. Only these
    /// may get a 0 in the export.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) absent: BTreeMap<String, Option<Time>>,
    /// The students whom the tables with the score column lack, or `None` if no table has that column.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) unlisted: Option<BTreeSet<String>>,
    /// Each student's grade on the platform, as an export would write it.
    #[serde(skip)]
    pub(crate) shown: BTreeMap<String, String>,
    /// What this export has had before.
    #[serde(skip)]
    pub(crate) record: Record,
    /// What was exported by the grading run that a term, a regrade or a merge builds on.
    #[serde(skip)]
    pub(crate) inherited: Record,
    /// What staff have chosen on the command line.
    #[serde(skip)]
    pub(crate) choices: Choices,
}

/// The points of a grading run's tests.
#[derive(Clone, Copy)]
pub(crate) struct Total {
    pub(crate) points: f64,
    /// The share of `points` that comes from the stress tests and the tests with real processes.
    pub(crate) bonus: f64,
}

/// The scores that an export file has.
#[derive(Default)]
pub(crate) struct Export<'a> {
    pub(crate) scores: Vec<(&'a str, f64)>,
    /// The students whose scores were lowered to the platform's maximum.
    pub(crate) capped: Vec<&'a str>,
}

/// An assignment, parsed from a column header in a platform's gradebook.
pub(crate) struct Assignment<'a> {
    pub(crate) title: &'a str,
    pub(crate) points: Option<f64>,
}

/// A roster table, together with the name that the gradebook uses for the student in each row.
pub(crate) struct Students<'a> {
    pub(crate) table: &'a Table,
    pub(crate) names: Vec<&'a str>,
}

impl Students<'_> {
    pub(crate) fn rows(&self) -> impl Iterator<Item = (&str, &Row)> {
        self.names.iter().copied().zip(&self.table.rows)
    }
}

impl Sheet {
    /// Says why nothing may be exported, if the platform's maximum is not the tests' and staff have not chosen a remedy.
    pub(crate) fn misfit(&self, Total { points, bonus }: Total) -> Option<String> {
        let (file, shown) = (&self.file, rounded(points));
        if self.scale && self.maximum.is_none_or(|maximum| maximum <= 0.0) {
            let remedy =
                "pass a gradebook that has it as --roster, or rerun `grade run` with --raw";
            return Some(format!("no {file}: --scale needs the assignment's maximum; {remedy}"));
        }
        let maximum = self.maximum.filter(|_| !self.scale && !self.raw)?;
        let fits = [points, points - bonus].iter().any(|total| (maximum - total).abs() < 0.006);
        (!fits).then(|| {
            format!(
                "no {file}: the assignment has {maximum} points, not {shown}; pass --scale or --raw"
            )
        })
    }

    /// Returns how many of the platform's points one of the tests' points is worth.
    pub(crate) fn factor(&self, total: Total) -> f64 {
        let scaled_to = self.maximum.filter(|_| self.scale && total.points > 0.0);
        scaled_to.map_or(1.0, |maximum| maximum / total.points)
    }

    /// Converts final scores to the platform's.
    pub(crate) fn export<'a>(
        &self,
        total: Total,
        scores: impl Iterator<Item = (&'a str, f64)>,
    ) -> Export<'a> {
        let cap = self.maximum.filter(|_| self.file == MOODLE).unwrap_or(f64::INFINITY);
        let mut export = Export::default();
        for (student, score) in scores.filter(|(student, _)| self.rows.contains_key(*student)) {
            let score = rounded(score * self.factor(total));
            export.capped.extend((score > cap).then_some(student));
            export.scores.push((student, score.min(cap)));
        }
        export
    }

    pub(crate) fn is_unlisted(&self, student: &str) -> bool {
        self.unlisted.as_ref().is_some_and(|all| all.contains(student))
    }

    /// Returns the id by which the platform identifies a student, as the export writes it.
    pub(crate) fn id(&self, student: &str) -> String {
        harmless(self.rows[student].get(self.id_column()).map_or("", String::as_str))
    }

    pub(crate) fn id_column(&self) -> usize {
        match &*self.file {
            CANVAS => 1,
            // The username comes last. Brightspace's `OrgDefinedId` may be empty.
            BLACKBOARD | BRIGHTSPACE => self.header.len().saturating_sub(2),
            _ => 0,
        }
    }

    pub(crate) fn text(&self, total: Total, export: &Export) -> Result<String> {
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
                &number(self.maximum.or(Some(total.points))),
            ])?;
        }
        for (student, score) in &export.scores {
            let cells = self.rows[*student].iter().map(|cell| harmless(cell));
            writer.write_record(cells.chain([number(Some(*score))]).chain(last_cell.clone()))?;
        }
        text(writer)
    }

    pub(crate) fn with_header(file: &str, header: &[&str]) -> Sheet {
        let header = header.iter().map(ToString::to_string).collect();
        Sheet { file: file.to_owned(), header, ..Sheet::default() }
    }

    /// Creates a sheet by copying some of the roster's columns and appending a score column. `copied` holds the headers
    /// of the columns to copy.
    pub(crate) fn copying(file: &str, roster: &Students, copied: &[&str], score: &str) -> Sheet {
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
    pub(crate) fn choose_column(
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
pub(crate) fn is_excuse(cell: &str) -> bool {
    ["ex", "excused", "exempt", "exempted"].contains(&&*key(cell))
}

/// Returns `true` for the value that Canvas uses when the work was not assigned to the student.
pub(crate) fn is_unassigned(cell: &str) -> bool {
    cell.eq_ignore_ascii_case("N/A")
}

/// Returns `true` if a gradebook cell says that work is waiting to be graded.
pub(crate) fn awaits_grade(cell: &str) -> bool {
    ["needsgrading", "needsmarking"].contains(&&*key(cell))
}
