//! Reads the roster, which gives each student's name in the gradebook, their group and their extension.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, Result, bail};

use super::columns::Column;
use super::people::{self, Person};
use super::spreadsheet;
use super::table::{self, Row, Table};
use crate::class::download::entry::Entry;
use crate::class::download::platforms::{self, Platform, canvas};
use crate::class::export::sheet::Students;
use crate::class::lateness::claims::{self, Claims};
use crate::class::options::Tables;
use crate::files::text;
use crate::maps::grouped;

pub(crate) struct Roster {
    pub(crate) table: Table,
    /// The students, one per table row and in the same order. Their names are unique.
    pub(crate) people: Vec<Person>,
    pub(crate) extra_days: BTreeMap<String, u64>,
}

pub(crate) fn read(file: &Path, options: &Tables) -> Result<Table> {
    let known = [&people::columns()[..], &claims::COLUMNS, &[Column::ExtraDays]].concat();
    let text = spreadsheet::read(file, options.encoding)?;
    platforms::table(file, &text, &known, options.assignment.as_deref())
}

impl Roster {
    pub(crate) fn new(table: Table, platform: Platform, entries: &[Entry]) -> Result<Roster> {
        let with_ids = people::has_ids(&table, platform, entries).then_some(platform);
        let people = table.rows.iter().map(|row| Person::of(&table, row, with_ids));
        let mut people: Vec<Person> = people.collect::<Result<_>>()?;
        tell_namesakes_apart(&table, &mut people)?;
        let mut extra_days = BTreeMap::new();
        for (person, row) in people.iter().zip(&table.rows) {
            let days = days(&table, row)?;
            if days > 0 {
                eprintln!("extra days: {} +{days}", person.name);
            }
            extra_days.insert(person.name.clone(), days);
        }
        Ok(Roster { table, people, extra_days })
    }

    pub(crate) fn rows(&self) -> impl Iterator<Item = (&Person, &Row)> {
        self.people.iter().zip(&self.table.rows)
    }

    pub(crate) fn students(&self) -> Students<'_> {
        Students {
            table: &self.table,
            names: self.people.iter().map(|person| &*person.name).collect(),
        }
    }

    /// Returns the names of the course staff, whom platforms list along with the students.
    pub(crate) fn staff(&self) -> impl Iterator<Item = &String> {
        const ROLES: &str =
            "instructor teacher noneditingteacher ta teachingassistant reader grader staff";
        let is_staff = |row: &Row| {
            let role = text::key(self.table.cell(row, Column::Role));
            ROLES.split(' ').any(|known| known == role)
        };
        self.rows().filter(move |(_, row)| is_staff(row)).map(|(person, _)| &person.name)
    }

    /// Returns the account that Canvas adds to the gradebook once staff have used Student View. It has no student number.
    pub(crate) fn test_student(&self) -> Option<&String> {
        let is_dummy = |(person, row): &(&Person, &Row)| {
            ["studenttest", "teststudent"].contains(&&*text::key(&person.given))
                && self.table.value(row, Column::Number).is_none()
        };
        self.rows().find(is_dummy).filter(|_| canvas::is_export(&self.table)).map(|it| &it.0.name)
    }

    /// Returns the group of each student who has one.
    pub(crate) fn groups(&self) -> BTreeMap<String, String> {
        let group = |person: &Person| Some((person.name.clone(), person.group.clone()?));
        self.people.iter().filter_map(group).collect()
    }

    /// Copies each student's deadline information from the roster to their submissions in `entries`. The submissions
    /// must already use the roster's names for the students.
    pub(crate) fn add_claims(&self, options: &Tables, entries: &mut [Entry]) {
        let positions = grouped(entries.iter().map(|entry| entry.student.clone()).zip(0..));
        let claims = Claims::new(&self.table, options);
        for (person, row) in self.rows() {
            claims.apply(row, positions.get(&person.name).map_or(&[], Vec::as_slice), entries);
        }
    }
}

/// Appends an id to names that appear in several rows. Fails if no id distinguishes the rows.
fn tell_namesakes_apart(table: &Table, people: &mut [Person]) -> Result<()> {
    use Column::{CanvasId, Email, Github, Login, Number, Participant, Uid};
    let ids = [CanvasId, Participant, Login, Github, Email, Uid, Number];
    let id = |n: usize| ids.into_iter().find_map(|column| table.value(&table.rows[n], column));
    let by_name =
        grouped(people.iter().map(|it| text::normalized(&it.name).to_lowercase()).zip(0..));
    for namesakes in by_name.values().filter(|rows| rows.len() > 1) {
        let mut by_id = BTreeMap::new();
        for &n in namesakes {
            let twin = match id(n) {
                Some(id) => by_id.insert(id.to_lowercase(), n),
                None => namesakes.iter().copied().find(|other| *other != n),
            };
            if let Some(twin) = twin {
                let (place, name) =
                    (table.place_in(&table.rows[n], Column::Student), &people[n].name);
                bail!(
                    "{place}: `{name}` is in the roster twice, here and in row {}",
                    table.rows[twin].number
                );
            }
            people[n].name = format!("{} ({})", people[n].name, id(n).unwrap_or_default());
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
