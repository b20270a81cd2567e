//! Prints the summary after the verdicts: the list of failures, the report for the one to fix first, and the points.

mod list;
mod rejected;
mod screen;

use std::collections::BTreeMap;

use console::style;
use labrecord::shell::MAKE;
use labrecord::standing::{failures_in_order, position};
use labrecord::{RunRecord, wrap};
use labsupervisor::arguments::{Arguments, Format};
use labsupervisor::event::Failed;
use labsupervisor::outcome::{Outcome, Status};
use labsupervisor::terminal::{self, err, fit};
use labsupervisor::variables::{Property, Values};
use labsupervisor::{report, reported};

use self::screen::Screen;
use crate::attempt::Supervisor;
use crate::formats::count;
use crate::scoring::Scoring;

/// Prints the summary that follows the tests' verdicts. `left_out` is a message that lists the tests that did not run.
pub(crate) fn print(
    outcomes: &mut [Outcome],
    supervisor: &Supervisor,
    scoring: &Scoring,
    left_out: &str,
    arguments: &Arguments,
) {
    outcomes.sort_by(|a, b| a.about.as_ref().map(position).cmp(&b.about.as_ref().map(position)));
    // Print each test's result in the style of MIT's Go labs. On a terminal, omit these lines if any test failed,
    // because they would separate the verdicts above from the failure report below.
    if terminal::columns().is_none()
        || outcomes.iter().all(|outcome| outcome.status != Status::Failed)
    {
        err(outcomes.iter().find_map(|outcome| outcome.header.as_deref()).unwrap_or_default());
        err(&outcomes.iter().map(Outcome::lines).collect::<String>());
    }

    let graded =
        outcomes.iter().flat_map(|outcome| &outcome.about).filter(|about| about.points > 0);
    let parts: Vec<&str> = graded.map(|about| &*about.part).collect();
    let ordered = in_order(outcomes, scoring);
    let failures: Vec<&Failed> = ordered.iter().map(|(_, failed)| *failed).collect();
    let habits = fit(&habits(outcomes));
    let scan = fit(&rejected::text(&scoring.warning, &parts, &failures));
    let yellow = |text: &str| style(format!("{habits}{text}")).for_stderr().yellow().to_string();
    let points = left_out.to_owned()
        + &harness_errors(outcomes)
        + &scoring.lines(outcomes, supervisor.session.is_alone);

    let Some(&(outcome, failed)) = ordered.first() else {
        let has_passed =
            left_out.is_empty() && outcomes.iter().all(|outcome| outcome.status != Status::Failed);
        let advice = if has_passed { sweep_advice(&parts) } else { String::new() };
        err(&(yellow(&scan) + &advice + &points));
        return;
    };
    err(&list::of(&failures));
    reported::note(&labrun::artefact_folder(), &failed.record);

    let mut failed = failed.clone();
    terminal::progress("shrinking and recording the failed run (Ctrl-C to skip)");
    let mut printed = outcome.printed.clone();
    supervisor.explain(&outcome.name, &mut failed, &mut printed);
    failed.record.conclude(rejected::forbidden_code(&scoring.warning, &failed.record));
    failed.record.warnings.retain(|warning| !terminal::has_remarked(warning));

    let next = list::where_to_begin(&failed.record, &scoring.course);
    let quoted = if supervisor.session.is_alone { 100 } else { 8 };
    let whole = Screen::whole(&failed, report::quote(&printed, quoted), scan);
    let Screen { printed, evidence, scan, conclusion } =
        whole.short(&failed, &(next.clone() + &points)).unwrap_or(whole);
    let evidence = printed + &evidence;

    // With these formats, standard output must stay machine-readable.
    let show =
        if matches!(arguments.format, Format::Json | Format::Junit) { err } else { terminal::out };
    if !evidence.is_empty() || !failed.record.is_unwritten() {
        show(&(report::heading(&outcome.name) + &report::paint(&evidence)));
    }
    err(&yellow(&scan));
    show(&format!("\n{}", report::paint(&(conclusion + &next))));
    err(&points);
}

/// Returns a hint on how to try new seeds. Students who know the Go labs would otherwise run `cargo test` in a loop.
fn sweep_advice(parts: &[&str]) -> String {
    let chose_runs = Values::from_env().any(Property::ChoosesRuns);
    let Some(first) = parts.first().filter(|_| !chose_runs) else { return String::new() };
    let variable = if cfg!(windows) { "" } else { "PART=" };
    let is_one_part = parts.iter().all(|part| part == first);
    let filter = if is_one_part { format!(" {variable}{first}") } else { String::new() };
    fit(&format!("Every run uses the same seeds. To try new ones: {MAKE} sweep{filter}\n"))
}

/// Returns the lines about tests that the harness could not judge, if there are any.
fn harness_errors(outcomes: &[Outcome]) -> String {
    let errors = outcomes.iter().filter(|outcome| outcome.is_harness_error());
    let tests: Vec<&str> = errors.map(|outcome| &*outcome.name).collect();
    let Some(names) = list::names("  ", &tests) else { return String::new() };
    format!("Harness error, so no verdict on your code: {}\n{names}\n", count(tests.len()))
}

/// Returns the message about tests that did not run, if there are any.
pub(crate) fn left_out(tests: &[&str], reason: Option<&str>) -> String {
    let (Some(names), Some(reason)) = (list::names("  ", tests), reason) else {
        return String::new();
    };
    let line = format!("Not run and not counted, since {reason}: {}", count(tests.len()));
    format!("{}\n{names}\n", wrap(&line, 2))
}

/// Returns the tests whose scenarios failed, starting with the one to fix first.
fn in_order<'a>(outcomes: &'a [Outcome], scoring: &Scoring) -> Vec<(&'a Outcome, &'a Failed)> {
    let record = |outcome: &'a Outcome| {
        outcome.failed.as_ref().map(|failed| &failed.record).or(outcome.about.as_ref())
    };
    let mits = scoring.course.mit_tests();
    let mut order = Vec::new();
    // Failures that cost points come first.
    for is_optional in [false, true] {
        let group = outcomes.iter().filter(|outcome| scoring.is_optional(outcome) == is_optional);
        let records: Vec<&RunRecord> = group.filter_map(record).collect();
        order.extend(failures_in_order(&records, &|test| mits.contains(test)));
    }

    let mut failures: Vec<_> =
        outcomes.iter().filter_map(|outcome| Some((outcome, outcome.failed.as_ref()?))).collect();
    failures.sort_by_key(|(_, failed)| {
        order.iter().position(|record| record.test == failed.record.test)
    });
    failures
}

/// Returns warnings about code patterns that make the solution slow. Only the most expensive pattern in each lab part
/// is reported.
fn habits(outcomes: &[Outcome]) -> String {
    let mut by_part = BTreeMap::new();
    for outcome in outcomes {
        if let Some((about, remark)) = outcome.about.as_ref().zip(outcome.habit.as_ref()) {
            let greatest = by_part.entry(&about.part).or_insert(remark);
            *greatest = remark.max(greatest);
        }
    }
    by_part.into_values().map(|remark| &*remark.line).collect()
}
