//! Splits a table's text into rows and cells. The size limits are far above what any real table needs.
//!
//! The `csv` crate is unsuitable here: it does not parse `a, "b, c"` as two cells, and it lets an unclosed quote
//! swallow the rest of the file.

use std::iter;

use anyhow::{Result, anyhow, ensure};

use super::spreadsheet::harmless;

/// The maximum number of rows, not counting those that contain only separators.
pub(crate) const MAX_ROWS: usize = 100_000;

const MAX_COLUMNS: usize = 2_000;

/// The maximum number of cells (rows times columns).
pub(crate) const MAX_CELLS: usize = 2_000_000;

/// The maximum length of a cell, in bytes. The parser truncates a longer cell instead of rejecting it, because exported
/// tables can contain long comments. It keeps one character beyond the limit, so that callers can detect truncation.
pub(crate) const MAX_CELL: usize = 500;

#[derive(Clone, PartialEq)]
pub(crate) struct Row {
    /// The row number as a spreadsheet shows it: 1-based, and counting empty rows.
    pub(crate) number: usize,
    pub(crate) cells: Vec<String>,
}

/// Splits `text` into rows, skipping the empty ones.
pub(crate) fn rows(text: &str, separator: char) -> impl Iterator<Item = Result<Row>> {
    let (mut rest, mut number, mut count) = (text, 0, 0);
    iter::from_fn(move || {
        while !rest.is_empty() {
            // A spreadsheet export may end with a million rows that contain only separators, so skip such rows in bulk.
            let data = rest.trim_start_matches([separator, '\n']);
            let skipped = &rest[..rest.len() - data.len()];
            number += skipped.bytes().filter(|byte| *byte == b'\n').count() + 1;
            rest = &rest[skipped.rfind('\n').map_or(0, |end| end + 1)..];
            count += 1;
            if count > MAX_ROWS && !data.is_empty() {
                return Some(Err(anyhow!(
                    "row {number}: a table may have at most {MAX_ROWS} rows"
                )));
            }
            match row(&mut rest, separator, number) {
                Ok(row) if row.cells.iter().all(String::is_empty) => {}
                row => return Some(row),
            }
        }
        None
    })
}

/// Parses one row and advances `rest` past it.
fn row(rest: &mut &str, separator: char, number: usize) -> Result<Row> {
    let (mut cells, mut cell) = (Vec::new(), String::new());
    let mut is_quoted = false;
    let mut chars = rest.chars();
    loop {
        let c = chars.next();
        match c {
            Some('"') if is_quoted && chars.as_str().starts_with('"') => {
                cell.extend(chars.next().filter(|_| cell.len() <= MAX_CELL));
            }
            Some('"') if is_quoted || cell.is_empty() => is_quoted = !is_quoted,
            Some(c) if is_quoted || (c != separator && c != '\n') => {
                if cell.len() <= MAX_CELL && !(cell.is_empty() && c.is_whitespace()) {
                    cell.push(c);
                }
            }
            _ => {
                ensure!(!is_quoted, "row {number}: missing closing quote");
                if cells.len() < MAX_COLUMNS {
                    cells.push(unescaped(cell.trim_end()).to_owned());
                } else {
                    ensure!(
                        cell.is_empty(),
                        "row {number}: a table may have at most {MAX_COLUMNS} columns"
                    );
                }
                cell.clear();
                if c != Some(separator) {
                    *rest = chars.as_str();
                    return Ok(Row { number, cells });
                }
            }
        }
    }
}

/// Removes the escaping that stops a spreadsheet from treating a cell as a formula or a number: `'=1` and `="007"`.
fn unescaped(cell: &str) -> &str {
    let quoted = cell.strip_circumfix("=\"", '"');
    let marked = cell.strip_prefix('\'').filter(|rest| harmless(rest) == cell);
    quoted.or(marked).unwrap_or(cell)
}
