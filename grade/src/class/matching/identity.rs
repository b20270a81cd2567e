//! Identifies a student across all of a term's grading runs.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::class::download::adapter::is_number;
use crate::class::download::entry::Entry;
use crate::class::download::platforms::{Platform, canvas};
use crate::class::tables::columns::Column;
use crate::class::tables::people::Person;
use crate::class::tables::roster::Roster;
use crate::class::tables::table::{Row, Table};

/// The kind of id that Canvas gives a student.
pub(crate) const CANVAS: &str = "canvas";

/// The kind of a student's id on the platform that the submissions came from. It may hold for only one assignment.
pub(crate) const ACCOUNT: &str = "account";

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Identity {
    /// The student's name, without any appended id. Empty if unknown, as in a Gradescope download with no roster.
    pub(crate) name: String,
    /// The ids that stay the same all term, in lower case, keyed by kind (such as `canvas` or `email`).
    pub(crate) ids: BTreeMap<String, String>,
}

/// Returns the identity of each student who is on the roster or has a submission in `entries`.
pub(crate) fn of_class(
    platform: Platform,
    roster: Option<&Roster>,
    entries: &[Entry],
) -> BTreeMap<String, Identity> {
    let mut all = BTreeMap::new();
    if let Some(roster) = roster {
        for (person, row) in roster.rows() {
            all.insert(person.name.clone(), Identity::in_row(person, &roster.table, row));
        }
    }
    for Entry { student, account, .. } in entries.iter().filter(|entry| !entry.is_kept) {
        let name = account.as_ref().map_or(student, |account| &account.name).clone();
        let identity =
            all.entry(student.clone()).or_insert(Identity { name, ids: BTreeMap::new() });
        let Some(id) = account.as_ref().map(|account| &account.id).filter(|id| !id.is_empty())
        else {
            continue;
        };
        let kind = match platform {
            Platform::Blackboard => "login",
            Platform::Brightspace => "brightspace",
            Platform::Canvas if is_number(id) => CANVAS,
            Platform::GithubClassroom => "github",
            Platform::PrairieLearn => "uid",
            // These ids change from one assignment to the next, so they cannot identify a student all term.
            Platform::Canvas | Platform::Moodle | Platform::Gradescope | Platform::Plain => {
                continue;
            }
        };
        identity.ids.entry(kind.to_owned()).or_insert_with(|| id.to_lowercase());
    }
    all
}

/// Returns the identity of each student on the roster, including the ids that may hold for only one assignment.
pub(crate) fn of_roster(roster: &Roster, platform: Platform) -> BTreeMap<String, Identity> {
    let identity = |(person, row): (&Person, _)| {
        let mut identity = Identity::in_row(person, &roster.table, row);
        let other = person.handles.first().filter(|_| identity.ids.is_empty());
        // On Gradescope, the id is a submission's. A group's members share it, as they share a repository.
        let account = person.id.as_ref().filter(|_| platform != Platform::Gradescope);
        let has_repository = platform == Platform::GithubClassroom && person.group.is_none();
        let repository = has_repository.then(|| roster.table.cell(row, Column::Repository));
        let repository = repository.filter(|name| !name.is_empty()).map(str::to_lowercase);
        let ids =
            [("other", other.cloned()), (ACCOUNT, account.cloned()), ("repository", repository)];
        identity.ids.extend(ids.into_iter().filter_map(|(kind, id)| Some((kind.to_owned(), id?))));
        (person.name.clone(), identity)
    };
    roster.rows().map(identity).collect()
}

impl Identity {
    fn in_row(person: &Person, table: &Table, row: &Row) -> Identity {
        let mut kinds = vec![
            ("email", Column::Email),
            ("github", Column::Github),
            ("login", Column::Login),
            ("number", Column::Number),
            ("uid", Column::Uid),
        ];
        if table.has(Column::CanvasId) && canvas::is_export(table) {
            kinds.push((CANVAS, Column::CanvasId));
        }
        let id = |(kind, column): (&str, _)| {
            Some((kind.to_owned(), table.id(row, column)?.to_lowercase()))
        };
        Identity { name: person.given.clone(), ids: kinds.into_iter().filter_map(id).collect() }
    }
}
