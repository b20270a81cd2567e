//! Matches the people in the rows of a table with those who have handed something in.

use std::collections::BTreeMap;

use anyhow::{Result, bail, ensure};

use super::Entry;
use super::columns::Column;
use super::names::{Account, Platform, is_number};
use super::table::{self, Row, Table};
use crate::text;

/// The columns that can tell who is meant, beginning with the one that is best as a name.
pub(super) const COLUMNS: [Column; 10] = [
    Column::Student,
    Column::FirstName,
    Column::LastName,
    Column::Login,
    Column::Email,
    Column::Number,
    Column::CanvasId,
    Column::Participant,
    Column::Alias,
    Column::SubmissionId,
];

/// What one row says about a student.
#[derive(Debug, Clone, Default)]
pub(super) struct Person {
    /// The file and the row, for messages.
    pub(super) place: String,
    pub(super) name: String,
    /// The staff's word on which submission is this student's. Nothing else is then tried.
    pub(super) alias: Option<String>,
    pub(super) ids: BTreeMap<Platform, String>,
    /// Logins, addresses and other spellings of the name.
    pub(super) other_names: Vec<String>,
}

/// Someone who has handed something in.
pub(super) struct Author {
    pub(super) student: String,
    account: Option<Account>,
    other_names: Vec<String>,
}

/// Evidence that a row is about an author. Each is tried for all rows before the next.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Evidence {
    Id,
    SameName,
    /// The same letters and digits.
    SimilarName,
}

impl Person {
    pub(super) fn of(table: &Table, row: &Row) -> Result<Person> {
        let value = |column| table.value(row, column);
        let parts = [Column::FirstName, Column::LastName].into_iter().filter_map(value);
        let full_name = Some(parts.collect::<Vec<_>>().join(" ")).filter(|name| !name.is_empty());
        let mut names: Vec<String> =
            table.values(row, Column::Student).map(str::to_owned).collect();
        names.extend(full_name);
        let turned: Vec<String> = names.iter().filter_map(|name| turned(name)).collect();
        for column in
            [Column::Login, Column::Email, Column::Number, Column::CanvasId, Column::Participant]
        {
            names.extend(table.values(row, column).map(id));
        }
        let alias = value(Column::Alias).map(id);
        let submission = value(Column::SubmissionId).map(id);
        let Some(name) = names.first().or(alias.as_ref()).or(submission.as_ref()).cloned() else {
            bail!("{}: there is no name", table.place_in(row, Column::Student));
        };
        ensure!(
            !name.contains('\n'),
            "{}: the name has a line break; is a quote not closed?",
            table.place_in(row, Column::Student)
        );
        let logins =
            table.values(row, Column::Email).filter_map(|email| Some(email.split_once('@')?.0));
        names.extend(logins.map(str::to_owned).chain(turned));

        // Moodle puts a word in the user's language before the number.
        let participant =
            value(Column::Participant).and_then(|text| Some(text.rsplit_once(' ')?.1.to_owned()));
        let ids = [
            (Platform::Canvas, value(Column::CanvasId).map(id)),
            (Platform::Moodle, participant),
            (Platform::Gradescope, submission),
        ];
        let ids = ids
            .into_iter()
            .filter_map(|(platform, id)| Some((platform, id.filter(|id| is_number(id))?)));
        Ok(Person { place: table.place(row), name, alias, ids: ids.collect(), other_names: names })
    }

    fn is(&self, author: &Author, evidence: Evidence) -> bool {
        let account = author.account.as_ref();
        let id = account.and_then(|account| Some((self.ids.get(&account.platform)?, &account.id)));
        let mut names = [&author.student]
            .into_iter()
            .chain(&author.other_names)
            .chain(account.map(|account| &account.name));
        let given = self.alias.as_ref().unwrap_or(&self.name);
        let is_similar =
            |a: &String, b: &String| !text::key(a).is_empty() && text::key(a) == text::key(b);
        let number = account.map(|account| &account.id).into_iter();
        match (evidence, id.filter(|_| self.alias.is_none())) {
            (Evidence::Id, Some((mine, theirs))) => mine == theirs,
            // With another id, it is a namesake.
            (Evidence::Id, None) | (_, Some(_)) => false,
            (Evidence::SameName, None) => names.chain(number).any(|name| name == given),
            (Evidence::SimilarName, None) if self.alias.is_some() => {
                self.name == author.student
                    || names.chain(number).any(|name| is_similar(name, given))
            }
            (Evidence::SimilarName, None) => {
                names.any(|name| self.other_names.iter().any(|mine| is_similar(name, mine)))
            }
        }
    }
}

/// Returns a name with its family name moved to the other end. Canvas begins with it, and Moodle ends with it.
fn turned(name: &str) -> Option<String> {
    let (first, second) = name.split_once(',').or_else(|| name.rsplit_once(' '))?;
    Some(format!("{second} {first}"))
}

/// Restores an id that a spreadsheet has taken for a number, such as `4101.0` or `4.101E+3`.
fn id(cell: &str) -> String {
    let is_respelt = cell.contains(['.', ',']) || cell.to_uppercase().contains("E+");
    let whole = table::number(cell).filter(|number| is_respelt && number.fract() == 0.0);
    whole.map_or_else(|| cell.to_owned(), |number| number.to_string())
}

/// Returns the students who have entries, with the names that the `roster` has for them.
pub(super) fn authors(entries: &[Entry], roster: &[Person]) -> Vec<Author> {
    let mut authors: BTreeMap<&str, Author> = BTreeMap::new();
    for Entry { name, student, account, .. } in entries {
        let author = authors.entry(student).or_insert_with(|| {
            let enrolled = roster.iter().find(|person| person.name == *student);
            let other_names = enrolled.map(|person| person.other_names.clone()).unwrap_or_default();
            Author { student: student.clone(), account: account.clone(), other_names }
        });
        author.other_names.push(name.clone());
    }
    authors.into_values().collect()
}

/// Returns the author that each person is, if any. Only a group on Gradescope can share one.
pub(super) fn find<'a>(
    people: &[Person],
    authors: &'a [Author],
) -> Result<Vec<Option<&'a Author>>> {
    let mut found = vec![None; people.len()];
    let mut taken: BTreeMap<&str, &Person> = BTreeMap::new();
    for evidence in [Evidence::Id, Evidence::SameName, Evidence::SimilarName] {
        let taken_before: Vec<&str> = taken.keys().copied().collect();
        for (person, found) in people.iter().zip(&mut found).filter(|(_, found)| found.is_none()) {
            // A mere likeness does not dispute a better match.
            let is_guess = evidence == Evidence::SimilarName && person.alias.is_none();
            let is_free = |author: &&Author| !is_guess || !taken_before.contains(&&*author.student);
            let matching: Vec<&Author> = authors
                .iter()
                .filter(is_free)
                .filter(|author| person.is(author, evidence))
                .collect();
            let given = person.alias.as_ref().unwrap_or(&person.name);
            let author = match matching[..] {
                [] => continue,
                [author] => author,
                [first, second, ..] => bail!(
                    "{}: `{given}` matches several students, `{}` and `{}`; a column `alias` can tell which",
                    person.place,
                    first.student,
                    second.student
                ),
            };
            let is_group =
                evidence == Evidence::Id && person.ids.contains_key(&Platform::Gradescope);
            if let Some(other) = taken.insert(&author.student, person) {
                ensure!(
                    is_group,
                    "{} and {} are both about `{}`",
                    other.place,
                    person.place,
                    author.student
                );
            }
            *found = Some(author);
        }
    }
    Ok(found)
}
