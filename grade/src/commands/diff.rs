//! `grade diff`: compares two grading runs, so that staff can see what a regrade changed.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::Result;

use super::run::settings::Settings;
use crate::class::grade::rounded;
use crate::class::gradebook::Gradebook;
use crate::class::lateness::deadlines::{Claim, Mark};
use crate::print::print;

/// Show the differences between two grading runs.
///
/// Compares scores and everything else that affects a term total, such as submission times and
/// extensions. Exits with code 1 if any of these differ. Also says if the runs used different tests.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Output folder of the earlier grading run.
    old: PathBuf,
    /// Output folder of the later grading run.
    new: PathBuf,
}

/// The scores, times and settings of one grading run, formatted as text for comparison with another run.
#[derive(Default, PartialEq)]
struct Values(BTreeMap<Key, String>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    /// The student that the value belongs to, or an empty string for a setting that applies to the whole run.
    student: String,
    /// The name under which the value is printed, or an empty string if the value is the student's overall score.
    label: String,
}

pub fn run(options: &Options) -> Result<ExitCode> {
    let (old, new) = (Values::read(&options.old)?, Values::read(&options.new)?);
    // The grades can be compared without `grading.json`, which staff may have withheld because of its secret.
    if let (Ok(Some(old)), Ok(Some(new))) =
        (Settings::find(&options.old), Settings::find(&options.new))
        && !old.has_tests_of(&new)
    {
        eprintln!("the tests or their harness differ: {} -> {}", old.origin(), new.origin());
    }
    for key in old.0.keys().chain(new.0.keys()).collect::<BTreeSet<_>>() {
        let [before, after] =
            [&old, &new].map(|values| values.0.get(key).map_or("absent", String::as_str));
        match (&*key.student, &*key.label) {
            _ if before == after => {}
            (name, "") | ("", name) => print(&format!("{name}: {before} -> {after}\n")),
            (_, label) => print(&format!("  {label}: {before} -> {after}\n")),
        }
    }
    if old != new {
        return Ok(ExitCode::FAILURE);
    }
    print("the same grades\n");
    Ok(ExitCode::SUCCESS)
}

impl Values {
    fn read(folder: &Path) -> Result<Values> {
        let book = Gradebook::read(folder)?;
        let mut values = Values::default();
        values.add("", "full marks", points(Some(book.max_score())));
        // Include the lateness settings even if this grading run has no deadline, because `grade term` uses them to
        // count late days.
        let deadlines = &book.deadlines;
        if book.rows.iter().any(|row| row.time.is_some()) || !deadlines.claims.is_empty() {
            values.add("", "late days", deadlines.clock.describe());
            values.add("", "--trust-policy", deadlines.trusts_policy.to_string());
        }
        values.add_students(&book);
        values.add_submissions(&book);
        Ok(values)
    }

    fn add_students(&mut self, book: &Gradebook) {
        for standing in book.standings() {
            let student = standing.student;
            let is_excused = book.unused.is_excused(student);
            self.add(
                student,
                "",
                if is_excused { "excused".to_owned() } else { points(standing.score) },
            );
            if let Some(days) = book.roster.get(student) {
                self.add(student, &format!("{student} extra days in the roster"), days.to_string());
            }
        }
    }

    fn add_submissions(&mut self, book: &Gradebook) {
        for row in &book.rows {
            let Claim { due, mark, committed } = book.deadlines.claim(&row.submission);
            // Beside a time, this mark matters only for the days late, and earlier releases did not always record it.
            let mark = mark.filter(|mark| *mark != Mark::NotLate || row.time.is_none());
            let days = book.lateness(row).days();
            let mut values = vec![
                ("time", row.time.map(String::from)),
                ("later commit", committed.map(String::from)),
                ("individual deadline", due.map(String::from)),
                ("platform's late status", mark.map(describe)),
                ("days late", Some(days.map_or("unknown".to_owned(), |days| days.to_string()))),
            ];
            for (n, terms) in book.tests.iter().enumerate() {
                values.push((&terms.about.test, Some(points(book.points(row, n)))));
            }
            for (label, value) in values {
                let Some(value) = value else { continue };
                self.add(&row.student, &format!("{} {label}", row.submission), value);
            }
        }
    }

    fn add(&mut self, student: &str, label: &str, value: String) {
        self.0.insert(Key { student: student.to_owned(), label: label.to_owned() }, value);
    }
}

fn points(score: Option<f64>) -> String {
    score.map_or("no score".to_owned(), |score| rounded(score).to_string())
}

fn describe(mark: Mark) -> String {
    match mark {
        Mark::Lateness(seconds) => format!("{seconds} s late"),
        Mark::Late { least, most: Some(most) } => format!("{least} to {most} s late"),
        Mark::Late { most: None, .. } => "late".to_owned(),
        Mark::NotLate => "not late".to_owned(),
        Mark::Unclear => "unclear".to_owned(),
    }
}
