//! Parses the `[term]` and `[assignments.NAME]` tables of `grade.toml`, which define a course's assignments, deadlines
//! and late policy.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use labbase::Root;
use serde::Deserialize;

use super::late::{Clock, check_grace};
use super::time::Time;
use super::{Policy, check_percent};
use crate::files::{lenient, text};
use crate::labs::{Labs, choice};

const TABLES: [&str; 2] = ["term", "assignments"];

/// The maximum number of slip days that a student can have.
pub(crate) const MOST_SLIP_DAYS: u64 = 365;

/// The assignments of a term.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub(crate) struct Course {
    /// The number of penalty-free late days that each student has for the whole term.
    pub(crate) slip_days: u64,
    /// The assignments, sorted by deadline and then by name. Those without a deadline come first.
    pub(crate) assignments: Vec<Assignment>,
}

/// Work that is due at one deadline. It is graded as if by `--labs LABS --tests TESTS`.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub(crate) struct Assignment {
    pub(crate) name: String,
    /// The assignment's name on the course platform. Defaults to `name`.
    pub(crate) title: String,
    /// The names of the labs that the assignment covers, in whole or in part.
    pub(crate) labs: Vec<String>,
    /// The filters that select the assignment's tests. Empty if the assignment consists only of whole labs.
    pub(crate) tests: Vec<String>,
    /// All parts that the assignment covers, such as `3A`, whether it names them directly or includes their whole lab.
    pub(crate) parts: Vec<String>,
    /// The deadline, or `None` if work is never late.
    pub(crate) due: Option<Time>,
    /// The deadline as the instructor wrote it, which preserves the class's time zone.
    pub(crate) due_as_written: Option<String>,
    /// The assignment's maximum contribution to the term total. If `None`, this is the sum of its tests' points.
    pub(crate) weight: Option<f64>,
    pub(crate) rules: Rules,
}

/// The late policy for one assignment. Free days are used first, then slip days.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
#[non_exhaustive]
pub(crate) struct Rules {
    /// The number of late days that cost neither points nor slip days.
    pub(crate) free_days: u64,
    /// The percentage of the score that is lost for each late day not covered by free days or slip days.
    pub(crate) percent_per_day: f64,
    /// The maximum number of slip days that a student can spend on this assignment, or `None` for no limit.
    pub(crate) max_slip_days: Option<u64>,
    /// The maximum number of days late that a submission can be and still be accepted, or `None` for no limit.
    pub(crate) max_days_late: Option<u64>,
    /// The grace period added to the deadline and to the end of each late day.
    pub(crate) grace_minutes: u64,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct File {
    term: Option<TermTable>,
    assignments: BTreeMap<String, AssignmentTable>,
}

// `TermTable` and `AssignmentTable` repeat the fields of `Rules` instead of flattening it, because serde does not
// report unknown keys in a flattened struct.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, expecting = "the table [term]")]
struct TermTable {
    slip_days: u64,
    free_days: u64,
    percent_per_day: Option<f64>,
    max_slip_days: Option<u64>,
    max_days_late: Option<u64>,
    grace_minutes: u64,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, expecting = "a table such as [assignments.lab3]")]
struct AssignmentTable {
    #[serde(deserialize_with = "choice::names")]
    labs: Vec<String>,
    parts: Vec<String>,
    due: Option<String>,
    weight: Option<f64>,
    title: Option<String>,
    free_days: Option<u64>,
    percent_per_day: Option<f64>,
    max_slip_days: Option<u64>,
    max_days_late: Option<u64>,
    grace_minutes: Option<u64>,
}

pub(super) fn has(key: &str) -> bool {
    TABLES.contains(&key)
}

/// Fails if a top-level key looks like a misspelling of `term` or `assignments`, or if the key belongs inside a table.
///
/// Parsing a `Policy` also rejects unknown keys. But its error cannot suggest `term` or `assignments`, because `Policy`
/// has no such fields.
pub(super) fn check_spelling(policy: &str) -> Result<()> {
    let keys: toml::Table = lenient::parse(policy, |key| !has(key))?;
    for key in keys.keys() {
        let is_close = |table: &&str| strsim::damerau_levenshtein(key, table) <= table.len() / 4;
        if let Some(table) = TABLES.into_iter().find(is_close) {
            bail!("unknown key `{key}`: did you mean `{table}`?");
        }
        ensure!(key != "slip_days", "`slip_days` belongs in the table [term]");
        ensure!(key != "grace_minutes", "`grace_minutes` belongs in the table [late] or [term]");
    }
    Ok(())
}

impl Course {
    /// Reads the course from the policy in `file`, or from the `grade.toml` in `root` if `file` is `None`. If there is
    /// no policy, the course has no assignments.
    pub(crate) fn find(file: Option<&Path>, root: &Root, labs: &Labs) -> Result<Course> {
        lenient::find(file, root, |text| Course::parse(text, labs))
    }

    /// Parses the course from the text of a policy file. The caller must already have applied the policy's choice of
    /// labs to `labs`.
    pub(crate) fn parse(text: &str, labs: &Labs) -> Result<Course> {
        check_spelling(text)?;
        let File { term, assignments } = lenient::parse(text, has)?;
        if assignments.is_empty() {
            ensure!(term.is_none(), "[term] needs assignments, such as [assignments.lab3]");
            return Ok(Course::default());
        }
        let policy = Policy::parse(text)?;
        ensure!(
            policy.late.is_none(),
            "[late] sets a single deadline and cannot be combined with [assignments]: move `due` \
             to an assignment, and the other keys to [term]"
        );
        let term = term.unwrap_or_default();
        check_percent(term.percent_per_day).context("[term]")?;
        ensure!(term.slip_days <= MOST_SLIP_DAYS, "`slip_days` must be at most {MOST_SLIP_DAYS}");

        let mut course = Course { slip_days: term.slip_days, assignments: Vec::new() };
        for (name, table) in assignments {
            let assignment = table.resolve(&name, &term, &policy, labs);
            let added = assignment.and_then(|assignment| course.add(assignment));
            added.with_context(|| format!("[assignments.{name}]"))?;
        }
        course.assignments.sort_by_key(|assignment| assignment.due);
        Ok(course)
    }

    fn add(&mut self, new: Assignment) -> Result<()> {
        for other in &self.assignments {
            let name = &other.name;
            ensure!(
                !other.is_called(&new.name) && !other.is_called(&new.title),
                "`{name}` has the same name or title"
            );
            ensure!(
                other.weight.is_some() == new.weight.is_some(),
                "this assignment or `{name}` is missing a `weight`: set it for all assignments, \
                 or for none"
            );
        }
        self.assignments.push(new);
        Ok(())
    }

    /// Returns the assignment with this name or title, regardless of letter case and punctuation.
    pub(crate) fn assignment(&self, name: &str) -> Result<&Assignment> {
        self.assignments.iter().find(|assignment| assignment.is_called(name)).with_context(|| {
            let names: Vec<&str> = self.assignments.iter().map(|one| &*one.name).collect();
            let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
            format!("unknown assignment `{name}`: the policy defines {names}")
        })
    }
}

impl Assignment {
    pub(crate) fn clock(&self) -> Clock {
        Clock::new(self.due_as_written.as_deref(), self.rules.grace_minutes)
    }

    fn is_called(&self, name: &str) -> bool {
        [&self.name, &self.title].into_iter().any(|own| text::key(own) == text::key(name))
    }
}

impl AssignmentTable {
    fn resolve(
        self,
        name: &str,
        term: &TermTable,
        policy: &Policy,
        labs: &Labs,
    ) -> Result<Assignment> {
        // The name is used in folder names and column headers.
        let is_plain = name.starts_with(char::is_alphanumeric)
            && name.chars().all(|c| c.is_alphanumeric() || "-_".contains(c));
        ensure!(
            is_plain,
            "assignment names may contain only letters, digits, `-` and `_`; use `title` for \
             other text"
        );
        let is_valid = |weight: f64| weight >= 0.0 && weight.is_finite();
        ensure!(self.weight.is_none_or(is_valid), "`weight` must not be negative");

        let parts = self.all_parts(policy, labs)?;
        let mut own_labs = labs.all().to_vec();
        own_labs.retain(|lab| lab.parts.iter().any(|part| parts.contains(part)));
        ensure!(
            !own_labs.is_empty(),
            "an assignment must include a lab or a lab's part: set `labs` or `parts`, such as \
             labs = [3]"
        );
        if let Some(lab) = own_labs.iter().find(|lab| !labs.is_chosen(lab)) {
            bail!(
                "the course does not include Lab {}: add it to `labs` at the top of the file",
                lab.name
            );
        }
        Ok(Assignment {
            name: name.to_owned(),
            labs: own_labs.into_iter().map(|lab| lab.name).collect(),
            tests: if self.parts.is_empty() { Vec::new() } else { parts.clone() },
            parts,
            due: self.due.clone().map(Time::try_from).transpose().context("`due`")?,
            rules: self.rules(term)?,
            weight: self.weight,
            title: self.title.unwrap_or_else(|| name.to_owned()),
            due_as_written: self.due,
        })
    }

    /// Returns all parts that the assignment covers: every part of the labs in `self.labs`, plus `self.parts`.
    ///
    /// Fails if a name in `self.parts` is neither a part of some lab nor a key of `policy.parts`.
    fn all_parts(&self, policy: &Policy, labs: &Labs) -> Result<Vec<String>> {
        let mut parts = Vec::new();
        if !self.labs.is_empty() {
            let whole = labs.clone().choose(&self.labs)?;
            parts.extend(whole.chosen().into_iter().flat_map(|lab| lab.parts.clone()));
        }
        let of_labs = labs.all().iter().flat_map(|lab| &lab.parts);
        let known: Vec<&str> = of_labs.chain(policy.parts.keys()).map(String::as_str).collect();
        for name in &self.parts {
            let Some(part) = known.iter().find(|part| part.eq_ignore_ascii_case(name.trim()))
            else {
                bail!("unknown part `{name}`: expected one of {}", known.join(", "));
            };
            parts.push((*part).to_owned());
        }
        parts.sort();
        parts.dedup();
        Ok(parts)
    }

    fn rules(&self, term: &TermTable) -> Result<Rules> {
        if self.due.is_none() {
            let days = self.free_days.or(self.max_slip_days).or(self.max_days_late);
            let has_rules = days.or(self.grace_minutes).is_some() || self.percent_per_day.is_some();
            ensure!(!has_rules, "the assignment has a late policy, but no `due`");
            return Ok(Rules::default());
        }
        check_percent(self.percent_per_day)?;
        let percent = self.percent_per_day.or(term.percent_per_day);
        let grace_minutes = self.grace_minutes.unwrap_or(term.grace_minutes);
        check_grace(grace_minutes)?;
        Ok(Rules {
            free_days: self.free_days.unwrap_or(term.free_days),
            percent_per_day: percent.context("`due` needs `percent_per_day`, here or in [term]")?,
            max_slip_days: self.max_slip_days.or(term.max_slip_days),
            max_days_late: self.max_days_late.or(term.max_days_late),
            grace_minutes,
        })
    }
}
