//! Parses the `--exceptions` file, which holds per-student settings. These settings are kept out of `grade.toml`,
//! because autograder packages include `grade.toml`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use labbase::shell::quoted;
use serde::Deserialize;

use crate::files::{ledger, lenient, replace_text, text};
use crate::policy::course::{Course, MOST_SLIP_DAYS};

/// The stamp in a term's output folder that holds the path of the exceptions that the term last had.
const STAMP: &str = "exceptions";

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Exceptions {
    /// The exceptions for each student or group, keyed by student name, student id or group name.
    pub(super) students: BTreeMap<String, Exception>,
}

/// One student's exceptions. The collections are keyed by assignment name.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, expecting = "a table such as [students.\"Ada Lovelace\"]")]
pub(super) struct Exception {
    pub(super) extra_slip_days: u64,
    pub(super) dropped: bool,
    pub(super) excused: BTreeSet<String>,
    /// Deadline extensions, in days. Each overrides the `extra_days` column of the roster that was used to grade the
    /// assignment.
    pub(super) extra_days: BTreeMap<String, u64>,
    /// Scores set by staff. Each replaces the points of the student's last submission; late penalties still apply.
    pub(super) score: BTreeMap<String, f64>,
    /// The name under which the student appears in each assignment's grading run. It overrides automatic matching.
    pub(super) name: BTreeMap<String, String>,
}

impl Exceptions {
    /// Reads `file`. Without one, fails if the term in `out` has exceptions, since staff may have forgotten the option.
    pub(super) fn find(
        file: Option<&Path>,
        out: Option<&Path>,
        course: &Course,
    ) -> Result<Exceptions> {
        let Some(file) = file else {
            let stamp = out.map(|out| out.join(ledger::STAMPS).join(STAMP));
            if let Some(last) = stamp.and_then(|stamp| fs::read_to_string(stamp).ok()) {
                bail!(
                    "the term in --out has exceptions: pass --exceptions {last} again, or an empty \
                     file to end them"
                );
            }
            return Ok(Exceptions::default());
        };
        Exceptions::parse(&text::read(file)?, course).with_context(|| file.display().to_string())
    }

    /// Records the file that has the exceptions of the term in `out`, or that it has none.
    pub(super) fn remember(file: Option<&Path>, out: &Path) -> Result<()> {
        let (folder, stamp) = (out.join(ledger::STAMPS), out.join(ledger::STAMPS).join(STAMP));
        match file {
            Some(file) => {
                fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
                replace_text(&stamp, &quoted(&file.to_string_lossy()))
            }
            None if stamp.exists() => Ok(fs::remove_file(stamp)?),
            None => Ok(()),
        }
    }

    pub(super) fn parse(text: &str, course: &Course) -> Result<Exceptions> {
        let mut exceptions: Exceptions = lenient::parse(text, |_| true)?;
        for (student, exception) in &mut exceptions.students {
            exception.check(course).with_context(|| header(student))?;
        }
        Ok(exceptions)
    }
}

impl Exception {
    /// Validates the values, and normalizes assignment names to the course's spelling.
    fn check(&mut self, course: &Course) -> Result<()> {
        let excused = self.excused.iter().map(|name| Ok(course.assignment(name)?.name.clone()));
        self.excused = excused.collect::<Result<_>>()?;
        respell(&mut self.extra_days, course)?;
        respell(&mut self.score, course)?;
        respell(&mut self.name, course)?;

        ensure!(
            self.extra_slip_days <= MOST_SLIP_DAYS,
            "`extra_slip_days` must be at most {MOST_SLIP_DAYS}"
        );
        for (name, score) in &self.score {
            ensure!(*score >= 0.0, "`score.{name}` must not be negative");
            ensure!(!self.excused.contains(name), "{name} is excused, but has a score");
        }
        Ok(())
    }
}

fn respell<T>(by_assignment: &mut BTreeMap<String, T>, course: &Course) -> Result<()> {
    for (name, value) in std::mem::take(by_assignment) {
        let name = &course.assignment(&name)?.name;
        let is_new = by_assignment.insert(name.clone(), value).is_none();
        ensure!(is_new, "`{name}` is set twice, under different spellings");
    }
    Ok(())
}

/// Returns the TOML header of a student's table in the exceptions file, for use in error messages.
pub(super) fn header(student: &str) -> String {
    format!("[students.\"{student}\"]")
}
