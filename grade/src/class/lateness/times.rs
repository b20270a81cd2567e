//! Determines when each submission was made, from the `--times` table or else from its file name.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Sink};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context as _, Result, bail, ensure};
use flate2::CrcWriter;

use super::claims::{self, Claims};
use super::deadlines::{Claim, Mark};
use crate::class::download::entry::{Account, Attempt, Entry};
use crate::class::download::item::{children, file_name};
use crate::class::download::platforms::{self, Platform, gradescope, prairielearn};
use crate::class::download::recipient::Recipient;
use crate::class::gradebook::{self, Gradebook};
use crate::class::matching::folders::without_number;
use crate::class::options::Tables;
use crate::class::tables::columns::Column;
use crate::class::tables::people::{self, Person};
use crate::class::tables::spreadsheet;
use crate::class::tables::table::{Row, Table, WrongTable};
use crate::class::tables::unused::{Fact, Kind, Unused};
use crate::files::archive::stream::without_ending;
use crate::files::{has_extension, text};
use crate::policy::time::{Time, Written};

/// Fills in missing submission times from the timestamps in the file names.
///
/// Without `--time-zone`, the timestamps are needed only for sorting a student's attempts. A time is then filled in
/// only if the student has several attempts and the timestamp cannot be sorted as text.
pub(crate) fn from_names(options: &Tables, entries: &mut [Entry]) -> Result<()> {
    let mut open = Vec::new();
    let mut texts = Vec::new();
    for entry in entries {
        let Some(text) = entry.missing_time() else { continue };
        if options.time_zone.is_some() || (entry.is_labelled() && Written::sortable(text).is_none())
        {
            texts.push((entry.path.display().to_string(), text.to_owned()));
            open.push(entry);
        }
    }
    let times = options.instants(&texts).context(
        "cannot read the submission time from a file name, and --times does not provide it",
    )?;
    for (entry, time) in open.into_iter().zip(times) {
        entry.time = Some(time);
    }
    Ok(())
}

/// Takes away each time that the `earlier` run had for another upload, as when a student has resubmitted and the table
/// of times is the old one. Returns [`Gradebook::timed`].
pub(crate) fn tie_to_uploads(
    entries: &mut [Entry],
    earlier: &Gradebook,
) -> BTreeMap<String, (Time, String)> {
    let rows: BTreeMap<_, _> = earlier.rows.iter().map(|row| (&row.submission, row)).collect();
    let tie = |entry: &mut Entry| {
        let now = (entry.time?, upload(entry)?);
        // If the table names the student, the replacement may have another name.
        let typed = |row: &gradebook::Row| earlier.timed.get(&row.submission).map(|it| it.0);
        let is_own =
            |row: &&gradebook::Row| row.student == entry.student && typed(row) == entry.time;
        let row = rows.get(&entry.name).copied().or_else(|| earlier.rows.iter().find(is_own));
        // Before version 8, a gradebook identifies only Canvas's uploads.
        let of_canvas = || match earlier.recipients.get(&entry.name)? {
            Recipient::Canvas { file, .. } => Some((row?.time?, file.clone())),
            Recipient::Moodle { .. } => None,
        };
        // Staff were asked to repack an upload that is unreadable or has several versions.
        let marks = row.and_then(|row| row.marks.as_ref());
        let is_repacked = !matches!(entry.attempt, Some(Attempt::File(_)))
            && marks.is_some_and(|it| it.needs_staff || it.passed_over > 0);
        let before = row.and_then(|row| earlier.timed.get(&row.submission)).cloned();
        let before = before.or_else(of_canvas);
        let stale = before.filter(|it| it.0 == now.0 && it.1 != now.1 && !is_repacked);
        entry.time = entry.time.filter(|_| stale.is_none());
        Some((entry.name.clone(), stale.unwrap_or(now)))
    };
    entries.iter_mut().filter_map(tie).collect()
}

/// Identifies an upload by Canvas's id, or else by its archives and Rust files. A git clone's commits are checked instead.
fn upload(Entry { attempt, path, .. }: &Entry) -> Option<String> {
    match attempt {
        Some(Attempt::File(id)) => Some(id.clone()),
        _ if path.join(".git").is_dir() => None,
        _ => add_work(path, CrcWriter::new(io::sink())).map(|it| format!("{:08x}", it.crc().sum())),
    }
}

fn add_work(path: &Path, mut sum: CrcWriter<Sink>) -> Option<CrcWriter<Sink>> {
    if path.is_dir() {
        return children(path).ok()?.iter().try_fold(sum, |sum, child| add_work(child, sum));
    }
    let name = file_name(path);
    if has_extension(&name, "rs") || without_ending(&name).is_some() {
        io::copy(&mut File::open(path).ok()?, &mut sum).ok()?;
    }
    Some(sum)
}

/// Records the evidence that the submissions' times must agree with, apart from the tables.
pub(crate) fn add_evidence(platform: Platform, entries: &mut [Entry]) -> Result<()> {
    for entry in entries.iter_mut().filter(|entry| entry.time.is_some()) {
        // Canvas would have marked the file if it were late for this student, who may have an extension.
        if platform == Platform::Canvas && entry.account.is_some() {
            entry.claim.add(Claim::marked(Mark::NotLate));
        }
        entry.claim.committed = last_commit(&entry.path)?.filter(|time| Some(*time) > entry.time);
    }
    Ok(())
}

/// Returns when a source file was last committed, if `folder` is a git clone.
fn last_commit(folder: &Path) -> Result<Option<Time>> {
    if !folder.join(".git").is_dir() {
        return Ok(None);
    }
    // The student may have written the repository's configuration. `rev-list` runs no program that is named there,
    // provided that it may not fetch missing objects.
    let mut git = Command::new("git");
    git.args(["--git-dir=.git", "rev-list", "-1", "--timestamp", "HEAD", "--", "*src/*.rs"]);
    let output =
        git.current_dir(folder).env("GIT_ALLOW_PROTOCOL", "").output().with_context(|| {
            format!(
                "cannot run git to check the time of the clone {}: install git",
                folder.display()
            )
        })?;
    // A repository without a readable commit is no evidence, like a submission without a repository.
    let printed = String::from_utf8_lossy(&output.stdout);
    let seconds = printed.split(' ').next().and_then(|word| word.parse::<u32>().ok());
    Ok(seconds.map(|seconds| Time(UNIX_EPOCH + Duration::from_secs(seconds.into()))))
}

pub(crate) fn read(file: &Path, options: &Tables) -> Result<Table> {
    let own = [Column::Submission, Column::Time, Column::Date, Column::Credit];
    let known = [&people::columns()[..], &claims::COLUMNS, &own].concat();
    let (text, assignment) = match prairielearn::times(file)? {
        Some(text) => (text.replace('\r', ""), None),
        None => (spreadsheet::read(file, options.encoding)?, options.assignment.as_deref()),
    };
    let table = platforms::table(file, &text, &known, assignment)?;
    gradescope::check_assignment_is_known(&table)?;
    ensure!(
        table.has(Column::Time) || table.has(Column::Date),
        WrongTable(format!(
            "{}: missing `time` column; found {}",
            table.place(&table.header),
            table.headers(&(0..table.header.cells.len()).collect::<Vec<_>>())
        ))
    );
    Ok(table)
}

/// Returns the rows that have a submission time, each paired with the parsed time.
fn times<'a>(table: &'a Table, options: &Tables) -> Result<Vec<(&'a Row, Time)>> {
    let column = if table.has(Column::Time) { Column::Time } else { Column::Date };
    let (mut rows, mut texts) = (Vec::new(), Vec::new());
    for row in &table.rows {
        // Moodle may list a time for a student who opened the assignment but submitted nothing.
        let is_missing = table.cell(row, Column::Status).starts_with("No submission");
        if let Some(text) = text_of(table, row).filter(|_| !is_missing) {
            rows.push(row);
            texts.push((table.place_in(row, column), text));
        }
    }
    Ok(rows.into_iter().zip(options.instants(&texts)?).collect())
}

/// Returns a row's timestamp, joining the date and time if they are in separate columns.
fn text_of(table: &Table, row: &Row) -> Option<String> {
    let is_time_of_day = |time: &str| time.split_once(':').is_some_and(|(hour, _)| hour.len() <= 2);
    match (table.value(row, Column::Date), table.value(row, Column::Time)) {
        (Some(date), Some(time)) if is_time_of_day(time) => Some(format!("{date} {time}")),
        (date, time) => time.or(date).map(str::to_owned),
    }
}

/// Finds the entries that each table row refers to.
pub(crate) struct Finder<'a> {
    pub(crate) table: &'a Table,
    entries: Vec<Entry>,
    roster: &'a [Person],
    /// Some file is no student's. It may wait in `matches.csv`, so a student's row need not have a submission yet.
    has_unmatched: bool,
    platform: Platform,
    /// The platform that the submissions came from, or `None` if the table does not use that platform's student ids.
    with_ids: Option<Platform>,
    is_of_prairielearn: bool,
    positions: BTreeMap<Key, Vec<usize>>,
}

/// A key for looking up entries.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Name(String),
    Likeness(String),
    /// One of the names and handles of an entry's student, exactly or reduced by [`text::key`].
    Student(String),
    Similar(String),
    /// The name or the id in the download, which may be a group's.
    Author(String),
    Account(String),
    /// An entry's full path, or the last one or two components of it.
    Path(PathBuf),
    /// The folder name, for a submission that is a folder and not an archive.
    Folder(OsString),
    /// The id of a submission on Gradescope or PrairieLearn.
    Id(String),
}

impl<'a> Finder<'a> {
    pub(crate) fn new(
        table: &'a Table,
        platform: Platform,
        entries: &[Entry],
        roster: &'a [Person],
    ) -> Finder<'a> {
        let enrolled: BTreeMap<_, _> = roster.iter().map(|one| (&one.name, one)).collect();
        let mut positions: BTreeMap<Key, Vec<usize>> = BTreeMap::new();
        for (n, Entry { name, base, student, path, account, attempt, .. }) in
            entries.iter().enumerate()
        {
            let author = account.as_ref().map_or(student, |one| &one.name);
            let mut keys = vec![
                Key::Name(name.clone()),
                Key::Likeness(text::key(name)),
                // A table need not follow a submission to another student's folder.
                Key::Name(base.clone()),
                Key::Likeness(text::key(base)),
                Key::Author(text::key(author)),
                Key::Path(path.clone()),
                Key::Path(end_of(path, 1)),
                Key::Path(end_of(path, 2)),
            ];
            keys.extend(
                path.file_name().filter(|_| path.is_dir()).map(|name| Key::Folder(name.into())),
            );
            let person = enrolled.get(student).into_iter();
            let own = [student, name, base, author];
            for name in person.clone().flat_map(|one| one.names()).chain(own) {
                keys.extend([Key::Student(text::normalized(name)), Key::Similar(text::key(name))]);
            }
            keys.extend(
                person.flat_map(|one| &one.likenesses).map(|it| Key::Similar(text::key(it))),
            );
            keys.extend(account.as_ref().map(|one| Key::Account(one.id.to_lowercase())));
            match (platform, account, attempt) {
                (Platform::Gradescope, Some(Account { id, .. }), _)
                | (.., Some(Attempt::Answer { id, .. })) => keys.push(Key::Id(id.clone())),
                _ => {}
            }
            for key in keys {
                positions.entry(key).or_default().push(n);
            }
        }
        Finder {
            table,
            entries: entries.to_vec(),
            roster,
            has_unmatched: entries.iter().any(|entry| !enrolled.contains_key(&entry.student)),
            platform,
            with_ids: people::has_ids(table, platform, entries).then_some(platform),
            is_of_prairielearn: platform == Platform::PrairieLearn
                && table.has(Column::SubmissionId),
            positions,
        }
    }

    /// Sets the submission times of `entries`, which must be those that the finder was created for.
    ///
    /// A row may match no submission, or several. If the row's student is on the roster, the row is recorded in `unused`,
    /// and the student's score is withheld. If the student is not on the roster, this function returns an error,
    /// unless some files were not passed.
    pub(crate) fn set_times(
        &self,
        options: &Tables,
        entries: &mut [Entry],
        unused: &mut Unused,
    ) -> Result<()> {
        let table = self.table;
        let mut given: BTreeMap<usize, (&Row, Time)> = BTreeMap::new();
        let times = times(table, options)?;
        let mut first_doubt = None;
        for &(row, time) in &times {
            let found = match self.entries(row) {
                Ok(found) => found,
                Err(why) => {
                    let Some(person) = self.enrolled(row) else {
                        // The row may name the file of a kept submission, of which only the author is known.
                        ensure!(self.entries.iter().any(|entry| entry.is_kept), why);
                        eprintln!("warning: {why}");
                        continue;
                    };
                    let fact = Fact::new(Kind::Unmatched, "the table of times", &why.to_string());
                    unused.add(&person.name, [fact]);
                    first_doubt.get_or_insert(why);
                    continue;
                }
            };
            for n in found {
                // Each member of a group may have a row, so an entry can get a time more than once. The times must agree.
                let (first, its_time) = *given.entry(n).or_insert((row, time));
                ensure!(
                    its_time == time,
                    "{}: `{}` already has a time, in row {}",
                    table.place_in(row, Column::Time),
                    entries[n].name,
                    first.number
                );
                entries[n].time = Some(time);
            }
        }
        match first_doubt {
            _ if times.is_empty() || !given.is_empty() => Ok(()),
            _ if self.entries.iter().any(|entry| entry.is_kept) => Ok(()),
            Some(_) if self.has_unmatched => Ok(()),
            Some(why) => Err(why),
            None => bail!(WrongTable(format!("{}: no row matches a submission", table.name))),
        }
    }

    /// Copies the table's individual deadlines and late statuses to the matching entries.
    pub(crate) fn add_claims(&self, options: &Tables, entries: &mut [Entry]) {
        let claims = Claims::new(self.table, options);
        // Ignore rows that match no entry. `set_times` has already checked the rows that have a submission time. A row
        // without a time may belong to a student who submitted nothing.
        for row in &self.table.rows {
            claims.apply(row, &self.own_entries(row), entries);
        }
    }

    /// Pairs each row with its student. A group's row is returned once per member.
    pub(crate) fn students(&self) -> Vec<(&str, &Row)> {
        let mut students = Vec::new();
        for row in &self.table.rows {
            let found = self.own_entries(row);
            if found.is_empty() {
                students.extend(self.enrolled(row).map(|person| (&*person.name, row)));
            }
            students.extend(found.into_iter().map(|n| (&*self.entries[n].student, row)));
        }
        students
    }

    /// Returns the indices of the entries that a row refers to.
    fn entries(&self, row: &Row) -> Result<Vec<usize>> {
        let table = self.table;
        let by_id =
            table.id(row, Column::SubmissionId).map_or(&[][..], |id| self.those(&Key::Id(id)));
        // A PrairieLearn row need not match an entry. The table also lists answers to other questions, and some of the
        // listed attempts may be missing from the download.
        if !by_id.is_empty() || self.is_of_prairielearn {
            return Ok(by_id.to_vec());
        }
        let (person, found) = if let Some(cell) = table.value(row, Column::Submission) {
            let (place, name) = (table.place_in(row, Column::Submission), cell.to_owned());
            let person = Person { place, alias: Some(name.clone()), name, ..Person::default() };
            (person, self.named(cell))
        } else {
            (Person::of(table, row, self.with_ids)?, Vec::new())
        };
        let (found, is_by_id) =
            if found.is_empty() { self.of_person(&person) } else { (found, false) };
        let paths: BTreeSet<&PathBuf> = found.iter().map(|n| &self.entries[*n].path).collect();
        // Some platforms keep only a student's last attempt, and report one time for all of its files. A row may then
        // match several paths without being ambiguous.
        let is_last = |n: &usize| matches!(self.entries[*n].attempt, None | Some(Attempt::File(_)));
        let is_one_attempt = is_by_id && found.iter().all(is_last);
        // The members of a group have entries with the same path.
        let copies = |path: &PathBuf| self.those(&Key::Path(path.clone()));
        let Person { place, name, .. } = person;
        match paths.len() {
            0 => bail!(WrongTable(format!(
                "{place}: `{name}` matches no submission; to see the submission names, run with \
                 --list and without --times"
            ))),
            2.. if !is_one_attempt => bail!(
                "{place}: `{name}` matches several submissions; to see their names, run with \
                 --list and without --times"
            ),
            _ => Ok(paths.into_iter().flat_map(copies).copied().collect()),
        }
    }

    /// Returns the indices of a person's entries, by the best evidence, and `true` if that is an id or a group.
    fn of_person(&self, person: &Person) -> (Vec<usize>, bool) {
        let look_up = |kind: fn(String) -> Key, form: fn(&str) -> String, names: &[&String]| {
            let names = names.iter().map(|name| form(name)).filter(|name| !name.is_empty());
            names.flat_map(|name| self.those(&kind(name))).copied().collect::<Vec<_>>()
        };
        let (names, likenesses) = match &person.alias {
            Some(alias) => (vec![alias], vec![alias]),
            None => (person.names().collect(), person.names().chain(&person.likenesses).collect()),
        };
        let group = look_up(Key::Author, text::key, &Vec::from_iter(&person.group));
        let mut exact = look_up(Key::Student, text::normalized, &names);
        let mut similar = look_up(Key::Similar, text::key, &likenesses);
        let id = person.alias.as_ref().or(person.id.as_ref());
        let mut by_id = look_up(Key::Account, str::to_lowercase, id.as_slice());
        if person.alias.is_some() {
            exact.append(&mut by_id);
            if similar.is_empty() {
                similar = look_up(Key::Student, text::normalized, &[&person.name]);
            }
        } else {
            let fits = |it: &Account| person.may_have(&it.name, self.platform, !similar.is_empty());
            by_id.retain(|n| similar.contains(n) || self.entries[*n].account.iter().any(fits));
            // An entry with another id is a namesake's.
            exact.retain(|n| !person.is_not_uploader(&self.entries[*n]));
            similar.retain(|n| !person.is_not_uploader(&self.entries[*n]));
        }
        let all = [(group, true), (by_id, true), (exact, false), (similar, false)];
        all.into_iter().find(|(found, _)| !found.is_empty()).unwrap_or_default()
    }

    /// Returns the student on the roster that a row refers to, if there is exactly one.
    fn enrolled(&self, row: &Row) -> Option<&Person> {
        let cell = self.table.value(row, Column::Submission).filter(|_| self.has_unmatched);
        let by_cell = || Some(Person { given: cell?.to_owned(), ..Person::default() });
        let named = Person::of(self.table, row, self.with_ids).ok().or_else(by_cell)?;
        let mut found = self.roster.iter().filter(|person| match (&person.id, &named.id) {
            (Some(own), Some(id)) => own == id,
            _ => person.names().any(|name| *name == named.given),
        });
        found.next().filter(|_| found.next().is_none())
    }

    /// Like [`Finder::entries`], but if the row names one member of a group, omits the other members' entries. Returns
    /// an empty list instead of an error.
    fn own_entries(&self, row: &Row) -> Vec<usize> {
        let mut found = self.entries(row).unwrap_or_default();
        if let Ok(person) = Person::of(self.table, row, None) {
            let is_own = |n: &usize| person.names().any(|name| *name == self.entries[*n].student);
            if found.iter().any(is_own) {
                found.retain(is_own);
            }
        }
        found
    }

    /// Returns the indices of the entries that a table cell refers to. The cell may hold an entry's name, the end of
    /// its path, or the path of a file in its folder.
    fn named(&self, cell: &str) -> Vec<usize> {
        let path = Path::new(cell);
        let folder = path.parent().and_then(Path::file_name).unwrap_or_default();
        let keys = [
            Key::Name(cell.to_owned()),
            Key::Path(end_of(path, 2)),
            Key::Folder(folder.into()),
            // Without `--out`, `--list` may number a group's folders differently.
            Key::Name(without_number(cell).to_owned()),
            Key::Likeness(text::key(cell)),
        ];
        keys.iter()
            .map(|key| self.those(key))
            .find(|found| !found.is_empty())
            .unwrap_or_default()
            .to_vec()
    }

    fn those(&self, key: &Key) -> &[usize] {
        self.positions.get(key).map_or(&[], Vec::as_slice)
    }
}

/// Returns the last `count` components of a path.
fn end_of(path: &Path, count: usize) -> PathBuf {
    path.iter().skip(path.iter().count().saturating_sub(count)).collect()
}
