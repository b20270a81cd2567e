//! `grades.csv`, `students.csv`, and the files for Canvas and Moodle. A score that is not known yet is empty, and not 0.

use anyhow::Result;
use csv::{Terminator, Writer, WriterBuilder};

use super::rounded;
use crate::class::gradebook::{Gradebook, Standing};
use crate::class::sheet::Sheet;

/// Formats `grades.csv`, which has a line for each submission.
pub fn submissions(book: &Gradebook) -> Result<String> {
    let parts = book.parts();
    let mut writer = writer();
    let mut header =
        vec!["submission", "score", "max_score", "complete", "problem", "findings", "needs_staff"];
    header.extend(parts.iter().map(|(part, _)| *part));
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
        let tests = (0..book.tests.len()).map(|n| n..n + 1);
        let columns = parts.iter().map(|(_, tests)| tests.clone()).chain(tests);
        let scores = columns.map(|tests| number(tests.map(|n| book.points(row, n)).sum()));
        writer.write_record(fields.into_iter().chain(scores))?;
    }
    text(writer)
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
    text(writer)
}

/// Formats the file that goes back to a platform.
pub fn sheet(book: &Gradebook, sheet: &Sheet) -> Result<String> {
    let standings = book.standings();
    let scores = standings.iter().filter_map(|one| Some((one.student, sheet.line(one)?.1)));
    sheet.text(book.max_score(), &scores.collect::<Vec<_>>())
}

/// Returns what was written, without a byte order mark.
pub(crate) fn text(writer: Writer<Vec<u8>>) -> Result<String> {
    Ok(String::from_utf8(writer.into_inner()?)?)
}

/// Prepends a byte order mark, without which Excel does not read a table as UTF-8.
pub(crate) fn with_mark(table: &str) -> String {
    format!("\u{feff}{table}")
}

pub(crate) fn writer() -> Writer<Vec<u8>> {
    WriterBuilder::new().terminator(Terminator::CRLF).from_writer(Vec::new())
}

pub(crate) fn number(points: Option<f64>) -> String {
    points.map(|points| rounded(points).to_string()).unwrap_or_default()
}

/// Escapes text that a spreadsheet would interpret as a formula, even if it trims cells or splits them at `;`.
pub(crate) fn harmless(field: &str) -> String {
    let is_skipped = |c: char| c.is_whitespace() || c.is_control() || c == '"';
    let mut escaped = String::new();
    for piece in field.split_inclusive([';', '\t', '\r', '\n']) {
        // A dash alone is how Moodle writes that there is no value.
        if field != "-"
            && piece.trim_start_matches(is_skipped).starts_with(|c| "=+-@＝＋－＠".contains(c))
        {
            escaped.push('\'');
        }
        escaped.push_str(piece);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_part_of_a_cell_can_become_a_formula() {
        for (text, escaped) in [
            ("=1", "'=1"),
            (" =1", "' =1"),
            ("\t@a", "\t'@a"),
            ("a;=1;\"+2", "a;'=1;'\"+2"),
            ("a\r\n-1", "a\r\n'-1"),
            ("＝1", "'＝1"),
            ("Anne-Marie; ada@1", "Anne-Marie; ada@1"),
        ] {
            assert_eq!(harmless(text), escaped);
        }
    }
}
