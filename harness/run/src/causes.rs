//! Groups the failures of a process by cause, and prints a summary when the process ends.
//!
//! One mistake often fails many tests. Only the first of them is analysed in depth and reported in full.

use std::cmp::Reverse;
use std::ffi::c_int;
use std::fmt::Write as _;

use labrecord::{Record, Report, Verdict, command_line, labelled_line, wrap};
use parking_lot::Mutex;

use crate::log;

/// The causes so far, in the order in which they were found.
static CAUSES: Mutex<Vec<Cause>> = Mutex::new(Vec::new());

/// A reason for which tests have failed.
pub(crate) struct Cause {
    /// The rule that the analysis points at, if it has found one.
    rule: Option<&'static str>,
    /// The kind of the first failure.
    signature: String,
    /// The first test that has failed for this reason, and its report.
    test: String,
    report: Report,
    /// `true` if these tests have only exceeded budgets.
    is_cost: bool,
    /// `true` if the seed made up the story of the first test.
    is_generated: bool,
    /// The earliest part with such a failure.
    part: String,
    tests: usize,
}

impl Cause {
    /// Returns the cause of a run's failure; `None` if it has passed.
    pub(crate) fn of(record: &Record, rule: Option<&'static str>) -> Option<Cause> {
        let is_cost = record.verdict == Verdict::Budget;
        Some(Cause {
            // Each test of costs has its own advice, whatever pattern the messages have.
            rule: rule.filter(|_| !is_cost || record.earlier.is_some()),
            is_cost,
            is_generated: record.environment.is_some(),
            signature: record.signature.clone()?,
            test: record.test.clone(),
            report: record.report.clone()?,
            part: record.part.clone(),
            tests: 1,
        })
    }

    /// Returns `true` if a report of `other` would say nothing new.
    fn covers(&self, other: &Cause) -> bool {
        match other.rule {
            Some(_) => self.rule == other.rule,
            None => self.signature == other.signature,
        }
    }
}

/// Counts a failure. Returns the test that has failed for the same reason before, if any.
pub(crate) fn add(cause: Cause) -> Option<String> {
    let mut causes = CAUSES.lock();
    if causes.is_empty() {
        atexit(print_summary);
    }
    add_to(&mut causes, cause)
}

/// Like [`add`], but a failure with a new cause is not counted.
pub(crate) fn add_if_known(cause: Cause) -> Option<String> {
    let mut causes = CAUSES.lock();
    let is_known = causes.iter().any(|known| known.covers(&cause));
    is_known.then(|| add_to(&mut causes, cause))?
}

/// Returns `true` if a test of this process has failed.
pub(crate) fn exist() -> bool {
    !CAUSES.lock().is_empty()
}

fn add_to(causes: &mut Vec<Cause>, cause: Cause) -> Option<String> {
    let Some(known) = causes.iter_mut().find(|known| known.covers(&cause)) else {
        causes.push(cause);
        return None;
    };
    known.tests += 1;
    known.is_cost &= cause.is_cost;
    if cause.part < known.part {
        known.part = cause.part;
    }
    Some(known.test.clone())
}

// libtest prints the reports after the last test and then exits, so only an exit handler can follow them.
#[expect(unsafe_code, reason = "the standard library has no exit handlers")]
unsafe extern "C" {
    safe fn atexit(handler: extern "C" fn()) -> c_int;
}

extern "C" fn print_summary() {
    log::print(&summary(&mut CAUSES.lock()));
}

/// Lists the causes, beginning with the one to start with. A single failure needs no summary.
fn summary(causes: &mut [Cause]) -> String {
    let tests: usize = causes.iter().map(|cause| cause.tests).sum();
    // Being correct comes before being cheap, later parts build on earlier ones, and a script is easier to follow.
    causes.sort_by_key(|cause| {
        (cause.is_cost, cause.part.clone(), cause.is_generated, Reverse(cause.tests))
    });
    let Some((first, others)) = causes.split_first().filter(|_| tests > 1) else {
        return String::new();
    };
    let ways = match others.len() {
        0 => "the same way. The first has a report above".to_owned(),
        more => format!("{} ways. Each way has one report above", more + 1),
    };
    let entry = |Cause { tests, test, report, .. }: &Cause| {
        let more = if *tests > 1 { format!(" and {} more", tests - 1) } else { String::new() };
        format!("{test}{more}: {}", report.title)
    };

    let mut text = wrap(&format!("{tests} tests failed, in {ways}."), 0);
    let hint = first.report.hint.lines().next().unwrap_or_default();
    let _ = write!(text, "\n{}", labelled_line("start with", &entry(first)));
    let _ = write!(text, "\n{}", labelled_line("hint", hint));
    let _ = write!(text, "\n{}", command_line("rerun", &first.report.rerun));
    for cause in others {
        let _ = write!(text, "\n{}", labelled_line("then", &entry(cause)));
    }
    text + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cause(part: &str, test: &str, title: &str, rule: Option<&'static str>) -> Cause {
        let report = Report {
            title: title.to_owned(),
            expected: String::new(),
            observed: String::new(),
            hint: format!("check {}\nand more", rule.unwrap_or("everything")),
            rerun: format!("cargo test {test}"),
        };
        let (signature, test, part) = (title.to_owned(), test.to_owned(), part.to_owned());
        Cause {
            is_generated: test.starts_with("generated"),
            rule,
            signature,
            test,
            report,
            is_cost: title.starts_with("too many"),
            part,
            tests: 1,
        }
    }

    #[test]
    fn failures_are_grouped_by_rule_and_else_by_title() {
        let mut causes = Vec::new();
        let mut add = |part, test, title, rule| add_to(&mut causes, cause(part, test, title, rule));
        assert_eq!(add("3C", "a", "no agreement", Some("the log")), None);
        assert_eq!(add("3C", "b", "a lost entry", Some("the log")).as_deref(), Some("a"));
        assert_eq!(add("3C", "c", "no agreement", None).as_deref(), Some("a"));
        assert_eq!(add("3B", "d", "no agreement", Some("nextIndex")), None);
        assert_eq!(add("3A", "e", "too many bytes", None), None);
        let expected = "\
5 tests failed, in 3 ways. Each way has one report above.
  start with d: no agreement
  hint       check nextIndex
  rerun      cargo test d
  then       a and 2 more: no agreement
  then       e: too many bytes
";
        assert_eq!(summary(&mut causes), expected);
    }

    #[test]
    fn within_a_part_a_script_comes_before_a_generated_run() {
        let generated = Cause { tests: 2, ..cause("3B", "generated_runs", "a lost entry", None) };
        let scripts = ["3B", "3C"].map(|part| cause(part, part, "no agreement", None));
        let mut causes: Vec<Cause> = [generated].into_iter().chain(scripts).collect();
        summary(&mut causes);
        let order: Vec<&str> = causes.iter().map(|cause| &*cause.test).collect();
        assert_eq!(order, ["3B", "generated_runs", "3C"]);
    }

    #[test]
    fn one_failure_has_no_summary() {
        assert_eq!(summary(&mut [cause("3A", "a", "no leader", None)]), "");
    }
}
