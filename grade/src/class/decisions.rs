//! Reads and extends `matches.csv`, in which staff decide whose a file is.
//!
//! Once staff have edited the table, the grader only appends to it. It writes no cell that a spreadsheet would turn into
//! a number or a date: a file ends in its extension or `/`, and a student's number follows their name.

use std::collections::BTreeMap;
use std::iter::zip;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use csv::WriterBuilder;

use super::cells::{self, Row};
use super::entry::Entry;
use super::item::{file_name, stem};
use super::keys::Keys;
use super::owners::{Owner, Owners, Role, names};
use super::people::Person;
use super::platforms::Platform;
use super::reserved::MATCHES;
use super::spreadsheet::{self, harmless};
use super::table::{self, SEPARATORS};
use crate::files::archive::stream::without_ending;
use crate::files::ledger::Ledger;
use crate::files::replace_text;
use crate::files::text::{self, excerpt, key, normalized};

const COLUMNS: [&str; 3] = ["file", "suggestion", "decision"];

/// The decision that the grader enters for a match by an earlier release. It means `yes`.
pub(super) const KEPT: &str = "kept";

/// The decision that keeps a file waiting, whatever its name.
pub(super) const WAIT: &str = "wait";

/// The names of a file's students, which are none for `nobody`. `None` if the file is to wait.
pub(crate) type Decision = Option<Vec<String>>;

#[derive(Debug)]
pub(crate) struct Decisions {
    /// The table's path, for use in messages.
    name: String,
    text: String,
    /// The text has nothing that staff wrote.
    is_generated: bool,
    separator: char,
    /// The header's cells, normalized with [`key`].
    header: Vec<String>,
    rows: Vec<Line>,
}

#[derive(Debug)]
struct Line {
    number: usize,
    /// [`cell_of`] the author of the file.
    author: String,
    suggestion: String,
    decision: String,
}

/// Returns the decisions in the table of a finished grading run, given the roster that the run stored.
pub(crate) fn in_folder(folder: &Path, roster: &[Person]) -> Result<BTreeMap<String, Decision>> {
    Decisions::read(Some(folder))?.resolve(&Keys::new(&Owners::new(roster, Platform::Plain)))
}

impl Decisions {
    /// Reads the table in an output folder. A table that holds only suggestions is discarded, as they may be outdated.
    pub(super) fn read(folder: Option<&Path>) -> Result<Decisions> {
        if let Some(folder) = folder.filter(|folder| has_table(folder)) {
            let (file, name) = (folder.join(MATCHES), folder.join(MATCHES).display().to_string());
            let table = Decisions::parse(name.clone(), text::read(&file)?).context(name)?;
            let has_decisions = table.rows.iter().any(|row| !row.decision.is_empty());
            if has_decisions || Ledger::new(folder).is_theirs(MATCHES)? {
                return Ok(table);
            }
        }
        let blank = Decisions::parse(MATCHES.to_owned(), COLUMNS.join(",") + "\n")?;
        Ok(Decisions { is_generated: true, ..blank })
    }

    fn parse(name: String, text: String) -> Result<Decisions> {
        let keys = |row: &Row| row.cells.iter().map(|cell| key(cell)).collect::<Vec<_>>();
        let is_header = |row: &Row| {
            COLUMNS.iter().all(|one| keys(row).iter().filter(|key| key == one).count() == 1)
        };
        let find = |separator| {
            Some((separator, cells::rows(&text, separator).map_while(Result::ok).find(is_header)?))
        };
        let (separator, top) = SEPARATORS.into_iter().find_map(find).context(
            "no header row found: expected one column each of `file`, `suggestion` and `decision`",
        )?;
        let (header, mut rows) = (keys(&top), Vec::new());
        for row in cells::rows(&text, separator) {
            let row = row?;
            let cell = |column| header.iter().zip(&row.cells).find(|(key, _)| *key == column);
            let [file, suggestion, decision] =
                COLUMNS.map(|column| cell(column).map_or("", |(_, cell)| cell).to_owned());
            // Sorting may have moved the header down, but what else is above it is a title.
            if is_header(&row) || row.number < top.number && decision.is_empty() {
                continue;
            }
            ensure!(
                row.cells.iter().skip(header.len()).all(String::is_empty),
                "row {}: a cell is beyond the last column of the header",
                row.number
            );
            let author = cell_of(file.strip_suffix('/').or(without_ending(&file)).unwrap_or(&file));
            rows.push(Line { number: row.number, author, suggestion, decision });
        }
        Ok(Decisions { name, text, is_generated: false, separator, header, rows })
    }

    pub(super) fn has_rows(&self) -> bool {
        !self.rows.is_empty()
    }

    /// Returns the decisions, keyed by [`cell_of`] the author's name.
    pub(super) fn resolve(&self, keys: &Keys) -> Result<BTreeMap<String, Decision>> {
        let mut all = BTreeMap::new();
        for Line { number, author, suggestion, decision: cell } in &self.rows {
            let place = format!("{}: row {number}", self.name);
            let decision = match &*key(cell) {
                _ if cell.is_empty() => continue,
                _ if author.is_empty() => bail!("{place}: `{}` is beside no file", excerpt(cell)),
                "yes" | "y" | "ok" | "true" | "是" | KEPT => Some(students(suggestion, keys)),
                "nobody" | "none" | "无" => Some(Ok(Vec::new())),
                "no" | "n" | "false" | "否" | WAIT => None,
                _ => Some(students(cell, keys)),
            };
            let decision = decision.transpose().context(place.clone())?;
            let is_same = *all.entry(author.clone()).or_insert(decision.clone()) == decision;
            ensure!(is_same, "{place}: an earlier row has another decision for `{author}`");
        }
        Ok(all)
    }

    /// Returns `true` if a file keeps its match only because an earlier release made it.
    pub(super) fn is_kept(&self, author: &str) -> bool {
        self.rows.iter().any(|row| row.decision == KEPT && row.author == cell_of(author))
    }

    /// Appends a row for the author of `file`, unless the table already has one that says as much.
    pub(super) fn add(&mut self, file: &Entry, owner: Option<&Owner>, word: &str) -> Result<()> {
        let (author, label) = (cell_of(&file.author), owner.map_or("", |owner| &owner.label));
        let is_enough = |row: &Line| key(&row.suggestion) == key(label) || !row.decision.is_empty();
        if self.rows.iter().any(|row| row.author == author && (label.is_empty() || is_enough(row)))
        {
            return Ok(());
        }
        let is_own_name = file.path.is_file() && stem(&file.path) == file.author;
        let name = if is_own_name { cell_of(&file_name(&file.path)) } else { format!("{author}/") };
        let (suggestion, decision) = (harmless(label), word.to_owned());
        let cells: BTreeMap<_, _> = zip(COLUMNS, [&name, &suggestion, &decision]).collect();
        let mut writer = WriterBuilder::new().delimiter(self.separator as u8).from_writer(vec![]);
        writer
            .write_record(self.header.iter().map(|key| cells.get(&**key).map_or("", |one| one)))?;
        self.text = format!("{}\n{}", self.text.trim_end_matches('\n'), spreadsheet::text(writer)?);
        self.rows.push(Line { number: self.text.lines().count(), author, suggestion, decision });
        Ok(())
    }

    /// Writes the table to an output folder, unless it is there already.
    pub(crate) fn save(&self, folder: &Path) -> Result<()> {
        let (file, text) = (folder.join(MATCHES), self.text.replace('\n', "\r\n"));
        if self.is_generated {
            Ledger::new(folder).write(MATCHES, spreadsheet::with_mark(&text))
        } else if has_table(folder) && text::read(&file)? == self.text {
            Ok(())
        } else {
            replace_text(&file, &spreadsheet::with_mark(&text))
        }
    }
}

pub(crate) fn has_table(folder: &Path) -> bool {
    folder.join(MATCHES).metadata().is_ok_and(|file| file.len() > 0)
}

/// Returns an author's name as the table has it. Applying this again changes nothing.
pub(crate) fn cell_of(author: &str) -> String {
    harmless(normalized(author).replace(char::is_control, "?").trim())
}

/// Returns the student, or the group's members, whom a cell names.
fn students(cell: &str, keys: &Keys) -> Result<Vec<String>> {
    ensure!(!cell.is_empty(), "there is no suggestion to confirm; write the student's number");
    ensure!(
        !table::is_rounded(&cell.to_uppercase()),
        "`{cell}` was rounded by a spreadsheet program; write the student's name before the number"
    );
    // An alias stands for a file, and may be another student's name.
    let people = keys.read(&table::id(cell), &|role, _| role != Role::Alias).people;
    ensure!(
        !people.is_empty(),
        "`{}` is not exactly one student or group on the roster; write their number or name, \
         `yes` or `nobody`",
        excerpt(cell)
    );
    Ok(names(&people))
}
