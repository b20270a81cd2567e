//! The roster: the students' names in the gradebook, and their extensions.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};

use super::Entry;
use super::columns::Column;
use super::names::Platform;
use super::people::{self, Person};
use super::table::{self, Row, Table};
use crate::text;

pub(super) struct Roster {
    pub(super) table: Table,
    /// One for each row of the table. Their names differ.
    pub(super) people: Vec<Person>,
    pub(super) extra_days: BTreeMap<String, u64>,
}

impl Roster {
    pub(super) fn read(file: &Path, entries: &[Entry]) -> Result<Roster> {
        let table = Table::read(file, &[&people::COLUMNS[..], &[Column::ExtraDays]].concat())?;
        let people = table.rows.iter().map(|row| Person::of(&table, row));
        let mut people: Vec<Person> = people.collect::<Result<_>>()?;
        // In a table that Canvas has not made, `id` may be any number. It is Canvas's if the file names have it too.
        let is_in_a_name = |id: &String| {
            let mut accounts = entries.iter().filter_map(|entry| entry.account.as_ref());
            accounts.any(|account| account.platform == Platform::Canvas && account.id == *id)
        };
        let mut ids = people.iter().filter_map(|person| person.ids.get(&Platform::Canvas));
        if !table.is_of_canvas() && !ids.any(is_in_a_name) {
            for person in &mut people {
                person.ids.remove(&Platform::Canvas);
            }
        }
        tell_namesakes_apart(&table, &mut people)?;
        let mut extra_days = BTreeMap::new();
        for (person, row) in people.iter().zip(&table.rows) {
            extra_days.insert(person.name.clone(), days(&table, row)?);
        }
        let extended = extra_days.iter().filter(|(_, days)| **days > 0);
        let extended: Vec<String> =
            extended.map(|(name, days)| format!("{name} +{days}")).collect();
        if !extended.is_empty() {
            eprintln!("extra days: {}", extended.join("; "));
        }
        Ok(Roster { table, people, extra_days })
    }

    /// Gives the entries the names of the roster. Each member of a group gets an entry for its submission.
    pub(super) fn rename(&self, entries: Vec<Entry>) -> Result<Vec<Entry>> {
        let authors = people::authors(&entries, &[]);
        let found = people::find(&self.people, &authors)?;
        if let [first, _, ..] = &authors[..]
            && !self.people.is_empty()
        {
            ensure!(
                found.iter().any(Option::is_some),
                "{}: no row matches a submission, such as `{}`; a column `alias` can have these names or numbers",
                self.table.name,
                first.student
            );
        }
        let mut renamed = Vec::new();
        for entry in entries {
            let is_theirs =
                |n: &usize| found[*n].is_some_and(|author| author.student == entry.student);
            let group: Vec<&Person> =
                (0..found.len()).filter(is_theirs).map(|n| &self.people[n]).collect();
            for (n, person) in (1..).zip(&group) {
                let name = if n == 1 { entry.name.clone() } else { format!("{}~{n}", entry.name) };
                renamed.push(Entry { name, student: person.name.clone(), ..entry.clone() });
            }
            if group.is_empty() {
                renamed.push(entry);
            }
        }
        Ok(renamed)
    }
}

/// Adds an id to the names that several rows have. Rows that no id tells apart are an error.
fn tell_namesakes_apart(table: &Table, people: &mut [Person]) -> Result<()> {
    let ids = [Column::CanvasId, Column::Participant, Column::Login, Column::Email, Column::Number];
    let id = |row| ids.into_iter().find_map(|column| table.value(row, column));
    let mut by_name: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for (n, person) in people.iter().enumerate() {
        by_name.entry(text::normalized(&person.name).to_lowercase()).or_default().push(n);
    }
    for namesakes in by_name.values().filter(|rows| rows.len() > 1) {
        for n in namesakes {
            let row = &table.rows[*n];
            let others =
                namesakes.iter().filter(|other| *other != n).map(|other| &table.rows[*other]);
            let mut twins = others.filter(|other| id(row).is_none() || id(other) == id(row));
            if let Some(twin) = twins.next() {
                let (place, name) = (table.place_in(row, Column::Student), &people[*n].name);
                bail!("{place}: `{name}` is in the roster twice, here and in row {}", twin.number);
            }
            people[*n].name = format!("{} ({})", people[*n].name, id(row).unwrap_or_default());
        }
    }
    Ok(())
}

fn days(table: &Table, row: &Row) -> Result<u64> {
    let Some(cell) = table.value(row, Column::ExtraDays) else { return Ok(0) };
    let lower = cell.to_lowercase();
    let number = ["days", "day", "d", "天"].iter().find_map(|unit| lower.strip_suffix(unit));
    let whole =
        table::number(number.unwrap_or(cell)).and_then(|days| days.to_string().parse().ok());
    let place = || table.place_in(row, Column::ExtraDays);
    whole.with_context(|| format!("{}: `{cell}` is not a whole number of days", place()))
}
