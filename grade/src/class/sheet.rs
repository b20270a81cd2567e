//! The file that takes the scores back to Canvas or Moodle.
//!
//! It has only the columns that identify a student, and the score, so that importing it changes nothing else.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};
use serde::{Deserialize, Serialize};

use super::columns::{Column, canvas_assignment};
use super::gradebook::Standing;
use super::names::Platform;
use super::roster::Roster;
use super::table::{self, Row, Table};
use super::{Entry, Tables};
use crate::text;

pub(crate) const CANVAS: &str = "canvas.csv";
pub(crate) const MOODLE: &str = "moodle.csv";

/// The names of all files that go back.
pub(crate) const FILES: [&str; 2] = [CANVAS, MOODLE];

/// The title of an assignment that was not named. Canvas and Moodle ask which one is meant.
const UNNAMED: &str = "raftlab";

/// The file without the scores.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Sheet {
    pub file: String,
    /// The last column is for the score.
    pub header: Vec<String>,
    /// The cells before the score, by student.
    pub rows: BTreeMap<String, Vec<String>>,
    /// The points that the assignment has on the platform, if they are known.
    pub maximum: Option<f64>,
    /// `true` if scores are converted to `maximum`.
    pub scale: bool,
}

impl Sheet {
    /// Returns the sheet for the platform that the roster or the submissions come from, if there is one.
    pub(super) fn new(
        roster: Option<&Roster>,
        entries: &[Entry],
        options: &Tables,
    ) -> Result<Option<Sheet>> {
        let is_from = |platform| {
            entries
                .iter()
                .filter_map(|entry| entry.account.as_ref())
                .any(|account| account.platform == platform)
        };
        let assignment = options.assignment.as_deref();
        let sheet = match roster {
            Some(roster)
                if roster
                    .people
                    .iter()
                    .any(|person| person.ids.contains_key(&Platform::Moodle)) =>
            {
                Some(worksheet(roster))
            }
            Some(roster) if roster.table.is_of_canvas() => {
                Some(canvas(Some(roster), entries, assignment)?)
            }
            _ if is_from(Platform::Canvas) => Some(canvas(None, entries, assignment)?),
            Some(roster) if is_from(Platform::Moodle) && roster.table.has(Column::Email) => {
                Some(by_email(roster, assignment))
            }
            _ => None,
        };
        ensure!(
            !options.scale || sheet.as_ref().is_some_and(|sheet| sheet.maximum.is_some()),
            "--scale needs the assignment's points: a roster from Canvas with --assignment, or Moodle's grading worksheet"
        );
        Ok(sheet.map(|sheet| Sheet { scale: options.scale, ..sheet }))
    }

    /// Returns the cells and the score of a student's line, if there is one. Canvas takes an empty cell as the removal of
    /// a grade. A zero for missing work would replace the grades of all who are excused, or not part of this grading.
    pub(crate) fn line(&self, standing: &Standing) -> Option<(&[String], f64)> {
        Some((self.rows.get(standing.student)?, standing.row.and(standing.score)?))
    }

    fn with_header(file: &str, header: &[&str]) -> Sheet {
        let header = header.iter().map(ToString::to_string).collect();
        Sheet { file: file.to_owned(), header, ..Sheet::default() }
    }
}

/// Canvas requires `Student`, `ID` and `Section` in this order, and finds students by `ID`.
fn canvas(export: Option<&Roster>, entries: &[Entry], assignment: Option<&str>) -> Result<Sheet> {
    let mut sheet =
        Sheet::with_header(CANVAS, &["Student", "ID", "Section", assignment.unwrap_or(UNNAMED)]);
    for Entry { student, account, .. } in entries {
        // An anonymous id is not one that Canvas imports.
        if let Some(account) =
            account.as_ref().filter(|one| one.platform == Platform::Canvas && one.name != "anon")
        {
            sheet
                .rows
                .insert(student.clone(), vec![student.clone(), account.id.clone(), String::new()]);
        }
    }
    let Some(Roster { table, people, .. }) = export else { return Ok(sheet) };
    for (person, row) in people.iter().zip(&table.rows) {
        if let Some(id) = person.ids.get(&Platform::Canvas) {
            sheet.rows.insert(
                person.name.clone(),
                vec![person.name.clone(), id.clone(), cell(table, row, "Section")],
            );
        }
    }
    if let Some(n) = assignment_column(table, assignment)? {
        sheet.header[3].clone_from(&table.header.cells[n]);
        sheet.maximum = table.points_possible.as_ref().and_then(|row| table::number(&row.cells[n]));
    }
    Ok(sheet)
}

/// Returns the column of the named assignment, or else that of the only one, if it has no scores that could be lost.
fn assignment_column(table: &Table, named: Option<&str>) -> Result<Option<usize>> {
    let headers = &table.header.cells;
    let all: Vec<usize> =
        (0..headers.len()).filter(|n| canvas_assignment(&headers[*n]).is_some()).collect();
    let Some(named) = named else {
        let is_unused = |n: &usize| table.rows.iter().all(|row| row.cells[*n].is_empty());
        return Ok(all.first().copied().filter(|n| all.len() == 1 && is_unused(n)));
    };
    let is_named = |n: &&usize| {
        let names = [Some(&*headers[**n]), canvas_assignment(&headers[**n])];
        names.into_iter().flatten().any(|name| text::key(name) == text::key(named))
    };
    match all.iter().filter(is_named).collect::<Vec<_>>()[..] {
        [n] => Ok(Some(*n)),
        [] if all.is_empty() => Ok(None),
        _ => {
            let all: Vec<&str> = all.iter().map(|n| &*headers[*n]).collect();
            bail!(
                "{}: --assignment must name one of `{}`",
                table.place(&table.header),
                all.join("`, `")
            )
        }
    }
}

/// Moodle's grading worksheet. With `Last modified (grade)`, Moodle protects grades that were entered since the export.
fn worksheet(Roster { table, people, .. }: &Roster) -> Sheet {
    let copied = ["Identifier", "Full name", "Last modified (grade)"];
    let mut sheet = Sheet::with_header(MOODLE, &[&copied[..], &["Grade"]].concat());
    for (person, row) in people.iter().zip(&table.rows) {
        sheet
            .rows
            .insert(person.name.clone(), copied.map(|header| cell(table, row, header)).into());
    }
    sheet.maximum =
        table.rows.first().and_then(|row| table::number(&cell(table, row, "Maximum grade")));
    sheet
}

/// For the import into Moodle's gradebook, which finds students by their address.
fn by_email(Roster { table, people, .. }: &Roster, assignment: Option<&str>) -> Sheet {
    let mut sheet = Sheet::with_header(MOODLE, &["Email address", assignment.unwrap_or(UNNAMED)]);
    for (person, row) in people.iter().zip(&table.rows) {
        if let Some(email) = table.value(row, Column::Email) {
            sheet.rows.insert(person.name.clone(), vec![email.to_owned()]);
        }
    }
    sheet
}

fn cell(table: &Table, row: &Row, header: &str) -> String {
    table.position(header).map(|n| row.cells[n].clone()).unwrap_or_default()
}
