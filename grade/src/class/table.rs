//! The one reader of rosters and tables of times.

use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};

use super::columns::{Column, suggests_extension};
use crate::outputs::csv::harmless;
use crate::text;

const SEPARATORS: [char; 4] = [',', ';', '\t', '|'];

/// The header is among this number of rows at the top.
const TOP: usize = 20;

/// Number of ignored columns that are named.
const MAX_IGNORED: usize = 12;

pub(super) struct Table {
    /// The path of the file, for messages.
    pub(super) name: String,
    pub(super) header: Row,
    /// The rows below the header that have data. Each has at least as many cells as the header.
    pub(super) rows: Vec<Row>,
    /// Canvas's row with the maximum of each assignment.
    pub(super) points_possible: Option<Row>,
    /// The known columns, each with its position, and the better spellings first.
    columns: Vec<(Column, usize)>,
}

#[derive(Clone)]
pub(super) struct Row {
    /// As a spreadsheet shows it: from 1, and counting empty rows.
    pub(super) number: usize,
    pub(super) cells: Vec<String>,
}

impl Table {
    /// Reads a table that may have these columns.
    pub(super) fn read(file: &Path, known: &[Column]) -> Result<Table> {
        let (name, text) = (file.display().to_string(), text::read(file)?);
        let count_known = |row: &Row| {
            known
                .iter()
                .filter(|column| row.cells.iter().any(|cell| column.rank(cell).is_some()))
                .count()
        };
        // The header is the first row with the most known columns, whichever separator gives that.
        let mut best: Option<(usize, char, Row)> = None;
        for separator in SEPARATORS {
            for row in rows(&text, separator).0.into_iter().take(TOP) {
                if count_known(&row) > best.as_ref().map_or(0, |(most, ..)| *most) {
                    best = Some((count_known(&row), separator, row));
                }
            }
        }
        let Some((_, separator, header)) = best else {
            let first = text.lines().find(|line| !line.trim().is_empty());
            let first = first.with_context(|| format!("{name} is empty"))?;
            bail!(
                "{name}: no row is a header with the column `student` or `submission`; the first is `{first}`"
            );
        };
        let (rows, is_closed) = rows(&text, separator);
        let last = rows.last().map_or(0, |row| row.number);
        ensure!(is_closed, "{name}: row {last}: a quote is not closed");

        let mut table =
            Table { name, header, rows: Vec::new(), points_possible: None, columns: Vec::new() };
        let mut above = rows.iter().take(table.header.number - 1).flat_map(|row| &row.cells);
        if above.any(|cell| !cell.is_empty()) {
            eprintln!(
                "{} is the header; the rows above it are ignored",
                table.place(&table.header)
            );
        }
        for row in rows {
            table.add(row)?;
        }
        if table.rows.last().is_some_and(Row::is_total) {
            eprintln!("{}: the last row is a total, and is ignored", table.name);
            table.rows.pop();
        }
        if table.rows.is_empty() {
            eprintln!("{} has no rows below its header", table.name);
        }
        table.find_columns(known)?;
        table.check_other_columns(known)?;
        Ok(table)
    }

    fn add(&mut self, mut row: Row) -> Result<()> {
        let width = self.header.cells.len();
        let is_comment = row.cells[0].starts_with("# ");
        // Some exports have `-` for no value, and a table in Markdown has a row of dashes.
        let is_empty = row.cells.iter().all(|cell| cell.chars().all(|c| "-:".contains(c)));
        // Tables that were joined repeat their header.
        if row.number <= self.header.number
            || is_empty
            || is_comment
            || row.cells == self.header.cells
        {
            return Ok(());
        }
        if let Some(surplus) = row.cells.iter().skip(width).find(|cell| !cell.is_empty()) {
            bail!(
                "{}: `{surplus}` is in no column of the header; put quotes around a cell that has the separator",
                self.place(&row)
            );
        }
        row.cells.resize(width, String::new());
        let is_of_posting = |cell: &String| {
            cell.is_empty() || cell == "Muted" || cell.starts_with("Manual Posting")
        };
        if row.cells.iter().any(|cell| cell.eq_ignore_ascii_case("Points Possible")) {
            self.points_possible = Some(row);
        } else if !row.cells.iter().all(is_of_posting) {
            self.rows.push(row);
        }
        Ok(())
    }

    fn find_columns(&mut self, known: &[Column]) -> Result<()> {
        for column in known {
            let headers = self.header.cells.iter().enumerate();
            let mut found: Vec<(usize, usize)> =
                headers.filter_map(|(n, header)| Some((column.rank(header)?, n))).collect();
            found.sort_unstable();
            for [(rank, first), (other_rank, second)] in found.array_windows() {
                // Beside `time`, a `timestamp` is something else. Beside `submitted`, nobody can tell.
                let has_usual = found[0].0 == 0 && *column != Column::ExtraDays;
                let is_ambiguous = rank == other_rank || (column.usual().is_some() && !has_usual);
                let [first, second] = [first, second].map(|n| &self.header.cells[*n]);
                ensure!(
                    !is_ambiguous,
                    "{}: the columns `{first}` and `{second}` mean the same; remove one",
                    self.place(&self.header)
                );
            }
            let count = if column.usual().is_some() { 1 } else { found.len() };
            self.columns.extend(found.into_iter().take(count).map(|(_, n)| (*column, n)));
        }
        Ok(())
    }

    /// Refuses a column that may be meant as a known one, and names the others.
    fn check_other_columns(&self, known: &[Column]) -> Result<()> {
        let lacks_extensions = known.contains(&Column::ExtraDays) && !self.has(Column::ExtraDays);
        let mut ignored = Vec::new();
        for (n, header) in self.header.cells.iter().enumerate() {
            let has_values = self.rows.iter().any(|row| !["", "-"].contains(&&*row.cells[n]));
            if !has_values || self.columns.iter().any(|(_, used)| *used == n) {
                continue;
            }
            let misspelt = known.iter().find_map(|column| column.misspelt_as(header));
            let renamed = (lacks_extensions && suggests_extension(header)).then_some("extra_days");
            if let Some(usual) = misspelt.or(renamed) {
                bail!(
                    "{}: the column `{header}` is unknown, but resembles `{usual}`; use that name, or remove the column",
                    self.place(&self.header)
                );
            }
            ignored.push(if header.is_empty() {
                format!("number {}", n + 1)
            } else {
                format!("`{header}`")
            });
        }
        if ignored.len() > MAX_IGNORED {
            let more = ignored.split_off(MAX_IGNORED).len();
            ignored.push(format!("and {more} more"));
        }
        if !ignored.is_empty() {
            eprintln!("{}: ignored columns: {}", self.name, ignored.join(", "));
        }
        Ok(())
    }

    pub(super) fn is_of_canvas(&self) -> bool {
        let is_export = self.points_possible.is_some() || self.position("SIS Login ID").is_some();
        is_export && self.has(Column::CanvasId)
    }

    pub(super) fn has(&self, column: Column) -> bool {
        self.columns.iter().any(|(known, _)| *known == column)
    }

    /// Returns the values of a row in all columns of one kind, without empty ones.
    pub(super) fn values<'a>(&self, row: &'a Row, column: Column) -> impl Iterator<Item = &'a str> {
        let positions = self.columns.iter().filter(move |(known, _)| *known == column);
        positions.map(|(_, n)| &*row.cells[*n]).filter(|cell| !["", "-"].contains(cell))
    }

    pub(super) fn value<'a>(&self, row: &'a Row, column: Column) -> Option<&'a str> {
        self.values(row, column).next()
    }

    /// Returns the position of a column that only one platform has.
    pub(super) fn position(&self, header: &str) -> Option<usize> {
        self.header.cells.iter().position(|cell| text::key(cell) == text::key(header))
    }

    pub(super) fn place(&self, row: &Row) -> String {
        format!("{}: row {}", self.name, row.number)
    }

    pub(super) fn place_in(&self, row: &Row, column: Column) -> String {
        match self.columns.iter().find(|(known, _)| *known == column) {
            Some((_, n)) => format!("{}, column `{}`", self.place(row), self.header.cells[*n]),
            None => self.place(row),
        }
    }
}

impl Row {
    fn is_total(&self) -> bool {
        ["total", "totals", "合计"].contains(&&*text::key(&self.cells[0]))
    }
}

/// Splits text into rows, and returns whether the last quote is closed.
///
/// The crate `csv` does not take `a, "b, c"` for two cells, and lets an open quote swallow the rest of the file.
fn rows(text: &str, separator: char) -> (Vec<Row>, bool) {
    let mut rows = Vec::new();
    let (mut cells, mut cell) = (Vec::new(), String::new());
    let mut is_quoted = false;
    let mut chars = text.chars().chain(['\n']).peekable();
    while let Some(c) = chars.next() {
        match c {
            '"' if is_quoted && chars.next_if_eq(&'"').is_some() => cell.push('"'),
            '"' if is_quoted || cell.trim().is_empty() => is_quoted = !is_quoted,
            _ if is_quoted || (c != separator && c != '\n') => cell.push(c),
            _ => {
                cells.push(unescaped(cell.trim()).to_owned());
                cell.clear();
                if c == '\n' {
                    rows.push(Row { number: rows.len() + 1, cells: std::mem::take(&mut cells) });
                }
            }
        }
    }
    if is_quoted {
        rows.push(Row { number: rows.len() + 1, cells: vec![String::new()] });
    }
    (rows, !is_quoted)
}

/// Undoes what keeps a cell from being taken for a formula or a number: `'=1`, and `="007"`.
fn unescaped(cell: &str) -> &str {
    let quoted = cell.strip_prefix("=\"").and_then(|rest| rest.strip_suffix('"'));
    let marked = cell.strip_prefix('\'').filter(|rest| harmless(rest) == cell);
    quoted.or(marked).unwrap_or(cell)
}

/// Reads a number that may have a decimal comma. `1,000` and `1.000` could be a thousand or one, and are refused.
pub(super) fn number(cell: &str) -> Option<f64> {
    let text = text::normalized(cell).replace(',', ".");
    let is_ambiguous = text.rsplit_once('.').is_some_and(|(_, decimals)| {
        decimals.len() == 3 && decimals.bytes().all(|byte| byte.is_ascii_digit())
    });
    text.trim().parse().ok().filter(|number: &f64| number.is_finite() && !is_ambiguous)
}
