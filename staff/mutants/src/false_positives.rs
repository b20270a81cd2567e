//! Checks that timelines report no violation for correct servers, and that the specification refuses none of their
//! steps. Every graded test is recorded, with `Raft::view` and without it.

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context as _, Result, ensure};
use labstudent::print::print;
use timeline::why::Postmortem;

use crate::mutant::Mutant;
use crate::runs::Tests;
use crate::sources::Sources;
use crate::working_copy::WorkingCopy;
use crate::{Options, read_run, third_party};

/// This server returns wrong views on purpose, so it is only checked without them.
pub(crate) const WRONG_VIEW: &str = "C90";

/// Records these servers, and third-party Rafts unless patches were selected. Prints a line about each, and returns true
/// if no violation was reported.
pub(crate) fn run(options: &Options, correct: &[&Mutant], sources: &Sources) -> Result<bool> {
    let clean = AtomicBool::new(true);
    let copy = options.copy(sources)?;
    copy.test_in_parallel(options.jobs(), correct, |mutant, tests| {
        let views: &[&str] = if mutant.number == WRONG_VIEW { &["no"] } else { &["yes", "no"] };
        let found = tests.and_then(|tests| {
            record(&tests, &copy, |test| mutant.is_of_its_lab(test), views, options)
        });
        clean.fetch_and(report(&mutant.id(), found), Ordering::Relaxed);
        Ok(())
    })?;
    let mut clean = clean.into_inner();
    if options.only.is_empty() {
        for name in options.in_shard(third_party::names(&options.root)?) {
            let folder = third_party::lay_out(&options.root, &name, sources)?;
            let copy = WorkingCopy::at(folder, sources);
            let found = copy
                .build(sources.labs.of_part("3A").context("there is no Lab 3")?)
                .and_then(|tests| record(&tests, &copy, |_| true, &["yes", "no"], options));
            clean &= report(&name, found);
        }
    }
    Ok(clean)
}

/// Records the tests whose names `is_chosen` accepts. Returns the number of runs, and what their timelines report.
fn record(
    tests: &Tests,
    copy: &WorkingCopy,
    is_chosen: impl Fn(&str) -> bool,
    views: &[&str],
    options: &Options,
) -> Result<(usize, Vec<String>)> {
    let (mut runs, mut found) = (0, Vec::new());
    for test in tests.binary.graded()?.iter().filter(|test| is_chosen(test)) {
        for view in views {
            let tests = tests.clone().with("LAB_RUNS", options.runs);
            let tests = tests.with("LAB_TRACE", "always").with("LAB_VIEW", view);
            let records = copy.record(&tests, test, options.limit())?;
            ensure!(!records.is_empty(), "{test} did not finish");
            for (record, page) in records {
                let page = page.context("a run has no timeline")?;
                let run = read_run(&page)?;
                let _ = fs::remove_file(&page);
                runs += 1;
                if let Some(refusal) = labspec::check(&run).refusal {
                    found.push(format!("{test} {}, view {view}: {refusal}", record.seed));
                }
                for finding in Postmortem::of(&run).findings {
                    found.push(format!("{test} {}, view {view}: {}", record.seed, finding.text));
                }
            }
        }
    }
    Ok((runs, found))
}

/// Prints the result, and returns true if nothing was reported.
fn report(name: &str, found: Result<(usize, Vec<String>)>) -> bool {
    let (text, clean) = match found {
        Err(error) => (format!("NOT RUN: {error:#}"), false),
        Ok((runs, found)) if found.is_empty() => {
            (format!("no violations in {runs} runs"), runs > 0)
        }
        Ok((runs, found)) => {
            let list = found.join("\n    ");
            (format!("{} FALSE POSITIVES in {runs} runs\n    {list}", found.len()), false)
        }
    };
    print(&format!("{name:<31} {text}\n"));
    clean
}
