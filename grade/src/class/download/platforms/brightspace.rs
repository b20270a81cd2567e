//! Parses Brightspace downloads. Each upload has a label such as `1815-77001 - Ada Lovelace - Nov 25, 2026 800 PM`. The
//! label is either a folder's whole name, or a prefix that is followed by ` - ` and the file's name.
//!
//! The first number is the user or group id, and the second is the assignment id. Brightspace's gradebook contains
//! neither id, so students are matched by name.

use anyhow::{Result, ensure};

use crate::class::download::adapter::{Adapter, Hints, Upload, is_number};
use crate::class::download::entry::{Account, Attempt};
use crate::class::download::item::Item;
use crate::class::export::sheet::{Assignment, BRIGHTSPACE, END_OF_LINE, Sheet, Students, UNNAMED};
use crate::class::tables::table::{self, Table};

/// The text that follows the title in an assignment's column header.
const POINTS: &str = " Points Grade";

struct Name<'a> {
    id: &'a str,
    assignment: &'a str,
    /// The student or group name, which is the first field after the ids. A school may add more fields between it and
    /// the date.
    owner: &'a str,
    date: &'a str,
}

fn split(name: &str) -> Option<Name<'_>> {
    let mut parts = name.split("- ").map(str::trim);
    let (id, assignment) = parts.next()?.split_once('-')?;
    let owner = parts.next()?;
    let is_date = |part: &&str| {
        let numbers: Vec<&str> =
            part.split(|c: char| !c.is_ascii_digit()).filter(|run| !run.is_empty()).collect();
        numbers.len() >= 3 && numbers.iter().any(|run| run.len() == 4 && run.starts_with("20"))
    };
    let date = parts.find(is_date)?;
    (is_number(id) && is_number(assignment)).then_some(Name { id, assignment, owner, date })
}

pub(super) struct Brightspace;

impl Adapter for Brightspace {
    fn has_mark(&self, name: &str) -> bool {
        split(name).is_some()
    }

    fn uploads(&self, items: Vec<Item>, hints: &Hints) -> Result<Vec<Upload>> {
        let names: Vec<(&Item, Name)> =
            items.iter().filter_map(|item| Some((item, split(&item.name)?))).collect();
        for [(first, one), (second, other)] in names.array_windows() {
            ensure!(
                hints.is_certain || one.assignment == other.assignment,
                "`{}` and `{}` belong to different assignments; grade each separately, or pass \
                 --platform brightspace to grade them together",
                first.show(),
                second.show()
            );
        }
        let upload = |(item, Name { id, owner, date, .. }): (&Item, Name)| Upload {
            item: item.clone(),
            student: format!("{owner}_{id}"),
            account: Some(Account::new(owner, id)),
            attempt: Some(Attempt::At(with_colon(date))),
        };
        Ok(names.into_iter().map(upload).collect())
    }

    fn exports(&self) -> &'static str {
        "from Brightspace, export the grades in English, with first and last names, and pass \
         them as --roster; submission times come from the file names, so pass --time-zone \
         instead of --times"
    }
}

/// Restores the colon in a time of day, which a file name writes as `8_00 PM` or `800 PM`.
fn with_colon(date: &str) -> String {
    let date = date.replace('_', ":");
    let before_suffix = date.trim_end_matches(|c: char| !c.is_ascii_digit());
    let before_clock = before_suffix.trim_end_matches(|c: char| c.is_ascii_digit());
    if !(3..=4).contains(&(before_suffix.len() - before_clock.len())) || date.contains(':') {
        return date;
    }
    let (hour, minutes) = date.split_at(before_suffix.len() - 2);
    format!("{hour}:{minutes}")
}

pub(super) fn is_gradebook(table: &Table) -> bool {
    table.position(END_OF_LINE[0]).is_some()
}

/// Parses a header such as `Lab 3 Points Grade <Numeric MaxPoints:35 Weight:10>`.
pub(super) fn assignment(header: &str) -> Option<Assignment<'_>> {
    let (title, rest) = header.rsplit_once(POINTS)?;
    let points = rest.split_once("MaxPoints:").and_then(|(_, rest)| rest.split([' ', '>']).next());
    Some(Assignment { title, points: points.and_then(table::number) })
}

/// Returns the title in a header such as `Lab 3 Scheme Symbol`. Such a header marks a column of grades that are not
/// expressed in points.
pub(super) fn symbol_title(header: &str) -> Option<&str> {
    let lower = header.to_ascii_lowercase();
    let forms = [" scheme symbol", " weighted grade", " text grade"];
    let end = forms.iter().find_map(|form| lower.rfind(form))?;
    let is_total = lower[..end].ends_with(" final grade") || lower[..end].ends_with(" subtotal");
    (!is_total).then(|| &header[..end])
}

/// Returns the sheet for importing scores into Brightspace. It identifies students by `OrgDefinedId` or `Username`,
/// because Brightspace cannot match them by name.
pub(super) fn sheet(roster: &Students, named: Option<&str>) -> Result<Sheet> {
    let mut keys = vec!["OrgDefinedId", "Username"];
    keys.retain(|header| roster.table.position(header).is_some());
    let title = format!("{}{POINTS}", named.unwrap_or(UNNAMED));
    let mut sheet = Sheet::copying(BRIGHTSPACE, roster, &keys, &title);
    sheet.choose_column(roster.table, named, assignment)?;
    Ok(sheet)
}
