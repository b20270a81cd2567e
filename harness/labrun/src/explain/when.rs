//! Implements `LAB_WHEN`, which estimates when a failure became likely. It branches the run at several points in time,
//! and counts how many continuations from each point fail in the same way. See [`labpage::risk`].

use labpage::risk::{self, Sample};
use labrecord::model::micros;
use labrecord::{RunRecord, Seed};
use labrt::sim::Fork;
use labrt::time::Duration;
use labsupervisor::variables::is_set;
use labsupervisor::worker;

use crate::run::repeat::{Allowance, in_parallel, workers};
use crate::run::{Run, RunOptions, TestCase};
use crate::settings::{Settings, Timelines};

/// The number of forks in one sample. A sample forks the run at one point in time, to estimate the failure rate from
/// that point on.
///
/// Every sample uses the same `Fork::branch` values, and thus the same random numbers. Two samples therefore differ
/// only if the run made a random choice between their fork points.
const RUNS: u32 = 30;

/// The `LAB_WHEN` analysis is skipped unless its budget of simulation steps is enough for this many runs.
const FEWEST: u32 = 4 * RUNS;

/// Returns `true` if the samples pinpoint the moment at which the failure became likely. Like [`risk::of`], this
/// ignores a jump in the failure rate if the jump starts from the sample at time 0.
pub(crate) fn has_moment(samples: &[Sample]) -> bool {
    let jumps =
        samples.array_windows().filter_map(|&[from, to]| Some((from.jump_to(to)?, to.at, from.at)));
    let later = jumps.filter(|(_, _, from)| *from > 0);
    later.max().is_some_and(|(_, to, from)| risk::is_narrow(&(from..to + 1)))
}

/// Returns `true` if the analysis applies to this run, and `budget` is enough for it.
pub(crate) fn is_feasible(run: &Run, budget: Duration) -> bool {
    run.is_worth_analysing() && Allowance::of(budget).affords(FEWEST, run)
}

/// Makes the report say so if the user has asked for this analysis, and it has found nothing.
pub(crate) fn admit_no_result(record: &mut RunRecord, settings: &Settings, run: &Run) {
    let Some(budget) = settings.when.filter(|_| run.failure.is_some() && is_set("LAB_WHEN")) else {
        return;
    };
    let why = if !run.is_worth_analysing() || record.does_not_repeat.is_some() {
        "the search does not apply to this kind of failure"
    } else if settings.timelines == Timelines::Never {
        "the search needs the timeline, which LAB_TRACE turns off"
    } else if is_feasible(run, budget) {
        "the search found no single event that made this failure likely"
    } else {
        "this run is too long for the search. Set LAB_WHEN to more seconds"
    };
    record.lost.get_or_insert_with(|| format!("unknown: {why}"));
}

/// Estimates, for several times in a failed run, how likely the failure is from that time on. Takes as many samples as
/// the budget of simulation steps permits. Returns no samples if the run passed or `LAB_WHEN` is off.
pub(crate) fn samples(case: &TestCase, seed: Seed, options: &RunOptions, run: &Run) -> Vec<Sample> {
    let Some(budget) = options.settings.when.filter(|budget| is_feasible(run, *budget)) else {
        return Vec::new();
    };
    let allowance = Allowance::of(budget);
    worker::progress("finding when the failure became likely (LAB_WHEN=no to skip)");
    let fails = |at, branch: u32| {
        let fork = Some(Fork { at: Duration::from_micros(at), branch: branch.into() });
        let continued = case.play_with_spec(seed, &RunOptions { fork, ..options.repeating(run) });
        allowance.charge(&continued);
        continued.signature == run.signature
    };
    let (end, workers) = (micros(run.ended.unwrap_or(run.report.virtual_time)), workers());
    risk::sample(end, |at| {
        if !allowance.affords(RUNS, run) {
            return None;
        }
        let counts: Vec<u32> = in_parallel(0..workers, |worker| {
            let branches = (0..RUNS).skip(worker).step_by(workers);
            branches.map(|branch| u32::from(fails(at, branch))).sum()
        });
        Some(Sample { at, runs: RUNS, failures: counts.into_iter().sum() })
    })
}
