//! `grades.csv` and `students.csv`. A score that is not known yet is empty, and not 0.

use anyhow::Result;
use csv::{Terminator, Writer, WriterBuilder};

use super::rounded;
use crate::class::gradebook::{Gradebook, Standing};

/// Formats `grades.csv`, which has a line for each submission.
pub fn submissions(book: &Gradebook) -> Result<String> {
    let tests: Vec<usize> = (0..book.tests.len()).collect();
    let part = |n: &usize| &*book.tests[*n].about.part;
    let parts: Vec<&[usize]> = tests.chunk_by(|a, b| part(a) == part(b)).collect();
    let mut writer = writer();
    let mut header =
        vec!["submission", "score", "max_score", "complete", "problem", "findings", "needs_staff"];
    header.extend(parts.iter().map(|tests| part(&tests[0])));
    header.extend(book.tests.iter().map(|terms| &*terms.about.test));
    writer.write_record(header)?;
    for row in &book.rows {
        let marks = row.marks.clone().unwrap_or_default();
        let fields = [
            harmless(&row.submission),
            number(book.score(row)),
            number(Some(book.max_score())),
            marks.complete.to_string(),
            marks.problem.unwrap_or_default(),
            marks.findings.to_string(),
            marks.needs_staff.to_string(),
        ];
        let columns = parts.iter().copied().chain(tests.chunks(1));
        let scores = columns.map(|tests| number(tests.iter().map(|n| book.points(row, *n)).sum()));
        writer.write_record(fields.into_iter().chain(scores))?;
    }
    Ok(String::from_utf8(writer.into_inner()?)?)
}

/// Formats `students.csv`, which has a line for each student.
pub fn students(book: &Gradebook) -> Result<String> {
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
    for Standing { student, row, days_late, score, notes } in book.standings() {
        writer.write_record([
            harmless(student),
            number(score),
            number(Some(book.max_score())),
            harmless(row.map_or("", |row| &row.submission)),
            number(row.and_then(|row| book.score(row))),
            days_late.to_string(),
            notes.join("; "),
        ])?;
    }
    Ok(String::from_utf8(writer.into_inner()?)?)
}

fn writer() -> Writer<Vec<u8>> {
    WriterBuilder::new().terminator(Terminator::CRLF).from_writer(Vec::new())
}

fn number(points: Option<f64>) -> String {
    points.map(|points| rounded(points).to_string()).unwrap_or_default()
}

/// Escapes text that a spreadsheet would interpret as a formula.
pub(crate) fn harmless(field: &str) -> String {
    let quote = if field.starts_with(['=', '+', '-', '@']) { "'" } else { "" };
    format!("{quote}{field}")
}
