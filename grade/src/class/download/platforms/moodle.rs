//! Parses Moodle downloads, in which a folder name or file name prefix looks like
//! `Ada Lovelace_1815_assignsubmission_file`.
//!
//! The number is a participant id that is specific to this assignment. A group's submission has the group's name and id
//! in the same positions. Only the name shows whether the number is a participant id or a group id.

use std::ops::Range;

use anyhow::Result;

use super::canvas;
use crate::class::download::adapter::{Adapter, Hints, Upload, is_number, number_as_name};
use crate::class::download::entry::Account;
use crate::class::download::item::Item;
use crate::class::download::recipient::Recipient;
use crate::class::export::sheet::{Assignment, MOODLE, Sheet, Students, UNNAMED};
use crate::class::lateness::deadlines::Mark;
use crate::class::tables::columns::Column;
use crate::class::tables::table::{self, Row, Table};

/// Returns the part of a file name that identifies its owner, such as `Ada Lovelace_1815`. That part comes before
/// `_assignsubmission_file` or `_assignsubmission_onlinetext`. Returns `None` if the file name is not from Moodle.
fn split(name: &str) -> Option<&str> {
    let (owner, _) = name.split_once("_assignsubmission_")?;
    canvas::readings(owner).is_empty().then_some(owner)
}

/// Strips Moodle's prefix from a file name, leaving the name that the student gave the file. Files have this prefix in
/// downloads that do not use folders.
pub(in crate::class) fn own_name(name: &str) -> Option<&str> {
    Some(name.split_once("_assignsubmission_file_")?.1)
}

pub(super) struct Moodle;

impl Adapter for Moodle {
    fn has_mark(&self, name: &str) -> bool {
        split(name).is_some()
    }

    fn uploads(&self, items: Vec<Item>, _: &Hints) -> Result<Vec<Upload>> {
        let upload = |item: Item| {
            let owner = split(&item.name).unwrap_or(&item.name);
            // Moodle's default group has no id in its file names.
            let (name, id) = owner.rsplit_once('_').unwrap_or((owner, ""));
            let (student, account) = (owner.to_owned(), Some(Account::new(name, id)));
            Upload { item, student, account, attempt: None }
        };
        Ok(items.into_iter().map(upload).collect())
    }

    fn id(&self, table: &Table, row: &Row) -> Option<String> {
        participant(table, row).or_else(|| number_as_name(table, row))
    }

    fn has_written(&self, table: &Table) -> bool {
        table.rows.iter().any(|row| participant(table, row).is_some())
    }

    fn recipient(&self, upload: &Upload) -> Option<Recipient> {
        let id = &upload.account.as_ref()?.id;
        is_number(id).then(|| Recipient::Moodle { id: id.clone() })
    }

    fn exports(&self) -> &'static str {
        "from Moodle, download this assignment's grading worksheet in English, and pass it as --roster and \
         --times"
    }
}

/// Returns the number in `Participant 1815`. The word is localized, so it is not checked.
fn participant(table: &Table, row: &Row) -> Option<String> {
    let (_, number) = table.value(row, Column::Participant)?.rsplit_once(' ')?;
    is_number(number).then(|| number.to_owned())
}

/// Returns the date in a status such as `Submitted for grading - Extension granted until: DATE`.
pub(in crate::class) fn extension(status: &str) -> Option<&str> {
    let (_, rest) = status.split_once("Extension granted until")?;
    Some(rest.split(" - ").next()?.trim_matches([':', ' ', '-']))
}

/// Parses a status such as `Submitted for grading - 2 days 3 hours late`. Moodle rounds the duration down.
pub(in crate::class) fn lateness(status: &str) -> Option<Mark> {
    const UNITS: [(&str, u64); 4] = [("day", 86_400), ("hour", 3_600), ("min", 60), ("sec", 1)];
    let status = status.to_lowercase();
    let before = status.split(" - ").find_map(|part| {
        let mut words: Vec<&str> =
            part.split([' ', '(', ')', '-', ',']).filter(|word| !word.is_empty()).collect();
        (words.pop() == Some("late") && words.last() != Some(&"not")).then_some(words)
    })?;
    let (mut least, mut smallest) = (0, None);
    for [count, unit] in before.array_windows() {
        if let Ok(count) = count.parse::<u16>()
            && let Some((_, seconds)) = UNITS.iter().find(|(name, _)| unit.starts_with(name))
        {
            least += u64::from(count) * seconds;
            smallest = Some(seconds);
        }
    }
    Some(Mark::Late { least, most: smallest.map(|seconds| least + seconds) })
}

/// Parses a gradebook header such as `Assignment: Lab 3 (Real)`.
pub(super) fn assignment(header: &str) -> Option<Assignment<'_>> {
    let item = header.strip_suffix(" (Real)").or(header.strip_suffix(" (Percentage)"))?;
    Some(Assignment { title: item.split_once(": ")?.1, points: None })
}

/// Returns the title in a header such as `Assignment: Lab 3 (Letter)`.
pub(super) fn symbol_title(header: &str) -> Option<&str> {
    let (item, form) = header.rsplit_once(' ')?;
    form.eq_ignore_ascii_case("(Letter)").then_some(item.split_once(": ")?.1)
}

/// Returns the column range of the students' profile fields in a gradebook export, or an empty range for any other
/// table. These fields come first, and end before the optional `Suspended` column or the first grade item.
pub(in crate::class) fn profile_fields(table: &Table) -> Range<usize> {
    let headers = &table.header.cells;
    let is_item = |header: &String| assignment(header).is_some() || symbol_title(header).is_some();
    let is_export =
        table.has(Column::FirstName) && table.has(Column::LastName) && headers.iter().any(is_item);
    let end = (0..headers.len()).find(|n| headers[*n] == "Suspended" || table.is_about_scores(*n));
    0..end.filter(|_| is_export).unwrap_or(0)
}

/// Returns the grading worksheet, including its `Last modified (grade)` column. Moodle uses that column to avoid
/// overwriting any grade that was entered after the worksheet was exported.
pub(super) fn worksheet(roster: &Students) -> Option<Sheet> {
    if roster.table.position("Scale").is_some() {
        eprintln!(
            "warning: {}: this assignment is graded on a scale, so {MOODLE} is not written; set its grade type to \
             Point in Moodle, and download the worksheet again",
            roster.table.name
        );
        return None;
    }
    let copied = ["Identifier", "Full name", "Last modified (grade)"];
    let mut sheet = Sheet::copying(MOODLE, roster, &copied, "Grade");
    let table = roster.table;
    sheet.maximum =
        table.rows.first().and_then(|row| table::number(table.cell(row, Column::MaximumGrade)));
    Some(sheet)
}

/// Returns the gradebook import file, which identifies students by email address.
pub(super) fn by_email(roster: &Students, assignment: Option<&str>) -> Sheet {
    let mut sheet = Sheet::with_header(MOODLE, &["Email address", assignment.unwrap_or(UNNAMED)]);
    for (student, row) in roster.rows() {
        if let Some(email) = roster.table.value(row, Column::Email) {
            sheet.rows.insert(student.to_owned(), vec![email.to_owned()]);
        }
    }
    sheet
}
