//! What the rows of a table say about students.

use std::collections::BTreeSet;

use anyhow::{Result, bail, ensure};

use super::columns::Column;
use super::entry::Entry;
use super::platforms::Platform;
use super::table::{self, Row, Table};

/// The columns that can tell who is meant.
pub(super) const COLUMNS: [Column; 13] = [
    Column::Student,
    Column::FirstName,
    Column::LastName,
    Column::Login,
    Column::Github,
    Column::Email,
    Column::Uid,
    Column::Number,
    Column::CanvasId,
    Column::Participant,
    Column::Alias,
    Column::SubmissionId,
    Column::Group,
];

/// The columns whose values no two students share, beginning with the one that is best as a name.
const HANDLES: [Column; 7] = [
    Column::Login,
    Column::Github,
    Column::Email,
    Column::Uid,
    Column::Number,
    Column::CanvasId,
    Column::Participant,
];

#[derive(Debug, Clone, Default)]
pub(super) struct Person {
    /// The file and the row, for messages.
    pub(super) place: String,
    /// The name in the gradebook: `given`, with an id if there are namesakes.
    pub(super) name: String,
    pub(super) given: String,
    /// The staff's word on which submission is this student's. Nothing else is then tried.
    pub(super) alias: Option<String>,
    /// The id on the platform of the submissions, in lower case.
    pub(super) id: Option<String>,
    pub(super) group: Option<String>,
    pub(super) full_names: Vec<String>,
    /// Logins, addresses and numbers.
    pub(super) handles: Vec<String>,
    /// Other spellings of the name, and addresses without their domain.
    pub(super) likenesses: Vec<String>,
}

impl Person {
    /// Reads a row. `platform` is that of the submissions, if the table has its ids.
    pub(super) fn of(table: &Table, row: &Row, platform: Option<Platform>) -> Result<Person> {
        let value = |column| table.value(row, column);
        let mut full_names: Vec<String> =
            table.values(row, Column::Student).map(str::to_owned).collect();
        let mut likenesses: Vec<String> =
            full_names.iter().filter_map(|name| turned(name)).collect();
        match (value(Column::FirstName), value(Column::LastName)) {
            (Some(first), Some(last)) => {
                full_names.push(format!("{first} {last}"));
                likenesses.push(format!("{last} {first}"));
                // Some schools put the username before the name in downloads of Brightspace.
                likenesses
                    .extend(value(Column::Login).map(|login| format!("{login} {first} {last}")));
            }
            (first, last) => full_names.extend(first.or(last).map(str::to_owned)),
        }
        let handles = HANDLES.into_iter().flat_map(|column| table.values(row, column));
        let handles: Vec<String> = handles.map(table::id).collect();
        likenesses.extend(handles.iter().filter_map(|one| Some(one.split_once('@')?.0.to_owned())));

        let alias = table.id(row, Column::Alias);
        let name = full_names.first().or(handles.first()).or(alias.as_ref()).cloned();
        let Some(name) = name.or_else(|| table.id(row, Column::SubmissionId)) else {
            bail!("{}: missing student name", table.place_in(row, Column::Student));
        };
        ensure!(
            !name.contains('\n'),
            "{}: the name contains a line break; check for a missing closing quote",
            table.place_in(row, Column::Student)
        );
        // With blind marking, this is the name in a download of Moodle.
        full_names.extend(value(Column::Participant).map(str::to_owned));
        Ok(Person {
            place: table.place(row),
            given: name.clone(),
            name,
            alias,
            id: platform.and_then(|platform| platform.id(table, row)),
            group: value(Column::Group).map(str::to_owned),
            full_names,
            handles,
            likenesses,
        })
    }

    /// Returns the names that a submission may have exactly.
    pub(super) fn names(&self) -> impl Iterator<Item = &String> {
        self.full_names.iter().chain(&self.handles)
    }
}

/// Returns `true` if a table has the ids of the submissions' platform. In one that staff have made, `id` may be any
/// number, and a few of those can equal ids by chance.
pub(super) fn has_ids(table: &Table, platform: Platform, entries: &[Entry]) -> bool {
    let accounts = entries.iter().filter_map(|entry| entry.account.as_ref());
    let handed_in: BTreeSet<String> = accounts.map(|account| account.id.to_lowercase()).collect();
    let listed: BTreeSet<String> =
        table.rows.iter().filter_map(|row| platform.id(table, row)).collect();
    let common = handed_in.intersection(&listed).count();
    platform.adapter().has_written(table) || 2 * common > handed_in.len().min(listed.len())
}

/// Returns a name with its family name moved to the other end. Canvas begins with it, and Moodle ends with it.
fn turned(name: &str) -> Option<String> {
    let (first, second) = name.split_once(',').or_else(|| name.rsplit_once(' '))?;
    Some(format!("{second} {first}"))
}
