//! Explores one test on one seed, and reports the result.

use std::fmt::Write as _;

use labrecord::Seed;
use labrt::sim::Engine;
use labtester::choices::Subset;
use labtester::forced::Point;
use labtester::text::at;

use super::frontier::{Frontier, Limits};
use crate::artefacts;
use crate::replay::Replay;
use crate::run::{How, Run, Test};
use crate::settings::Settings;

pub(crate) struct Found {
    walk: Frontier,
    /// The first run that failed, with its forced choices.
    failed: Option<Subset>,
    wall: std::time::Duration,
}

/// Runs the test with one list of forced choices after another, until a run fails, or all lists within
/// the limits have been tried. Does nothing on the wall clock, where choices cannot be forced.
pub(crate) fn search(test: &Test, seed: Seed, settings: &Settings, limits: Limits) -> Found {
    #[expect(clippy::disallowed_methods, reason = "wall time, outside the runs")]
    let began = std::time::Instant::now();
    let mut walk = Frontier::new(limits);
    let mut failed = None;
    while settings.engine == Engine::Simulated
        && let Some(deviations) = walk.next()
    {
        let forced = deviations.iter().map(|choice| (choice.point, choice.choice)).collect();
        let kept = Subset { forced, ..Subset::EVERYTHING };
        let how = How { kept, quiet: true, ..How::usual(settings) };
        let run = test.run(seed, &how);
        walk.met(&deviations, &run.happened.points);
        if run.failure.is_some() {
            failed = Some(how.kept);
            break;
        }
    }
    Found { walk, failed, wall: began.elapsed() }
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

impl Found {
    pub(crate) fn kept(&self) -> Subset {
        self.failed.clone().unwrap_or(Subset::EVERYTHING)
    }

    /// Writes the file for `LAB_REPLAY`, and returns its path.
    pub(crate) fn keep(&self, test: &Test, seed: Seed, run: &Run) -> String {
        let fails = run.failure.as_ref().map_or_else(String::new, |failure| failure.title.clone());
        let replay = Replay { test: test.name.clone(), seed, fails, kept: self.kept() };
        artefacts::replay(test, seed, &replay.with_points(&run.happened.points))
    }

    /// Describes what was covered: one line in total, and one for each number of forced choices.
    pub(crate) fn coverage(&self) -> String {
        let (walk, seconds) = (&self.walk, self.wall.as_secs_f64());
        let mut text = format!("{} runs, {} states, {seconds:.1} s; ", walk.runs(), walk.states());
        let _ = match (&self.failed, walk.exhausted()) {
            (Some(kept), _) => {
                write!(text, "one with {} forced choices failed", kept.forced.len())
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
}
