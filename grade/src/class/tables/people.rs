//! Extracts students' names and ids from table rows.

use std::collections::BTreeSet;

use anyhow::{Result, bail, ensure};

use super::columns::Column;
use super::table::{self, Row, Table};
use crate::class::download::entry::Entry;
use crate::class::download::platforms::{Platform, canvas};
use crate::class::matching::words::spelling;
use crate::files::text::{key, normalized};

/// The columns whose values are unique to a student. If a row has no name, the first of these that has a value serves
/// as the name.
const HANDLES: [Column; 7] = [
    Column::Login,
    Column::Github,
    Column::Email,
    Column::Uid,
    Column::Number,
    Column::CanvasId,
    Column::Participant,
];

/// Returns the columns that can identify a student.
pub(crate) fn columns() -> Vec<Column> {
    use Column::{Alias, FirstName, Group, LastName, Student, SubmissionId};
    [&[Student, FirstName, LastName], &HANDLES[..], &[Alias, SubmissionId, Group]].concat()
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Person {
    /// The file name and row number that this person was read from, for use in messages.
    pub(crate) place: String,
    /// The student's name in the gradebook. It is the same as the `given` field, unless several students share that
    /// name. In that case, an id is appended.
    pub(crate) name: String,
    /// The student's name as written in the row. If the row has no name, one of the student's ids or the alias is used.
    pub(crate) given: String,
    /// The row's `alias` cell, in which staff give the name or id of this student's submission. A platform's account is
    /// looked up by the alias instead of by the student's id and names.
    pub(crate) alias: Option<String>,
    /// The student's id on the platform that the submissions came from, in lower case.
    pub(crate) id: Option<String>,
    pub(crate) group: Option<String>,
    pub(crate) full_names: Vec<String>,
    /// The values that are unique to this student, such as logins, email addresses and student numbers.
    pub(crate) handles: Vec<String>,
    /// The handles that a student may put in a file name, number first. Students do not know a platform's internal ids.
    pub(crate) own_ids: Vec<String>,
    /// Variants of the student's name, for approximate matching against submissions. They include the name with its
    /// parts reordered, and each email address without its domain.
    pub(crate) likenesses: Vec<String>,
}

impl Person {
    /// Parses one row of a table of students. `platform` is the platform that the submissions came from. It must be
    /// `None` if the table does not contain that platform's student ids.
    pub(crate) fn of(table: &Table, row: &Row, platform: Option<Platform>) -> Result<Person> {
        let value = |column| table.value(row, column);
        let mut full_names: Vec<String> =
            table.values(row, Column::Student).map(str::to_owned).collect();
        let mut likenesses: Vec<String> =
            full_names.iter().filter_map(|name| turned(name)).collect();
        match (value(Column::FirstName), value(Column::LastName)) {
            (Some(first), Some(last)) => {
                full_names.push(format!("{first} {last}"));
                likenesses.push(format!("{last} {first}"));
                // Some schools put the username before the name in Brightspace downloads.
                likenesses
                    .extend(value(Column::Login).map(|login| format!("{login} {first} {last}")));
            }
            (first, last) => full_names.extend(first.or(last).map(str::to_owned)),
        }
        let ids = |column| table.values(row, column).map(table::id);
        let handles: Vec<String> = HANDLES.into_iter().flat_map(ids).collect();
        // In a table that staff wrote, `id` is usually the student number.
        let is_internal = |column: &Column| match column {
            Column::CanvasId => canvas::is_export(table) || table.position("canvas_id").is_some(),
            other => *other == Column::Participant,
        };
        let others = HANDLES.into_iter().filter(|one| *one != Column::Number && !is_internal(one));
        let own_ids = ids(Column::Number).chain(others.flat_map(ids)).collect();
        likenesses.extend(handles.iter().filter_map(|one| Some(one.split_once('@')?.0.to_owned())));
        likenesses.extend(table.values(row, Column::Likeness).map(str::to_owned));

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
        // With blind marking, Moodle's downloads use the participant identifier as the student's name.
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
            own_ids,
            likenesses,
        })
    }

    /// Returns the names to use for exact matching against submissions.
    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        self.full_names.iter().chain(&self.handles)
    }

    /// Returns `true` if `name` has the letters of one of this person's names, in any order and with any accents.
    pub(crate) fn is_named(&self, name: &str) -> bool {
        self.full_names.iter().any(|own| letters(&spelling(own)) == letters(&spelling(name)))
    }

    /// Returns `true` if this person and the uploader of `file` both have an id on the platform, and the two differ.
    pub(crate) fn is_not_uploader(&self, file: &Entry) -> bool {
        let other = file.account.as_ref().map(|account| account.id.to_lowercase());
        other.zip(self.id.as_ref()).is_some_and(|(other, id)| !other.is_empty() && other != *id)
    }

    /// Returns `false` if the name of an account with this person's id shows that the ids are equal by chance.
    /// `is_anothers` says that the name fits someone else.
    pub(crate) fn may_have(&self, name: &str, platform: Platform, is_anothers: bool) -> bool {
        let words = |name: &str| -> BTreeSet<String> {
            let name = normalized(name);
            name.split([' ', '-', ',', '_']).map(key).filter(|word| !word.is_empty()).collect()
        };
        let (its, mut own) = (words(name), self.full_names.iter().map(|name| words(name)));
        match platform {
            _ if self.alias.is_some() || self.full_names.is_empty() || self.is_named(name) => true,
            // Each assignment numbers its participants separately, and groups have yet another numbering.
            Platform::Moodle if self.id.as_ref() != Some(&self.given) => {
                own.any(|own| own.is_subset(&its) || its.is_subset(&own))
            }
            // Any other name may be that of the person's group.
            Platform::Canvas => !is_anothers,
            _ => true,
        }
    }
}

/// Returns `true` if `table` contains the student ids that `platform` uses. The submissions came from `platform`.
///
/// A table exported by the platform always contains those ids. In a table written by staff, the `id` column could hold
/// unrelated numbers, and a few could match a submission's id by chance. So for such a table, most ids must match.
pub(crate) fn has_ids(table: &Table, platform: Platform, entries: &[Entry]) -> bool {
    let accounts = entries.iter().filter_map(|entry| entry.account.as_ref());
    let handed_in: BTreeSet<String> = accounts.map(|account| account.id.to_lowercase()).collect();
    let listed: BTreeSet<String> =
        table.rows.iter().filter_map(|row| platform.id(table, row)).collect();
    let common = handed_in.intersection(&listed).count();
    platform.adapter().has_written(table) || 2 * common > handed_in.len().min(listed.len())
}

/// Returns a name's letters in alphabetical order, so that `Lovelace, Ada` equals `Ada Lovelace`.
pub(crate) fn letters(name: &str) -> Vec<char> {
    let mut letters: Vec<char> = key(name).chars().collect();
    letters.sort_unstable();
    letters
}

/// Moves the family name to the other end of a name. Canvas puts it first, and Moodle puts it last.
fn turned(name: &str) -> Option<String> {
    let (first, second) = name.split_once(',').or_else(|| name.rsplit_once(' '))?;
    Some(format!("{second} {first}"))
}
