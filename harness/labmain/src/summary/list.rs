//! Counts failures by kind, since one bug often fails many tests. The list omits the tests' names, which have already
//! been printed with their verdicts.

use labrecord::words::clip;
use labrecord::{Cause, RunRecord, Verdict, command_line, labelled_line, width, wrap};
use labscan::course::Course;
use labsupervisor::event::Failed;

use crate::formats::count;

/// The maximum number of failure kinds to list. Any further kinds are usually consequences of the listed ones.
const LISTED: usize = 4;

/// Summarizes the failures, which must be sorted in the order they should be fixed. Returns an empty string if there is
/// only one failure, or if every failure is a `todo!`.
pub(super) fn of(failures: &[&Failed]) -> String {
    if failures.len() == 1 || failures.iter().all(|failed| failed.record.is_unwritten()) {
        return String::new();
    }
    let mut kinds: Vec<(&str, usize)> = Vec::new();
    for Failed { record, .. } in failures {
        match kinds.iter_mut().find(|(kind, _)| *kind == words(record)) {
            Some((_, tests)) => *tests += 1,
            None => kinds.push((words(record), 1)),
        }
    }
    if kinds.len() > LISTED {
        let others = kinds.drain(LISTED..).map(|(_, tests)| tests).sum();
        kinds.push(("other failures", others));
    }

    let mut lines = vec!["Failures by kind:".to_owned()];
    lines.extend(kinds.iter().map(|(kind, tests)| labelled_line(&count(*tests), kind)));
    lines.push(wrap(
        "Fix the one below first. For another report: cargo test NAME -- LAB_SEED=SEED",
        0,
    ));
    lines.join("\n") + "\n"
}

/// Returns a failure's title, with its source location if it has one.
fn words(record: &RunRecord) -> &str {
    match &record.report {
        Some(report) if record.is_unwritten() || record.verdict == Verdict::Missing => {
            &report.title
        }
        _ => record.signature.as_deref().unwrap_or_default(),
    }
}

/// If the test reached a `todo!`, returns the commands that the student should start with.
pub(super) fn where_to_begin(first: &RunRecord, course: &Course) -> String {
    let line = |label, filter: &str| command_line(label, &format!("cargo test {filter}")) + "\n";
    match &first.cause {
        Some(Cause::Unwritten { part: Some(earlier) }) if *earlier < first.part => {
            let skip = course.command_to_skip(earlier, &first.part);
            let skip = skip.map(|command| command_line("or skip it", &command) + "\n");
            line("start with", earlier) + &skip.unwrap_or_default() + &line("then", &first.test)
        }
        Some(Cause::Unwritten { .. }) => line("start with", &first.test),
        _ => String::new(),
    }
}

/// Formats `introduction` followed by as many test names as fit on one line. Returns `None` if `tests` is empty.
pub(super) fn names(introduction: &str, tests: &[&str]) -> Option<String> {
    let names: Vec<&str> = tests.iter().filter_map(|test| test.rsplit("::").next()).collect();
    let line = |count: usize| {
        let more = names.len() - count;
        let more = if more > 0 { format!(" and {more} more") } else { String::new() };
        format!("{introduction}{}{more}", names[..count].join(", "))
    };
    let fitting = (1..=names.len()).rev().map(line).find(|line| line.len() <= width());
    fitting.or_else(|| (!names.is_empty()).then(|| clip(&line(1), width() - 3)))
}
