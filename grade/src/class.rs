//! A class: who handed in what and when, and what each student gets for it.
//!
//! ```text
//!   paths ──names──▶ entries ──grader──▶ gradebook ──┬──────────▶ grades.csv, summary
//!   roster.csv, times.csv ──┘                        └──late────▶ students.csv
//! ```

pub mod gradebook;
pub mod late;
pub(crate) mod metadata;
mod names;
pub(crate) mod progress;
mod summary;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use self::late::Time;
use self::names::Account;
use crate::outputs::csv::harmless;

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
}

/// The tables that describe a class.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct Tables {
    /// A CSV file with the column `student`, and optionally `alias` and `extra_days`.
    #[arg(long)]
    roster: Option<PathBuf>,
    /// A CSV file with the columns `submission` and `time`: when each was handed in.
    #[arg(long)]
    times: Option<PathBuf>,
}

/// What a path stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Layout {
    /// A student's folder may have several submissions.
    Class,
    /// All of it is one submission, as a platform passes it.
    Single,
}

/// A line of `roster.csv`.
#[derive(Deserialize)]
struct Enrolled {
    student: String,
    alias: Option<String>,
    extra_days: Option<u64>,
}

/// A line of `times.csv`.
#[derive(Deserialize)]
struct Received {
    submission: String,
    time: Option<Time>,
}

impl Class {
    pub(crate) fn find(paths: &[PathBuf], tables: &Tables, layout: Layout) -> Result<Class> {
        let (roster, times) = (tables.roster.as_deref(), tables.times.as_deref());
        let mut entries = names::entries(paths, layout)?;
        ensure!(!entries.is_empty(), "none of the paths is a submission");
        let mut enrolled = BTreeMap::new();
        let mut renamed = BTreeMap::new();
        for Enrolled { student, alias, extra_days } in lines(roster)? {
            let key = alias.as_ref().unwrap_or(&student);
            let own = entries.iter().filter(|one| {
                one.student == *key
                    || one.account.iter().any(|account| account.name == *key || account.id == *key)
            });
            let mut owners = own.map(|entry| entry.student.clone());
            if let Some(owner) = owners.next() {
                ensure!(
                    owners.all(|other| other == owner),
                    "`{key}` in the roster matches several students"
                );
                let before = renamed.insert(owner.clone(), student.clone());
                ensure!(before.is_none(), "several lines of the roster match `{owner}`");
            }
            let before = enrolled.insert(student.clone(), extra_days.unwrap_or(0));
            ensure!(before.is_none(), "`{student}` is in the roster twice");
        }
        for entry in &mut entries {
            if let Some(student) = renamed.get(&entry.student) {
                entry.student.clone_from(student);
            }
        }
        for Received { submission, time } in lines(times)? {
            if let Some(entry) =
                entries.iter_mut().find(|entry| harmless(&entry.name) == harmless(&submission))
            {
                entry.time = time;
            } else {
                let prefix = format!("{submission}@");
                ensure!(
                    !entries.iter().any(|entry| entry.name.starts_with(&prefix)),
                    "`{submission}` in --times now has several submissions: --list without --times shows their names"
                );
            }
        }
        entries.sort_by_cached_key(|one| (one.student.clone(), one.time, names::order(&one.name)));
        for own in entries.chunk_by_mut(|a, b| a.student == b.student) {
            own.iter_mut().enumerate().for_each(|(n, entry)| entry.earlier = n);
        }
        Ok(Class { entries, roster: enrolled })
    }

    /// Lists the submissions in the format of `times.csv`.
    pub(crate) fn list(&self) -> Result<String> {
        let mut writer = csv::Writer::from_writer(Vec::new());
        writer.write_record(["submission", "student", "time"])?;
        for entry in &self.entries {
            writer.serialize((harmless(&entry.name), harmless(&entry.student), entry.time))?;
        }
        Ok(String::from_utf8(writer.into_inner()?)?)
    }
}

fn lines<T: DeserializeOwned>(file: Option<&Path>) -> Result<Vec<T>> {
    let Some(file) = file else { return Ok(Vec::new()) };
    let reader = csv::ReaderBuilder::new().trim(csv::Trim::All).from_path(file);
    let lines = reader.and_then(|reader| reader.into_deserialize().collect());
    lines.with_context(|| file.display().to_string())
}
