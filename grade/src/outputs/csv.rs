//! Writes `grades.csv` and `students.csv`. An unknown score is left empty, not written as 0.

use std::collections::BTreeSet;

use anyhow::Result;

use super::details::AllDetails;
use crate::class::gradebook::{Gradebook, StudentScore};
use crate::class::note::Note;
use crate::class::tables::spreadsheet::{harmless, number, text, writer};

/// Formats `grades.csv`, which has a line for each submission, with its points before any late penalty.
pub fn submissions(book: &Gradebook) -> Result<String> {
    let parts = book.parts();
    let mut writer = writer();
    let mut header =
        vec!["submission", "score", "max_score", "complete", "problem", "findings", "needs_staff"];
    header.extend(parts.iter().map(|(part, _)| *part));
    header.extend(book.tests.iter().map(|terms| &*terms.about.test));
    writer.write_record(header)?;
    let standings = book.standings();
    let is_open = |one: &&StudentScore| one.withheld.iter().any(|note| *note != Note::Unfinished);
    let rows = standings.iter().filter(is_open).filter_map(|one| one.row);
    let withheld: BTreeSet<&String> = rows.map(|row| &row.submission).collect();
    for row in &book.rows {
        let marks = row.marks.clone().unwrap_or_default();
        let fields = [
            harmless(&row.submission),
            number(book.score(row)),
            number(Some(book.max_score())),
            marks.complete.to_string(),
            marks.problem.clone().unwrap_or_default(),
            marks.findings.to_string(),
            (marks.needs_attention() || withheld.contains(&row.submission)).to_string(),
        ];
        let tests = (0..book.tests.len()).map(|n| n..n + 1);
        let columns = parts.iter().map(|(_, tests)| tests.clone()).chain(tests);
        let scores = columns.map(|tests| number(tests.map(|n| book.points(row, n)).sum()));
        writer.write_record(fields.into_iter().chain(scores))?;
    }
    text(writer)
}

/// Formats `students.csv`, which has a line for each student.
pub(crate) fn students(
    book: &Gradebook,
    standings: &[StudentScore],
    details: &AllDetails,
) -> Result<String> {
    let mut writer = writer();
    writer.write_record([
        "student",
        "score",
        "max_score",
        "submission",
        "raw_score",
        "days_late",
        "notes",
    ])?;
    for StudentScore { student, row, days_late, score, notes, .. } in standings {
        let mut notes: Vec<&str> = notes.iter().map(|note| note.text()).collect();
        notes.extend(row.and_then(|row| details.get(&row.submission)?.uncompiled.as_deref()));
        writer.write_record([
            harmless(student),
            number(*score),
            number(Some(book.max_score())),
            harmless(row.map_or("", |row| &row.submission)),
            number(row.and_then(|row| book.score(row))),
            days_late.to_string(),
            notes.join("; "),
        ])?;
    }
    text(writer)
}
