//! Reads and extends `matches.csv`, in which staff decide whose a file is.
//!
//! Once staff have edited the table, the grader only appends to it. It writes no cell that a spreadsheet would turn into
//! a number or a date: a file ends in its extension or `/`, and a student's number follows their name.

use std::collections::BTreeSet;
use std::iter::{repeat, zip};
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use csv::WriterBuilder;
use encoding_rs::Encoding;

use super::finding::Owner;
use super::owners::Owners;
use crate::class::download::entry::Entry;
use crate::class::download::item::stem;
use crate::class::gradebook::Gradebook;
use crate::class::reserved::MATCHES;
use crate::class::tables::cells::{self, Row};
use crate::class::tables::people::Person;
use crate::class::tables::spreadsheet::{self, harmless};
use crate::class::tables::table::{self, SEPARATORS};
use crate::files::ledger::Ledger;
use crate::files::replace_text;
use crate::files::text::{self, excerpt, key, normalized};
use crate::maps::grouped;

const COLUMNS: [&str; 3] = ["file", "suggestion", "decision"];

/// The header of a new table. A table need not have `reason`.
const HEADER: [&str; 4] = ["file", "suggestion", "reason", "decision"];

/// The decision that the grader enters for a match by an earlier release. It means `yes`.
pub(crate) const KEPT: &str = "kept";

/// The decision that keeps a file waiting, whatever its name.
pub(crate) const WAIT: &str = "wait";

/// A file's students, who are none for `nobody`. `None` if the file is to wait.
pub(crate) type Decision<'o> = Option<Vec<&'o Person>>;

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
    lines: Vec<Line>,
    /// The files that a decision may be meant for.
    doubted: BTreeSet<String>,
}

#[derive(Debug)]
struct Line {
    number: usize,
    /// [`cell_of`] the file that the row is about.
    about: String,
    /// The cells under `COLUMNS`.
    cells: [String; 3],
}

impl Decisions {
    /// Reads the table in an output folder, or returns an empty one.
    pub(crate) fn read(
        folder: Option<&Path>,
        encoding: Option<&'static Encoding>,
    ) -> Result<Decisions> {
        let Some(folder) = folder.filter(|folder| has_table(folder)) else {
            return Decisions::parse(MATCHES.to_owned(), HEADER.join(",") + "\n", true);
        };
        let name = folder.join(MATCHES).display().to_string();
        let is_ours = !Ledger::new(folder).is_theirs(MATCHES)?;
        let text = spreadsheet::read(&folder.join(MATCHES), encoding);
        let text = text.or_else(|error| as_recorded(folder).ok_or(error))?;
        Decisions::parse(name.clone(), text, is_ours).context(name)
    }

    fn parse(name: String, text: String, is_ours: bool) -> Result<Decisions> {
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
        let (header, mut lines) = (keys(&top), Vec::new());
        for row in cells::rows(&text, separator) {
            let row @ Row { number, .. } = &row?;
            // A script may write the decision into the third cell. The grader's reasons begin with "the".
            let is_short = header.iter().take(4).eq(HEADER)
                && row.cells.get(2).is_some_and(|third| !third.starts_with("the "))
                && row.cells.get(3).is_none_or(String::is_empty);
            let keys = header.iter().filter(|key| !(is_short && *key == "reason"));
            let cell = |column| zip(keys.clone(), &row.cells).find(|(key, _)| *key == column);
            let cells = COLUMNS.map(|name| cell(name).map_or(String::new(), |it| as_cell(it.1)));
            let [file, _, decision] = &cells;
            // Sorting may have moved the header down, but what else is above it is a title.
            if is_header(row) || *number < top.number && decision.is_empty() {
                continue;
            }
            let is_within = row.cells.iter().skip(header.len()).all(String::is_empty);
            ensure!(is_within, "row {number}: a cell is beyond the last column of the header");
            let has_file = !file.is_empty() || decision.is_empty();
            ensure!(has_file, "row {number}: `{}` is beside no file", excerpt(decision));
            lines.push(Line { number: *number, about: file.clone(), cells });
        }
        let is_generated = is_ours && lines.iter().all(|line| line.cells[2].is_empty());
        Ok(Decisions { name, text, is_generated, separator, header, lines, doubted: [].into() })
    }

    /// Finds the file that each row is about. A table that holds only suggestions starts again, as they may be outdated.
    ///
    /// A decision that fits no single file may be meant for one with a similar name, so all of those wait.
    /// `is_earlier` recognizes the files of earlier runs, which need not be passed again.
    pub(crate) fn bind(
        mut self,
        files: &[Entry],
        is_earlier: impl Fn(&str) -> bool,
    ) -> Result<Decisions> {
        if self.is_generated {
            return Decisions::read(None, None);
        }
        let names = |it: &Entry| [&it.author, &it.name, &it.file].map(|name| gist(name));
        let all = grouped(files.iter().flat_map(|it| zip(names(it), repeat(cell_of(it)))));
        for Line { about, cells: [file, _, decision], .. } in &mut self.lines {
            let similar = BTreeSet::from_iter(all.get(&gist(file)).cloned().unwrap_or_default());
            let name = as_cell(&base(file));
            let is_same = |cell: &&String| base(cell) == name || stem(base(cell).as_ref()) == name;
            if let [only] = similar.iter().filter(is_same).collect::<Vec<_>>()[..] {
                about.clone_from(only);
            } else if !similar.contains(file) && !decision.is_empty() {
                if !similar.is_empty() || !is_earlier(file) {
                    eprintln!(
                        "warning: {MATCHES} has a decision for `{file}`, which is no submission"
                    );
                }
                self.doubted.extend(similar);
            }
        }
        Ok(self)
    }

    pub(crate) fn rows(&self) -> BTreeSet<[String; 3]> {
        self.lines.iter().map(|line| line.cells.clone()).collect()
    }

    /// Returns `true` if the last decision about a file is `nobody`, the only one that needs no roster.
    pub(crate) fn disowns(&self, file: &Entry) -> bool {
        let own = self.lines.iter().filter(|line| gist(&line.about) == gist(&file.author));
        own.filter_map(|line| answer(&line.cells)).next_back().is_some_and(|it| is_nobody(&it))
    }

    /// Returns the decision about a file, if there is one. An empty cell counts as `default`.
    pub(super) fn about<'o>(
        &self,
        file: &str,
        default: &str,
        owners: &'o Owners,
    ) -> Result<Option<Decision<'o>>> {
        let mut first = None;
        for Line { number, cells, .. } in self.lines.iter().filter(|line| line.about == file) {
            let ([_, suggestion, cell], place) = (cells, format!("{}: row {number}", self.name));
            let cell = if cell.is_empty() && !suggestion.is_empty() { default } else { cell };
            if !cell.is_empty() {
                let decision = decision(cell, suggestion, owners).context(place.clone())?;
                let is_same = *first.get_or_insert(decision.clone()) == decision;
                ensure!(is_same, "{place}: an earlier row has another decision for `{file}`");
            }
        }
        Ok(first.or(self.doubted.contains(file).then_some(None)))
    }

    /// Returns the [`answer`]s about a file, sorted.
    pub(crate) fn answers(&self, file: &str) -> Vec<String> {
        let own = self.lines.iter().filter(|line| line.about == file);
        let mut all: Vec<_> = own.filter_map(|line| answer(&line.cells)).collect();
        all.sort();
        all
    }

    /// Returns `true` if a file has a row without a decision.
    pub(crate) fn has_open_row(&self, file: &str) -> bool {
        self.lines.iter().any(|line| line.about == file && line.cells[2].is_empty())
    }

    /// Ignores every decision about a file, so that it gets a new row.
    pub(crate) fn reopen(&mut self, file: &str) {
        let is_decided = |line: &&mut Line| line.about == file && !line.cells[2].is_empty();
        self.lines.iter_mut().filter(is_decided).for_each(|line| line.about.clear());
    }

    /// Ignores one row for each outdated answer about a file. If staff have deleted all rows but one, that one counts.
    pub(crate) fn retire(&mut self, file: &str, outdated: &[String]) {
        for old in outdated {
            let mut own: Vec<_> = self.lines.iter_mut().filter(|line| line.about == file).collect();
            let at = own.iter().position(|line| answer(&line.cells).as_ref() == Some(old));
            if let Some(at) = at.filter(|_| own.len() > 1) {
                own[at].about.clear();
            }
        }
    }

    /// Returns `true` if a file keeps its match only because an earlier release made it.
    pub(crate) fn is_kept(&self, file: &str) -> bool {
        self.lines.iter().any(|line| line.cells[2] == KEPT && line.about == file)
    }

    /// Appends a row for a file that has none.
    pub(super) fn add(
        &mut self,
        file: &str,
        owner: Option<&Owner>,
        reason: &str,
        word: &str,
    ) -> Result<()> {
        if self.lines.iter().any(|line| line.about == file) {
            return Ok(());
        }
        let cells = [file, owner.map_or("", |owner| &owner.label), word].map(as_cell);
        let row = [&cells[0], &cells[1], &as_cell(reason), &cells[2]];
        let cell = |key| zip(HEADER, row).find(|it| it.0 == key).map_or("", |it| it.1);
        let mut writer = WriterBuilder::new().delimiter(self.separator as u8).from_writer(vec![]);
        writer.write_record(self.header.iter().map(cell))?;
        self.text = format!("{}\n{}", self.text.trim_end_matches('\n'), spreadsheet::text(writer)?);
        self.lines.push(Line { number: self.text.lines().count(), about: file.to_owned(), cells });
        Ok(())
    }

    /// Writes the table to an output folder, unless it is there already. A table in another encoding becomes UTF-8.
    pub(crate) fn save(&self, folder: &Path) -> Result<()> {
        let (file, text) = (folder.join(MATCHES), self.text.replace('\n', "\r\n"));
        if self.is_generated {
            Ledger::new(folder).write(MATCHES, spreadsheet::with_mark(&text))
        } else if spreadsheet::read(&file, None).is_ok_and(|saved| saved == self.text) {
            Ok(())
        } else {
            replace_text(&file, &spreadsheet::with_mark(&text))
        }
    }
}

/// Reads a table that release 2027.5 or earlier has accepted in a legacy encoding, without recording which. Returns
/// `None` unless the text has exactly the rows that the gradebook has recorded.
fn as_recorded(folder: &Path) -> Option<String> {
    let recorded = Gradebook::read(folder).ok()?.guesses.rows;
    let bytes = text::bytes(&folder.join(MATCHES)).ok()?;
    let decode = |encoding| spreadsheet::decode(&bytes, Some(encoding));
    spreadsheet::legacy_encodings().filter_map(decode).find(|text| {
        Decisions::parse(String::new(), text.clone(), false).is_ok_and(|it| it.rows() == recorded)
    })
}

/// Returns a row's suggestion and decision, however a spreadsheet has saved them, or `None` if it has no decision.
pub(crate) fn answer([_, suggestion, decision]: &[String; 3]) -> Option<String> {
    (!decision.is_empty()).then(|| format!("{} {}", key(suggestion), key(&table::id(decision))))
}

const NOBODY: [&str; 3] = ["nobody", "none", "无"];

/// Returns `true` if an [`answer`] says that the file is nobody's.
pub(crate) fn is_nobody(answer: &str) -> bool {
    answer.rsplit_once(' ').is_some_and(|(_, decision)| NOBODY.contains(&decision))
}

pub(crate) fn has_table(folder: &Path) -> bool {
    folder.join(MATCHES).metadata().is_ok_and(|file| file.len() > 0)
}

/// Returns the name under which the table lists a submission: that of its file, or else its folder or account.
pub(crate) fn cell_of(Entry { author, path, file, .. }: &Entry) -> String {
    let is_own_name = path.is_file() && stem(file.as_ref()) == *author;
    as_cell(&if is_own_name { file.clone() } else { format!("{author}/") })
}

/// Returns a text as the table has it. Applying this again changes nothing.
fn as_cell(text: &str) -> String {
    harmless(normalized(text).replace(char::is_control, "?").trim())
}

/// Returns the last component of a path, in lower case.
fn base(path: &str) -> String {
    path.rsplit(['/', '\\']).find(|name| !name.is_empty()).unwrap_or(path).to_lowercase()
}

/// Returns what similar names of a file have in common.
pub(crate) fn gist(path: &str) -> String {
    key(&stem(base(path).as_ref()))
}

fn decision<'o>(cell: &str, suggestion: &str, owners: &'o Owners) -> Result<Decision<'o>> {
    ensure!(!cell.contains('?'), "`{}` is a question; decide, or write `wait`", excerpt(cell));
    let decision = match &*key(&table::id(cell)) {
        "yes" | "y" | "ok" | "true" | "是" | KEPT => Some(students(suggestion, owners)?),
        word if NOBODY.contains(&word) => Some(Vec::new()),
        "no" | "n" | "false" | "否" | WAIT => None,
        // People and spreadsheets also write `1`, `0` or `x` for yes and no.
        word if word.len() == 1 => Some(students(cell, owners)?),
        _ => return students(cell, owners).map(Some),
    };
    let advice = "write `yes`, with the name under `suggestion`";
    ensure!(students(cell, owners).is_err(), "`{cell}` may be an answer or a name; {advice}");
    Ok(decision)
}

/// Returns the student, or the group's members, whom a cell names.
fn students<'o>(cell: &str, owners: &'o Owners) -> Result<Vec<&'o Person>> {
    ensure!(!cell.is_empty(), "there is no suggestion to confirm; write the student's number");
    ensure!(
        !table::is_rounded(&cell.to_uppercase()),
        "`{cell}` was rounded by a spreadsheet program; write the student's name before the number"
    );
    let found = owners.of_decision(&table::id(cell)).unwrap_or_default();
    let (cell, advice) = (excerpt(cell), "write their number or name, `yes` or `nobody`");
    ensure!(!found.people.is_empty(), "`{cell}` is not exactly one student or group; {advice}");
    Ok(found.people)
}
