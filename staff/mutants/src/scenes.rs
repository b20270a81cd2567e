//! Counts how often the scenes of the graded tests reach their decisive moments, for each correct solution.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Result, ensure};
use labrecord::Verdict;
use labstudent::print::print;

use crate::Options;
use crate::mutant::Mutant;
use crate::runs::Tests;
use crate::sources::Sources;

/// The percentage of its attempts in which a scene should reach its moment.
const GOAL: u64 = 80;

/// Prints the counts and the tester's notes for each solution. Returns true if all runs passed.
pub(crate) fn run(options: &Options, correct: &[&Mutant], sources: &Sources) -> Result<bool> {
    let passed = AtomicBool::new(true);
    options.copy(sources)?.test_in_parallel(options.jobs(), correct, |mutant, tests| {
        let text = tests.and_then(|tests| count(&tests, mutant, options)).unwrap_or_else(|error| {
            passed.store(false, Ordering::Relaxed);
            format!("  FAILED {error:#}\n")
        });
        print(&format!("{}\n{text}", mutant.id()));
        Ok(())
    })?;
    Ok(passed.into_inner())
}

fn count(tests: &Tests, mutant: &Mutant, options: &Options) -> Result<String> {
    let (mut moments, mut notes) = (BTreeMap::<String, [u64; 2]>::new(), BTreeSet::new());
    for record in tests.records(mutant, options)? {
        let (test, seed) = (&record.test, record.seed);
        ensure!(record.verdict == Verdict::Pass, "{test} {seed}: {:?}", record.signature);
        let mut add = |moment: &str, reached, missed| {
            let counts = moments.entry(moment.to_owned()).or_default();
            *counts = [counts[0] + reached, counts[1] + missed];
        };
        // A test is rerun until its coverage conditions are met.
        add(test, 1, record.coverage.get("runs-for-a-premise").copied().unwrap_or_default());
        for (name, &times) in &record.coverage {
            match name.split_once('/') {
                Some(("reached", moment)) => add(moment, times, 0),
                Some(("missed", moment)) => add(moment, 0, times),
                _ => {}
            }
        }
        notes.extend(record.notes().map(|note| format!("  note: {note}\n")));
    }
    let mut text = String::new();
    for (moment, [reached, missed]) in moments.iter().filter(|(_, [_, missed])| *missed > 0) {
        let (tried, percent) = (reached + missed, 100 * reached / (reached + missed));
        let mark = if percent < GOAL { "LOW" } else { "" };
        writeln!(text, "  {mark:3} {percent:3} % of {tried:5}  {moment}")?;
    }
    let always = moments.values().filter(|[_, missed]| *missed == 0).count();
    writeln!(text, "      100 % for {always} others")?;
    text.extend(notes);
    Ok(text)
}
