//! Runs the tests of 4A to 4D on correct Rafts, with the reference services. A service's test must not judge its Raft.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context as _, Result, ensure};
use labrecord::Verdict;
use labstudent::print::print;

use crate::Options;
use crate::mutant::Mutant;
use crate::runs::Tests;
use crate::sources::Sources;

/// Prints a line for each Raft and lab. Returns true if all runs passed.
pub(crate) fn run(options: &Options, rafts: &[&Mutant], sources: &Sources) -> Result<bool> {
    let sources = &sources.with_reference_services();
    let mut pairs = Vec::new();
    for part in ["4A", "4C"] {
        let mut lab = sources.labs.of_part(part).context(part)?.clone();
        // The designs are in the folder of Lab 3.
        lab.mutants.clone_from(&rafts[0].lab.mutants);
        pairs.extend(rafts.iter().map(|&raft| Mutant { lab: lab.clone(), ..raft.clone() }));
    }
    let passed = AtomicUsize::new(0);
    let all = Vec::from_iter(&pairs);
    options.copy(sources)?.test_in_parallel(options.jobs(), &all, |pair, tests| {
        let name = format!("{}, Lab {}", pair.id(), pair.lab.name);
        match tests.and_then(|tests| check(&tests, pair, options)) {
            Ok(runs) => {
                passed.fetch_add(1, Ordering::Relaxed);
                print(&format!("ok      {name}: {runs} runs\n"));
            }
            Err(error) => print(&format!("FAILED  {name}: {error:#}\n")),
        }
        Ok(())
    })?;
    let passed = passed.into_inner();
    print(&format!("{passed} of {} pass\n", pairs.len()));
    Ok(passed == pairs.len())
}

/// Returns the number of runs, or an error with one failure of each test that has any.
fn check(tests: &Tests, pair: &Mutant, options: &Options) -> Result<usize> {
    let records = tests.records(pair, options)?;
    let mut failures = BTreeMap::new();
    for run in records.iter().filter(|run| run.verdict != Verdict::Pass) {
        let title = run.signature.as_deref().unwrap_or_default();
        failures.insert(&run.test, format!("{} on seed {} ({title})", run.test, run.seed));
    }
    ensure!(failures.is_empty(), "{}", failures.into_values().collect::<Vec<_>>().join(", "));
    Ok(records.len())
}
