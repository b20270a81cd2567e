//! Adds up a student's results as grading would, and explains where grading may differ.

use std::collections::{BTreeMap, BTreeSet};

use labrecord::standing::{Group, Scores};
use labrecord::{About, ViewViolation, command_line, words, wrap};

use crate::course::Course;
use crate::rubric::{Graded, Limits, Rubric};

/// The result of one test on the student's machine.
#[derive(Debug, Clone, Default)]
pub struct Mark {
    pub about: About,
    /// The test's points in this course.
    pub points: f64,
    /// `true` if the test passed its default seeds, which alone decide its points.
    pub has_passed: bool,
    /// `true` if the test then failed a remembered seed.
    pub fails_remembered_seed: bool,
    /// The reason why the test earns nothing even if it passes, or `None` if it can earn its points. The text completes
    /// a sentence that starts with "your work".
    pub forfeit: Option<String>,
    /// The mean CPU time per seed, in seconds, or 0 if unknown.
    pub seconds: f64,
    pub violation: Option<ViewViolation>,
}

impl Mark {
    pub fn earned(&self) -> f64 {
        if self.has_passed && self.forfeit.is_none() { self.points } else { 0.0 }
    }

    pub fn passes_all_seeds(&self) -> bool {
        self.has_passed && !self.fails_remembered_seed
    }

    /// Returns `true` if the test is worth points by default, but not in this course.
    pub fn is_optional(&self) -> bool {
        self.about.points > 0 && self.points <= 0.0
    }
}

pub fn scores<'a>(marks: impl IntoIterator<Item = &'a Mark>, course: &Course) -> Scores {
    let mit = course.mit_tests();
    let mut scores = Scores::default();
    for mark in marks.into_iter().filter(|mark| mark.points > 0.0 || mark.is_optional()) {
        let group = if mark.is_optional() {
            Group::Optional
        } else if mit.contains(&*mark.about.test) {
            Group::Mit
        } else {
            Group::Further
        };
        scores.count(&mark.about.part, group, mark.passes_all_seeds());
        scores.fails_remembered_seed |= mark.fails_remembered_seed;
        scores.award(&mark.about.part, mark.earned(), mark.points);
    }
    scores
}

/// Returns the lines to print next to a score. Usually there are none.
pub fn notes<'a>(marks: impl IntoIterator<Item = &'a Mark>, rubric: &Rubric) -> String {
    let (graded, ungraded): (Vec<&Mark>, Vec<&Mark>) =
        marks.into_iter().partition(|mark| mark.points > 0.0);
    let mut failed = graded.iter().filter(|mark| !mark.has_passed);
    let mut notes = Vec::new();

    if graded.iter().all(|mark| mark.passes_all_seeds())
        && ungraded.iter().any(|test| test.is_optional() && !test.has_passed)
    {
        let advice = if rubric.graded == Graded::Mit { " LAB_TESTS=mit skips them." } else { "" };
        notes.push(format!("Only optional tests fail, and they cost no points.{advice}"));
    }
    if failed.any(|mark| mark.forfeit.is_none() && has_partial_credit(&mark.about, rubric)) {
        notes
            .push("In grading, a test that fails on only some seeds may still earn points.".into());
    }
    notes.extend(limits(&graded, rubric.limits));

    let mut forfeited: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for mark in &graded {
        if let Some(why) = &mark.forfeit {
            forfeited.entry(why).or_default().insert(&mark.about.part);
        }
    }
    for (why, parts) in forfeited {
        notes.push(format!("Grading gives no points for {}: your work {why}", words::list(parts)));
    }
    let notes: String = notes.iter().map(|note| wrap(note, 2) + "\n").collect();
    notes + &violation(&[graded, ungraded].concat()).unwrap_or_default()
}

/// Returns a warning if `view` revealed a safety violation in a passing test. Without the warning, a student might take
/// full marks to mean that the solution is correct. Only the first violation is mentioned.
fn violation(marks: &[&Mark]) -> Option<String> {
    let mut passed = marks.iter().filter(|mark| mark.has_passed);
    let (test, ViewViolation { title, rerun }) =
        passed.find_map(|mark| Some((&mark.about.test, mark.violation.as_ref()?)))?;
    let warning = format!(
        "WARNING: view() shows a safety violation in a passing run, which costs no points: {title}"
    );
    if marks.iter().all(|mark| mark.passes_all_seeds()) {
        return Some(format!("{}\n{}\n", wrap(&warning, 2), command_line("rerun", rerun)));
    }
    // Another test has failed. Keep this warning short, so that it does not push that test's report and `rerun` line
    // off the screen.
    Some(wrap(&format!("{warning}. For a report, run {test} with LAB_VIEW=strict."), 2) + "\n")
}

fn has_partial_credit(about: &About, rubric: &Rubric) -> bool {
    let entries = [rubric.parts.get(&about.part), rubric.tests.get(&about.test)];
    rubric.partial_credit || entries.into_iter().flatten().any(|entry| entry.partial_credit)
}

/// Returns warnings about the grader's time and memory limits. The limits are not enforced on the student's machine, so
/// that a slow or busy laptop does not change a verdict.
fn limits(marks: &[&Mark], limits: Limits) -> Vec<String> {
    let passed = || marks.iter().filter(|mark| mark.earned() > 0.0);
    let mut notes = Vec::new();

    #[expect(clippy::cast_precision_loss, reason = "only compared with a measurement")]
    let allowed = limits.wall_seconds.min(limits.cpu_seconds) as f64;
    // Warn at half the limit, because the grading machine may well be half as fast as this one.
    let slow = || passed().filter(|mark| mark.seconds > allowed / 2.0);
    if let Some(Mark { about, seconds, .. }) = slow().max_by(|a, b| a.seconds.total_cmp(&b.seconds))
    {
        let count = slow().count();
        let others = if count > 1 {
            format!(", the slowest of {count} tests at risk")
        } else {
            String::new()
        };
        notes.push(format!(
            "Grading fails a test that averages over {allowed} s per seed. {} took {seconds:.1} s of CPU time \
             here{others}. Look for polling loops, needless saves, and data that is copied for every message.",
            about.test
        ));
    }
    // Warn only if the course has lowered the memory limit. The default limit needs no warning, because every run
    // already enforces a smaller heap budget.
    if limits.memory_mib < Limits::default().memory_mib && passed().next().is_some() {
        notes.push(format!(
            "Grading limits a test to {} MiB of address space, which is not checked here.",
            limits.memory_mib
        ));
    }
    notes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_violation_in_passing_tests_is_stated_once() {
        let [test, lab, part, title] = ["a_1A::t", "a", "1A", ""].map(str::to_owned);
        let about = About { test, lab, part, title, points: 1 };
        let mut record = labrecord::Record::new(&about, labrecord::Seed(1));
        record.warnings.push(format!("{}two votes. S1 voted twice", labrecord::SHOWN_BY_VIEW));
        let violation = ViewViolation::of(&record);
        let mark = Mark { about, points: 1.0, has_passed: true, violation, ..Mark::default() };

        let said = notes([&mark, &mark], &Rubric::default());
        assert_eq!(said.matches("costs no points: two votes\n").count(), 1, "{said}");
        assert!(said.contains("LAB_VIEW=strict LAB_SEED=0x1 cargo test a_1A::t"), "{said}");

        let failed = Mark { has_passed: false, ..mark.clone() };
        assert_eq!(notes([&failed], &Rubric::default()), "");
        let said = notes([&failed, &mark], &Rubric::default());
        assert!(said.contains("a_1A::t") && said.contains("LAB_VIEW=strict"), "{said}");
    }

    #[test]
    fn differences_from_grading_are_stated() {
        for (policy, has_passed, seconds, expected) in [
            ("", true, 4.0, ""),
            ("", true, 6.0, "over 10 s per seed. a_1A::t took 6.0 s"),
            ("", false, 60.0, ""),
            ("limits.cpu_seconds = 2", true, 4.0, "over 2 s per seed"),
            ("limits = { cpu_seconds = 60, wall_seconds = 60 }", true, 20.0, ""),
            ("limits.memory_mib = 256", true, 0.0, "256 MiB"),
            ("parts.1A.partial_credit = true", false, 0.0, "may still earn points"),
            ("parts.1B.partial_credit = true", false, 0.0, ""),
        ] {
            let [test, lab, part, title] = ["a_1A::t", "a", "1A", ""].map(str::to_owned);
            let about = About { test, lab, part, title, points: 1 };
            let mark = Mark { about, points: 1.0, has_passed, seconds, ..Mark::default() };
            let said = notes([&mark], &Rubric::parse(policy).unwrap());
            assert!(
                said.contains(expected) && said.is_empty() == expected.is_empty(),
                "{policy}: {said}"
            );
        }
    }
}
