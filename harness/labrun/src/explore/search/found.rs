//! Runs a systematic exploration of one test on one seed, and summarizes the result.

use std::fmt::Write as _;

use labrecord::Seed;
use labrt::sim::Engine;
use labworld::forced::{Forced, Point};
use labworld::text::at;

use super::frontier::Frontier;
use crate::method::Limits;
use crate::run::repeat::now;
use crate::run::{RunOptions, TestCase};
use crate::settings::Settings;

/// The maximum number of runs in a search that nobody asked for. It then takes about as long as a graded test.
const BRIEF_RUNS: u64 = 100;

/// The result of a search: the failing run (or an arbitrary run if none failed), and a coverage summary.
pub(crate) struct Found {
    pub(crate) seed: Seed,
    pub(crate) forced: Forced,
    /// If the run failed, the failure's signature: a string that similar failures share.
    pub(crate) signature: Option<String>,
    /// `true` if the run must be checked against the formal specification when it is replayed.
    pub(crate) spec: bool,
    pub(crate) summary: String,
}

/// Runs the test with successive lists of forced choices, until a run fails or every list within the limits has been
/// tried. Does nothing if the test runs in real time, because choices can only be forced in a simulation.
pub(crate) fn search(case: &TestCase, seed: Seed, settings: &Settings, usual: Limits) -> Found {
    let began = now();
    let runs =
        if case.explores_briefly(settings) { usual.runs.min(BRIEF_RUNS) } else { usual.runs };
    let mut walk = Frontier::new(Limits {
        runs: settings.search_runs.unwrap_or(runs),
        deviations: settings.deviations.unwrap_or(usual.deviations),
    });
    let (mut failed, mut signature) = (None, None);
    while settings.engine == Engine::Simulated
        && let Some(deviations) = walk.next()
    {
        let forced = deviations.iter().map(|choice| (choice.point, choice.choice)).collect();
        let options = RunOptions { quiet: true, ..RunOptions::forcing(forced, settings) };
        let run = case.play_with_spec(seed, &options);
        walk.met(&deviations, &run.happened.points);
        if run.failure.is_some() {
            (failed, signature) = (Some(options.kept.forced), run.signature);
            break;
        }
    }
    let summary = summary(&walk, failed.as_ref(), began.elapsed().as_secs_f64());
    Found { seed, forced: failed.unwrap_or_default(), signature, spec: settings.spec, summary }
}

/// Describes the choices that were forced. Returns an empty list if there were none.
pub(crate) fn list(points: &[Point]) -> Vec<String> {
    let chosen: Vec<_> = (1..).zip(points).filter(|(_, point)| point.chosen.is_some()).collect();
    if chosen.is_empty() {
        return Vec::new();
    }
    let mut text = format!("forced {} of {} choices:", chosen.len(), points.len());
    for (number, point) in chosen {
        let _ = write!(text, "\n               {number:>3}  {point}, {}", at(point.at));
    }
    vec![text]
}

/// Summarizes how much the search covered. The first line has the totals. Each later line covers the runs with a given
/// number of forced choices: zero, then one, and so on.
fn summary(walk: &Frontier, failed: Option<&Forced>, seconds: f64) -> String {
    let mut text = format!("{} runs, {} states, {seconds:.1} s; ", walk.runs(), walk.states());
    let _ = match (failed, walk.exhausted()) {
        (Some(forced), _) => {
            write!(text, "a run with {} forced choices failed", forced.len())
        }
        (None, None) => write!(text, "not exhausted"),
        (None, Some(all)) => write!(text, "exhausted up to {all} forced choices"),
    };
    for (forced, level) in walk.levels().iter().enumerate() {
        let _ = write!(
            text,
            "\n               {forced} forced: {} runs, {} points with {} choices, {} of them new",
            level.runs,
            level.points,
            level.choices,
            level.choices - level.repeated
        );
    }
    text
}
