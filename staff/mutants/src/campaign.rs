//! Runs many patches: reuses kept results, and builds the other patches together where possible.

use std::collections::BTreeMap;
use std::fs;

use anyhow::{Context as _, Result};
use labstudent::print::print;
use parking_lot::Mutex;

use crate::detection_rate::DetectionRate;
use crate::mutant::Mutant;
use crate::outcome::{self, PatchResult};
use crate::runs::Tests;
use crate::sources::Sources;
use crate::{Options, matrix};

/// Runs the patches, prints a line about each, and returns the results in the same order. With a `matrix`, it only
/// confirms that the bugs are still found, and keeps no results.
pub(crate) fn run<'a>(
    options: &Options,
    mutants: &[&'a Mutant],
    sources: &Sources,
    matrix: Option<&str>,
    line: impl Fn(&Mutant, &PatchResult) -> String + Sync,
) -> Result<Vec<(&'a Mutant, PatchResult)>> {
    let folder = options.place().join("results");
    fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
    let found: Mutex<BTreeMap<String, PatchResult>> = Mutex::default();
    let add = |mutant: &Mutant, outcome: PatchResult| {
        print(&line(mutant, &outcome));
        found.lock().insert(mutant.id(), outcome);
    };
    let key = |mutant: &Mutant| sources.key(mutant) + options.fresh.as_deref().unwrap_or_default();
    let mut open = Vec::new();
    for &mutant in mutants {
        let kept = if options.recorded {
            outcome::read_any(&folder, mutant)
        } else if options.again || options.tests.is_some() {
            None
        } else {
            outcome::read(&folder, mutant, &key(mutant), options.runs_of(mutant))
        };
        match kept {
            Some(outcome) => add(mutant, outcome),
            None if options.recorded => {}
            None => open.push(mutant),
        }
    }

    // With fewer patches than jobs, the spare jobs run several tests of a patch at once.
    let jobs_per_patch = options.jobs().div_ceil(open.len().max(1));
    options.copy(sources)?.test_in_parallel(options.jobs(), &open, |mutant, tests| {
        // Unless it is strict, `view` changes no verdict (`make fairness`), and costs time.
        let view = if mutant.only_view.is_some() { "strict" } else { "no" };
        let outcome = tests
            .map(|tests| Tests { jobs: jobs_per_patch, ..tests.with("LAB_VIEW", view) })
            .and_then(|tests| examine(&tests, mutant, matrix, options))
            .unwrap_or_else(|error| PatchResult::NotRun { problem: format!("{error:#}") });
        if matrix.is_none() && options.tests.is_none() {
            outcome::write(&folder, mutant, &key(mutant), &outcome);
        }
        add(mutant, outcome);
        Ok(())
    })?;
    let mut found = found.into_inner();
    Ok(mutants.iter().filter_map(|&mutant| Some((mutant, found.remove(&mutant.id())?))).collect())
}

/// Runs the tests of a patch, and measures its detection rate if it is a bug that loses points.
fn examine(
    tests: &Tests,
    mutant: &Mutant,
    matrix: Option<&str>,
    options: &Options,
) -> Result<PatchResult> {
    let mut outcome = match matrix {
        Some(matrix) => tests.confirm(mutant, matrix, options)?,
        None => tests.try_out(mutant, options)?,
    };
    let has_rate = mutant.is_buggy() && !mutant.loses_no_points() && !options.tries_edits();
    if has_rate && let PatchResult::Failed { failed, detection_rate } = &mut outcome {
        let mut known =
            [failed.clone(), matrix::lines_of(matrix.unwrap_or_default(), mutant)?].concat();
        known.sort_by(|a, b| a.wall_seconds.total_cmp(&b.wall_seconds));
        let known: Vec<String> = known.into_iter().map(|failed| failed.test).collect();
        *detection_rate = Some(DetectionRate::measure(tests, mutant, &known, options)?);
    }
    Ok(outcome)
}
