//! Extracts per-student deadline information ("claims") from table rows.
//!
//! This information is never silently dropped. If a cell cannot be parsed, the error is stored in the entry's `doubt`
//! field for staff to resolve.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, bail};

use super::deadlines::{Claim, Mark};
use crate::class::download::entry::Entry;
use crate::class::download::platforms::{gradescope, moodle};
use crate::class::options::Tables;
use crate::class::tables::columns::{Column, suggests_deadline};
use crate::class::tables::table::{self, Row, Table};
use crate::files::text::{excerpt, key};

/// The columns that contain deadline information.
pub(crate) const COLUMNS: [Column; 3] = [Column::Due, Column::Lateness, Column::Late];

/// The largest lateness that a cell may specify, in seconds. A larger value is treated as a mistake.
const MOST_LATENESS: u64 = 1 << 30;

/// Reads the deadline information in each row of a table.
pub(crate) struct Claims<'a> {
    table: &'a Table,
    options: &'a Tables,
    /// Maps each row number to the latest deadline in that row. The table's deadlines are parsed together, to infer
    /// their date format. If that fails, this map is empty and each row is parsed separately.
    dues: BTreeMap<usize, Claim>,
    /// The indices of unrecognized columns that may be about deadlines.
    unknown: Vec<usize>,
}

impl<'a> Claims<'a> {
    pub(crate) fn new(table: &'a Table, options: &'a Tables) -> Claims<'a> {
        let (numbers, texts): (Vec<usize>, Vec<_>) = table
            .rows
            .iter()
            .flat_map(|row| dates(table, row).into_iter().map(|date| (row.number, date)))
            .unzip();
        let mut dues: BTreeMap<usize, Claim> = BTreeMap::new();
        let instants = options.instants(&texts).unwrap_or_default();
        for (number, due) in numbers.into_iter().zip(instants) {
            dues.entry(number).or_default().add(Claim { due: Some(due), ..Claim::default() });
        }
        let mut unknown = table.ignored();
        unknown
            .retain(|n| !table.is_about_scores(*n) && suggests_deadline(&table.header.cells[*n]));
        Claims { table, options, dues, unknown }
    }

    /// Adds a row's deadline information to the entries at `positions`. The row's deadline applies to all of these
    /// entries. Its lateness applies only to the entry that was submitted last.
    pub(crate) fn apply(&self, row: &Row, positions: &[usize], entries: &mut [Entry]) {
        let read = self.read(row);
        let last = positions.iter().filter_map(|n| entries[*n].time).max();
        for n in positions {
            let entry = &mut entries[*n];
            match &read {
                Ok(claim) if entry.time == last => entry.claim.add(*claim),
                Ok(claim) => entry.claim.add(Claim { mark: None, ..*claim }),
                Err(error) => {
                    entry.claim.add(Claim::marked(Mark::Unclear));
                    entry.doubt = Some(format!("{error:#}"));
                }
            }
        }
    }

    pub(crate) fn read(&self, row: &Row) -> Result<Claim> {
        let table = self.table;
        gradescope::check_assignment_is_known(table)?;
        for n in &self.unknown {
            let (header, cell) = (&table.header.cells[*n], &row.cells[*n]);
            if !says_nothing(cell) {
                bail!(
                    "{}: unknown column `{header}` contains `{}`, which may affect the deadline; \
                     rename the column to `due`, `late` or `lateness`, move the days to the \
                     roster's `extra_days` column, or remove it",
                    table.place(row),
                    excerpt(cell)
                );
            }
        }

        let mut claim = self.dues.get(&row.number).copied().unwrap_or_default();
        if claim.due.is_none() {
            claim.due = self.options.instants(&dates(table, row))?.into_iter().max();
        }
        let mut marks = vec![moodle::lateness(table.cell(row, Column::Status))];
        for column in [Column::Lateness, Column::Late, Column::Credit] {
            for cell in table.values(row, column) {
                let place = table.place_in(row, column);
                marks.push(Some(mark(column, cell).with_context(|| {
                    format!(
                        "{place}: invalid value `{}`: expected {}",
                        excerpt(cell),
                        expected(column)
                    )
                })?));
            }
        }
        // Gradescope reports a lateness of 0 even for a student who submitted nothing. An empty submission time
        // identifies such a student, so ignore the 0 in that case.
        if table.position("Submission Time").is_some_and(|n| row.cells[n].is_empty()) {
            marks.retain(|mark| *mark != Some(Mark::Lateness(0)));
        }
        marks.into_iter().flatten().for_each(|mark| claim.add(Claim::marked(mark)));
        Ok(claim)
    }
}

/// Returns the deadlines in a row, as pairs of location (for error messages) and text.
pub(crate) fn dates(table: &Table, row: &Row) -> Vec<(String, String)> {
    let granted = moodle::extension(table.cell(row, Column::Status));
    let granted = granted.map(|date| (format!("{}, column `Status`", table.place(row)), date));
    let own = table.values(row, Column::Due).map(|date| (table.place_in(row, Column::Due), date));
    own.chain(granted).map(|(place, date)| (place, date.to_owned())).collect()
}

pub(crate) fn says_nothing(cell: &str) -> bool {
    let key = key(cell);
    key.bytes().all(|byte| byte == b'0') || ["no", "n", "false", "none", "na"].contains(&&*key)
}

fn mark(column: Column, cell: &str) -> Option<Mark> {
    match column {
        Column::Lateness => seconds(cell).map(Mark::Lateness),
        Column::Credit => {
            let percent = table::number(cell.trim_end_matches(['%', ' ']))?;
            Some(if percent < 100.0 { Mark::LATE } else { Mark::NotLate })
        }
        _ if says_nothing(cell) || key(cell) == "ontime" => Some(Mark::NotLate),
        _ => ["yes", "y", "true", "1", "x", "late"].contains(&&*key(cell)).then_some(Mark::LATE),
    }
}

fn expected(column: Column) -> &'static str {
    match column {
        Column::Lateness => "hours, minutes and seconds, such as 39:01:00; use the original export",
        Column::Credit => "a percentage",
        _ => "`yes` or `no`",
    }
}

/// Parses a duration such as `39:01:00` or `0` into seconds.
fn seconds(cell: &str) -> Option<u64> {
    let parts: Vec<u32> = cell.split(':').map(|part| part.parse().ok()).collect::<Option<_>>()?;
    let seconds = match parts[..] {
        [0] | [0, 0] => 0,
        [hours, minutes @ ..60, seconds @ ..60] => {
            u64::from(hours) * 3600 + u64::from(minutes * 60 + seconds)
        }
        _ => return None,
    };
    (seconds <= MOST_LATENESS).then_some(seconds)
}
