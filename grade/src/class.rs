//! A class: who handed in what and when, and what each student gets for it.
//!
//! ```text
//!   paths ──names──▶ entries ──grader──▶ gradebook ──┬──────────▶ grades.csv, summary
//!                       ▲                            └──late────▶ students.csv ──sheet──▶ canvas.csv, moodle.csv
//!   roster, times ──table──people
//! ```

mod columns;
pub mod gradebook;
pub mod late;
pub(crate) mod metadata;
mod names;
mod people;
pub(crate) mod progress;
mod roster;
pub mod sheet;
mod summary;
mod table;
#[cfg(test)]
mod tests;
mod time;
mod times;

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Result, ensure};

use self::names::Account;
use self::roster::Roster;
use self::sheet::Sheet;
use self::time::{Order, Time, Zone};
use crate::labs::Labs;
use crate::outputs::csv::{harmless, text};
use crate::workspace::resolved;

/// One submission of one student.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    /// The name of the submission, and of its folder of results.
    pub(crate) name: String,
    pub(crate) student: String,
    account: Option<Account>,
    pub(crate) path: PathBuf,
    pub(crate) time: Option<Time>,
    /// Number of earlier submissions of the student.
    pub(crate) earlier: usize,
}

#[derive(Debug)]
pub(crate) struct Class {
    /// By student, then by time, then by name.
    pub(crate) entries: Vec<Entry>,
    /// The students on the roster, each with the days by which the deadline is extended.
    pub(crate) roster: BTreeMap<String, u64>,
    pub(crate) sheet: Option<Sheet>,
}

/// The tables that describe a class.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct Tables {
    /// A table with the column `student`, and optionally `alias` and `extra_days`; or an export of Canvas, Moodle or
    /// Gradescope.
    #[arg(long)]
    roster: Option<PathBuf>,
    /// A table with the columns `submission` and `time`: when each was handed in; or an export of Moodle or Gradescope.
    #[arg(long)]
    times: Option<PathBuf>,
    /// The zone of times that have none, such as `America/New_York`, UTC or -05:00.
    #[arg(long, requires = "times", allow_hyphen_values = true)]
    time_zone: Option<Zone>,
    /// How to read a date such as 01/02/2026 [default: as the other dates show].
    #[arg(long, requires = "times")]
    date_order: Option<Order>,
    /// The title of the assignment, for canvas.csv and moodle.csv.
    #[arg(long)]
    assignment: Option<String>,
    /// Convert the scores in canvas.csv and moodle.csv to the points that the assignment has in the roster.
    #[arg(long, requires = "roster")]
    scale: bool,
}

/// What a path stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Layout {
    /// A student's folder may have several submissions.
    Class,
    /// All of it is one submission, as a platform passes it.
    Single,
}

impl Class {
    pub(crate) fn find(
        paths: &[PathBuf],
        tables: &Tables,
        layout: Layout,
        labs: &Labs,
    ) -> Result<Class> {
        // `export/*` includes the tables if they were saved there.
        let files = [&tables.roster, &tables.times].into_iter().flatten();
        let files: Vec<PathBuf> = files.filter_map(|file| resolved(file).ok()).collect();
        let mut paths = paths.to_vec();
        paths.retain(|path| !resolved(path).is_ok_and(|path| files.contains(&path)));
        let mut entries = names::entries(&paths, layout, labs)?;
        ensure!(!entries.is_empty(), "none of the paths is a submission");

        let roster =
            tables.roster.as_deref().map(|file| Roster::read(file, &entries)).transpose()?;
        if let Some(roster) = &roster {
            entries = roster.rename(entries)?;
        }
        if let Some(file) = &tables.times {
            let people = roster.as_ref().map_or(&[][..], |roster| &roster.people);
            times::assign(file, tables, &mut entries, people)?;
        }
        entries.sort_by_cached_key(|one| (one.student.clone(), one.time, names::order(&one.name)));
        for own in entries.chunk_by_mut(|a, b| a.student == b.student) {
            own.iter_mut().enumerate().for_each(|(n, entry)| entry.earlier = n);
        }
        let sheet = Sheet::new(roster.as_ref(), &entries, tables)?;
        Ok(Class {
            entries,
            roster: roster.map(|roster| roster.extra_days).unwrap_or_default(),
            sheet,
        })
    }

    /// Lists the submissions in the format of `times.csv`.
    pub(crate) fn list(&self) -> Result<String> {
        let mut writer = csv::Writer::from_writer(Vec::new());
        writer.write_record(["submission", "student", "time"])?;
        for entry in &self.entries {
            writer.serialize((harmless(&entry.name), harmless(&entry.student), entry.time))?;
        }
        text(writer)
    }
}
