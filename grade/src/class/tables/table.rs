//! Parses rosters and tables of submission times. The parser detects the separator, the header row and the known
//! columns.

use std::cell::RefCell;
use std::collections::BTreeSet;

use anyhow::{Context as _, Result, bail, ensure};

pub(crate) use super::cells::Row;
use super::cells::{self, MAX_CELL, MAX_CELLS};
use super::columns::{Column, suggests_extension};
use crate::files::text::{self, excerpt};

pub(crate) const SEPARATORS: [char; 4] = [',', ';', '\t', '|'];

/// The search for the header covers at most the first `TOP` rows and the first `TOP_BYTES` bytes of a file.
const TOP: usize = 20;
const TOP_BYTES: usize = 1 << 18;

/// The maximum number of headers to list in a message.
const MAX_NAMED: usize = 12;

/// An error for when the user has probably passed the wrong table. Advice on which table to export is appended to the
/// message.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct WrongTable(pub(crate) String);

/// The meaning of a column header. The meaning can depend on which platform exported the table.
pub(crate) struct Heading {
    /// The header, normalized with [`text::key`].
    pub(crate) key: String,
    pub(crate) is_about_scores: bool,
}

pub(crate) struct Table {
    /// The path of the file, for use in messages.
    pub(crate) name: String,
    pub(crate) header: Row,
    /// The rows below the header that have data. Each has at least as many cells as the header.
    pub(crate) rows: Vec<Row>,
    /// The `Points Possible` row of a Canvas gradebook, which holds each assignment's maximum points. `None` if the
    /// table has no such row.
    pub(crate) points_possible: Option<Row>,
    /// The headers, normalized with [`text::key`].
    keys: Vec<String>,
    /// For each column, whether its header is one that a platform uses for scores.
    has_scores: Vec<bool>,
    /// The kind and index of each recognized column. Several headers can map to the same kind. Such columns are ordered
    /// by `Column::rank`, so the one with the preferred header comes first.
    columns: Vec<(Column, usize)>,
    /// The indices of the columns that were accessed directly, rather than through `columns`. They are not reported as
    /// ignored.
    used: RefCell<BTreeSet<usize>>,
}

impl Table {
    /// Parses a table that may contain the `known` columns. `interpret` returns a heading for each header cell.
    pub(crate) fn parse(
        name: String,
        text: &str,
        known: &[Column],
        interpret: impl FnOnce(&[String]) -> Vec<Heading>,
    ) -> Result<Table> {
        let (separator, header) = find_header(text, known).with_context(|| name.clone())?;
        let headings = interpret(&header.cells).into_iter();
        let (keys, has_scores) =
            headings.map(|heading| (heading.key, heading.is_about_scores)).unzip();
        let mut table = Table {
            name,
            header,
            rows: Vec::new(),
            points_possible: None,
            keys,
            has_scores,
            columns: Vec::new(),
            used: RefCell::default(),
        };
        let mut has_title = false;
        for row in cells::rows(text, separator) {
            let row = row.with_context(|| table.name.clone())?;
            has_title |= row.number < table.header.number;
            table.add(row)?;
        }
        if has_title {
            eprintln!(
                "{} is the header; the rows above it are ignored",
                table.place(&table.header)
            );
        }
        if table.rows.last().is_some_and(is_total) {
            eprintln!("{}: ignoring the last row, which contains totals", table.name);
            table.rows.pop();
        }
        table.find_columns(known)?;
        let mut rows = std::mem::take(&mut table.rows);
        for row in rows.extract_if(.., |row| table.describes_columns(row)) {
            eprintln!("{}: ignored, because it describes the assignments", table.place(&row));
        }
        table.rows = rows;
        if table.rows.is_empty() {
            eprintln!("{} has no rows below its header", table.name);
        }
        table.check_other_columns(known)?;
        table.check_values()?;
        Ok(table)
    }

    fn add(&mut self, mut row: Row) -> Result<()> {
        let width = self.header.cells.len();
        let is_comment = row.cells[0].starts_with("# ");
        // Treat a row of dashes as empty. Some exports write `-` for a missing value, and Markdown tables have such a
        // row below the header.
        let is_empty = row.cells.iter().all(|cell| cell.chars().all(|c| "-:".contains(c)));
        // Skip rows that hold no data. That includes copies of the header, which occur in concatenated tables.
        if row.number <= self.header.number
            || is_empty
            || is_comment
            || row.cells == self.header.cells
        {
            return Ok(());
        }
        if let Some(surplus) = row.cells.iter().skip(width).find(|cell| !cell.is_empty()) {
            bail!(
                "{}: `{}` is beyond the last column of the header; put quotes around cells that \
                 contain the separator",
                self.place(&row),
                excerpt(surplus)
            );
        }
        ensure!(
            (self.rows.len() + 1) * width <= MAX_CELLS,
            "{}: a table may have at most {MAX_CELLS} cells",
            self.place(&row)
        );
        row.cells.resize(width, String::new());
        row.cells.shrink_to_fit();
        let is_of_posting = |cell: &String| {
            cell.is_empty() || cell == "Muted" || cell.starts_with("Manual Posting")
        };
        let is_points_label = |cell: &String| cell.eq_ignore_ascii_case("Points Possible");
        if let Some(name) = row.cells.iter().position(is_points_label) {
            // Canvas may put a row of grade posting policies between the header and the `Points Possible` row. Drop the
            // policy row. Its wording varies, so recognize it by its empty student name.
            if matches!(&self.rows[..], [above] if above.cells[name].is_empty()) {
                self.rows.clear();
            }
            self.points_possible = Some(row);
        } else if !row.cells.iter().all(is_of_posting) {
            self.rows.push(row);
        }
        Ok(())
    }

    /// Returns `true` for a gradebook's row of dates, points or averages. It has a label in place of a student.
    fn describes_columns(&self, row: &Row) -> bool {
        const LABELS: &str = "date due duedate points maxpoints maximumpoints totalpoints pointspossible \
            possiblepoints maxscore outof weight average classaverage mean median 日期 满分 平均分";
        let is_known = |n: usize| self.columns.iter().any(|(_, known)| *known == n);
        let mut filled =
            row.cells.iter().enumerate().filter(|(_, cell)| !["", "-"].contains(&&***cell));
        let Some(label) = filled.next().map(|(_, cell)| text::key(cell)) else { return false };
        // Date is also a family name, but a student has another name or an id, or else no numbers at all.
        LABELS.split_whitespace().any(|known| known == label)
            && filled.clone().all(|(n, _)| !is_known(n))
            && filled.any(|(_, cell)| cell.contains(|c: char| c.is_ascii_digit()))
    }

    fn find_columns(&mut self, known: &[Column]) -> Result<()> {
        for column in known {
            let keys = self.keys.iter().enumerate();
            let mut found: Vec<(usize, usize)> =
                keys.filter_map(|(n, key)| Some((column.rank(key)?, n))).collect();
            found.sort_unstable();
            for [(rank, first), (other_rank, second)] in found.array_windows() {
                // Two headers can mean the same thing. Given `time` and `timestamp`, use the canonical header, `time`.
                // Given `submitted` and `timestamp`, reject the table, because neither header is canonical.
                let has_usual = found[0].0 == 0 && *column != Column::ExtraDays;
                let is_ambiguous = rank == other_rank || (column.usual().is_some() && !has_usual);
                let [first, second] = [first, second].map(|n| &self.header.cells[*n]);
                ensure!(
                    !is_ambiguous,
                    "{}: columns `{first}` and `{second}` have the same meaning; remove one",
                    self.place(&self.header)
                );
            }
            let count = if column.usual().is_some() { 1 } else { found.len() };
            self.columns.extend(found.into_iter().take(count).map(|(_, n)| (*column, n)));
        }
        // In a GitHub Classroom roster, prefer the `identifier` column, which staff assign, to the `name` column, which
        // students choose themselves.
        if let Some(n) = self.position("identifier").filter(|_| self.has(Column::Github)) {
            self.columns.retain(|(_, n)| !["identifier", "name"].contains(&&*self.keys[*n]));
            self.columns.push((Column::Student, n));
        }
        if self
            .columns
            .iter()
            .any(|(column, n)| column.identifies() && !column.is_recent(&self.keys[*n]))
        {
            // Beside a name, a number renames nobody.
            let has_name = self.columns.iter().any(|(column, n)| {
                matches!(column, Column::Student | Column::LastName)
                    && !column.is_recent(&self.keys[*n])
            });
            for (column, n) in &mut self.columns {
                if column.is_recent(&self.keys[*n]) && !(has_name && *column == Column::Number) {
                    *column = Column::Likeness;
                }
            }
        }
        Ok(())
    }

    /// Fails if an unrecognized header was probably meant to name one of the `known` columns. For example, the header
    /// may be misspelt.
    fn check_other_columns(&self, known: &[Column]) -> Result<()> {
        for n in self.ignored().into_iter().filter(|n| !self.is_about_scores(*n)) {
            let header = &self.header.cells[n];
            let misspelt = known.iter().find_map(|column| column.misspelt_as(&self.keys[n]));
            let is_extension = known.contains(&Column::ExtraDays) && suggests_extension(header);
            if let Some(usual) = misspelt.or(is_extension.then_some("extra_days")) {
                let advice = if self.position(usual).is_some() {
                    "move its values to that column and remove it, or call it `notes` if it has only remarks"
                } else {
                    "rename or remove it"
                };
                bail!(
                    "{}: unknown column `{header}` (did you mean `{usual}`?); {advice}",
                    self.place(&self.header)
                );
            }
        }
        Ok(())
    }

    /// Returns the indices of the non-empty columns that have not been used so far.
    pub(crate) fn ignored(&self) -> Vec<usize> {
        let has_values =
            |n: usize| self.rows.iter().any(|row| !["", "-"].contains(&&*row.cells[n]));
        let is_used = |n: usize| self.is_known(n) || self.used.borrow().contains(&n);
        (0..self.keys.len()).filter(|n| has_values(*n) && !is_used(*n)).collect()
    }

    pub(crate) fn is_known(&self, position: usize) -> bool {
        self.columns.iter().any(|(_, known)| *known == position)
    }

    pub(crate) fn is_copy_of(&self, other: &Table) -> bool {
        self.header == other.header && self.rows == other.rows
    }

    pub(crate) fn mark_as_used(&self, position: usize) {
        self.used.borrow_mut().insert(position);
    }

    /// Returns `true` if the column at `position` holds scores in a platform's gradebook. The header of a score column
    /// contains an assignment title, which can be any text, so it must not be checked for keywords or misspellings.
    pub(crate) fn is_about_scores(&self, position: usize) -> bool {
        self.has_scores[position]
            || self.points_possible.as_ref().is_some_and(|row| row.cells[position] == "(read only)")
    }

    /// Fails if a known column has a value that the parser truncated, or that a spreadsheet program rounded.
    fn check_values(&self) -> Result<()> {
        for row in &self.rows {
            for (column, n) in &self.columns {
                let (cell, place) = (&row.cells[*n], || self.place_in(row, *column));
                ensure!(
                    cell.len() <= MAX_CELL,
                    "{}: `{}` is longer than {MAX_CELL} bytes",
                    place(),
                    excerpt(cell)
                );
                ensure!(
                    !is_rounded(cell),
                    "{}: `{cell}` was rounded by a spreadsheet program; use the original export",
                    place()
                );
            }
        }
        Ok(())
    }

    /// Formats the headers of the columns at `positions` for use in a message. Only the first few are listed.
    pub(crate) fn headers(&self, positions: &[usize]) -> String {
        let name = |n: &usize| match &*self.header.cells[*n] {
            "" => format!("number {}", n + 1),
            header => format!("`{}`", excerpt(header)),
        };
        let mut names: Vec<String> = positions.iter().take(MAX_NAMED).map(name).collect();
        if positions.len() > MAX_NAMED {
            names.push(format!("and {} more", positions.len() - MAX_NAMED));
        }
        names.join(", ")
    }

    pub(crate) fn has(&self, column: Column) -> bool {
        self.columns.iter().any(|(known, _)| *known == column)
    }

    /// Returns a row's non-empty values from all columns of the given kind.
    pub(crate) fn values<'a>(&self, row: &'a Row, column: Column) -> impl Iterator<Item = &'a str> {
        let positions = self.columns.iter().filter(move |(known, _)| *known == column);
        // Brightspace prefixes usernames and student numbers with `#`.
        let mark = if matches!(column, Column::Login | Column::Number) { "#" } else { "" };
        let cells = positions.map(|(_, n)| &*row.cells[*n]);
        cells.map(move |cell| cell.trim_prefix(mark)).filter(|cell| !["", "-"].contains(cell))
    }

    pub(crate) fn value<'a>(&self, row: &'a Row, column: Column) -> Option<&'a str> {
        self.values(row, column).next()
    }

    /// Like [`Table::value`], but for an id: undoes any reformatting by a spreadsheet program.
    pub(crate) fn id(&self, row: &Row, column: Column) -> Option<String> {
        self.value(row, column).map(id)
    }

    /// Returns the index of the column with exactly this header, and marks it as used. This is for recognizing a
    /// platform's export, and for copying its columns.
    pub(crate) fn position(&self, header: &str) -> Option<usize> {
        let key = text::key(header);
        self.keys.iter().position(|other| *other == key).inspect(|n| self.mark_as_used(*n))
    }

    /// Returns a row's cell in a column that the parser need not know, or an empty string if the column is missing.
    pub(crate) fn cell<'a>(&self, row: &'a Row, column: Column) -> &'a str {
        let found = self.keys.iter().position(|key| column.rank(key).is_some());
        found.inspect(|n| self.mark_as_used(*n)).map_or("", |n| &row.cells[n])
    }

    pub(crate) fn place(&self, row: &Row) -> String {
        format!("{}: row {}", self.name, row.number)
    }

    pub(crate) fn place_in(&self, row: &Row, column: Column) -> String {
        match self.columns.iter().find(|(known, _)| *known == column) {
            Some((_, n)) => format!("{}, column `{}`", self.place(row), self.header.cells[*n]),
            None => self.place(row),
        }
    }
}

/// Detects the separator and the header row. Tries every separator, and picks the row that names the most known
/// columns. In a tie, the row that was found first wins.
fn find_header(text: &str, known: &[Column]) -> Result<(char, Row)> {
    let top = &text[..text.floor_char_boundary(TOP_BYTES)];
    let mut best: Option<(usize, char, Row)> = None;
    for separator in SEPARATORS {
        let rows = cells::rows(top, separator).map_while(Result::ok);
        for row in rows.take(TOP) {
            let keys: Vec<String> = row.cells.iter().map(|cell| text::key(cell)).collect();
            let is_there = |column: &&Column| keys.iter().any(|key| column.rank(key).is_some());
            let count = known.iter().filter(is_there).count();
            if count > best.as_ref().map_or(0, |(most, ..)| *most) {
                best = Some((count, separator, row));
            }
        }
    }
    if let Some((_, separator, header)) = best {
        return Ok((separator, header));
    }
    // If the first row cannot be parsed, for example because it has too many columns, report that error. It is more
    // helpful than "no header row found".
    cells::rows(top, ',').next().transpose()?;
    let first = text.trim_start().lines().next().context("the file is empty")?;
    bail!(WrongTable(format!(
        "no header row found: expected a `student` or `submission` column, but the first row is \
         `{}` (see grade/CLASS.md)",
        excerpt(first)
    )))
}

fn is_total(row: &Row) -> bool {
    ["total", "totals", "合计"].contains(&&*text::key(&row.cells[0]))
}

/// Restores an id that a spreadsheet has reformatted as a number, such as `4101.0` or `4.101E+3`.
pub(crate) fn id(cell: &str) -> String {
    let cell = &*text::normalized(cell);
    let is_respelt = cell.contains(['.', ',']) || cell.to_uppercase().contains("E+");
    let whole = number(cell).filter(|number| is_respelt && number.fract() == 0.0);
    whole.map_or_else(|| cell.to_owned(), |number| number.to_string())
}

/// Returns `true` if a spreadsheet has dropped digits from an id by writing it in scientific notation, such as
/// `2.02601E+07`.
pub(crate) fn is_rounded(cell: &str) -> bool {
    let Some((mantissa, exponent)) = cell.split_once("E+") else { return false };
    let digits = mantissa.bytes().filter(u8::is_ascii_digit).count();
    number(cell).is_some() && exponent.parse().is_ok_and(|exponent: usize| digits <= exponent)
}

/// Parses a number that may use a decimal comma. `1,000` and `1.000` are rejected, because they could mean one or a
/// thousand.
pub(crate) fn number(cell: &str) -> Option<f64> {
    let text = text::normalized(cell).replace(',', ".");
    let is_ambiguous = text.rsplit_once('.').is_some_and(|(_, decimals)| {
        decimals.len() == 3 && decimals.bytes().all(|byte| byte.is_ascii_digit())
    });
    text.trim().parse().ok().filter(|number: &f64| number.is_finite() && !is_ambiguous)
}
