//! The table of times: when each submission was handed in.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};

use super::columns::Column;
use super::people::{self, Author, Person};
use super::table::{Row, Table};
use super::time::{Order, Time, Written};
use super::{Entry, Tables};
use crate::outputs::csv::harmless;
use crate::text;

/// Sets the times of the entries. Every time in the file must belong to one of them.
pub(super) fn assign(
    file: &Path,
    options: &Tables,
    entries: &mut [Entry],
    roster: &[Person],
) -> Result<()> {
    let own = [Column::Submission, Column::Time, Column::Date];
    let table = Table::read(file, &[&people::COLUMNS[..], &own].concat())?;
    ensure!(
        table.has(Column::Time) || table.has(Column::Date),
        "{}: there is no column `time` among `{}`",
        table.place(&table.header),
        table.header.cells.join("`, `")
    );
    let authors = people::authors(entries, roster);
    let mut given: BTreeMap<usize, (&Row, Time)> = BTreeMap::new();
    for (row, time) in times(&table, options)? {
        let meant = submissions(&table, row, entries, &authors)?;
        // Each member of a group has a row.
        let may_repeat = meant.len() > 1 || table.value(row, Column::SubmissionId).is_some();
        for n in meant {
            if let Some((earlier, its_time)) = given.insert(n, (row, time)) {
                ensure!(
                    may_repeat && its_time == time,
                    "{}: `{}` already has a time, in row {}",
                    table.place_in(row, Column::Time),
                    entries[n].name,
                    earlier.number
                );
            }
            entries[n].time = Some(time);
        }
    }
    Ok(())
}

/// Returns the rows that have a time.
fn times<'a>(table: &'a Table, options: &Tables) -> Result<Vec<(&'a Row, Time)>> {
    let column = if table.has(Column::Time) { Column::Time } else { Column::Date };
    let status = table.position("Status");
    let mut written = Vec::new();
    for row in &table.rows {
        // Moodle can have a time for a student who has only opened the assignment.
        let is_missing = status.is_some_and(|n| row.cells[n].starts_with("No submission"));
        if let Some(text) = text_of(table, row).filter(|_| !is_missing) {
            let parsed = Written::parse(&text).with_context(|| table.place_in(row, column))?;
            written.push((row, text, parsed));
        }
    }
    let mut shown = written.iter().filter_map(|(.., parsed)| parsed.shown_order());
    let common: Option<Order> = shown.next().filter(|first| shown.all(|order| order == *first));
    let (order, zone) = (options.date_order.or(common), options.time_zone.as_ref());

    let mut times = Vec::new();
    for (row, text, parsed) in written {
        let place = format!("{}: `{text}`", table.place_in(row, column));
        ensure!(
            order.is_some() || !parsed.lacks_order(),
            "{place} can be two dates; pass --date-order day-first or month-first"
        );
        ensure!(
            zone.is_some() || !parsed.lacks_zone(),
            "{place} has no zone; pass one, such as --time-zone America/New_York"
        );
        times.push((row, parsed.time(order, zone).context(place)?));
    }
    Ok(times)
}

/// Returns the time of a row, which may have its date in another column.
fn text_of(table: &Table, row: &Row) -> Option<String> {
    let is_time_of_day = |time: &str| time.split_once(':').is_some_and(|(hour, _)| hour.len() <= 2);
    match (table.value(row, Column::Date), table.value(row, Column::Time)) {
        (Some(date), Some(time)) if is_time_of_day(time) => Some(format!("{date} {time}")),
        (date, time) => time.or(date).map(str::to_owned),
    }
}

/// Returns the positions of the entries that a row is about.
fn submissions(
    table: &Table,
    row: &Row,
    entries: &[Entry],
    authors: &[Author],
) -> Result<Vec<usize>> {
    let those = |is_meant: &dyn Fn(&Entry) -> bool| -> Vec<usize> {
        (0..entries.len()).filter(|n| is_meant(&entries[*n])).collect()
    };
    let (person, mut found) = if let Some(cell) = table.value(row, Column::Submission) {
        let ways: [&dyn Fn(&Entry) -> bool; 3] = [
            &|entry| entry.name == cell || harmless(&entry.name) == cell,
            &|entry| is_path_of(entry, Path::new(cell)),
            &|entry| text::key(&entry.name) == text::key(cell),
        ];
        let found = ways.into_iter().map(those).find(|found| !found.is_empty());
        let (place, name) = (table.place_in(row, Column::Submission), cell.to_owned());
        (
            Person { place, alias: Some(name.clone()), name, ..Person::default() },
            found.unwrap_or_default(),
        )
    } else {
        let person = Person::of(table, row)?;
        let has_id = |entry: &Entry| {
            entry
                .account
                .as_ref()
                .is_some_and(|account| person.ids.get(&account.platform) == Some(&account.id))
        };
        // A platform has one time for all files that a student has uploaded.
        let by_id = those(&has_id);
        if !by_id.is_empty() {
            return Ok(by_id);
        }
        (person, Vec::new())
    };
    if found.is_empty()
        && let [Some(author)] = people::find(std::slice::from_ref(&person), authors)?[..]
    {
        found = those(&|entry| entry.student == author.student);
    }
    let Person { place, name, .. } = person;
    match found[..] {
        [] => bail!(
            "{place}: `{name}` matches no submission; --list without --times shows their names"
        ),
        [n] => Ok(those(&|entry| entry.path == entries[n].path)),
        _ => bail!(
            "{place}: `{name}` now has several submissions; --list without --times shows their names"
        ),
    }
}

/// Returns `true` if `path` ends like the path of an entry, or of a file in its folder.
fn is_path_of(entry: &Entry, path: &Path) -> bool {
    let count = path.iter().count();
    let end: PathBuf = path.iter().skip(count.saturating_sub(2)).collect();
    let folder = path.parent().and_then(Path::file_name);
    entry.path.ends_with(end) || (folder == entry.path.file_name() && entry.path.is_dir())
}
