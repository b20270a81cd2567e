//! Decides the order in which the tree of choices is explored. A *choice point* is an event at which a fault can be
//! forced. A *choice* is one such fault.
//!
//! Nothing here depends on a cluster: the caller performs the run that [`Frontier::next`] returns, and then reports the
//! choice points that the run encountered.
//!
//! ```text
//!  ─●──●──●──●──●──▶            0 deviations: the usual run, with five points
//!   │  │  │  │  └──●──▶         1: something else at one of them; what comes after it may differ
//!   │  │  │  └──●──●──▶
//!   :  :  └──●──●──▶
//!              └──▶             2: and something else once more, after that
//! ```
//!
//! A forced choice is also called a *deviation*. The run with no forced choices comes first, then all runs with one,
//! then all with two, and so on up to the limit. The first run to fail therefore has as few forced choices as possible.
//! Each run starts a fresh simulation.

use std::collections::VecDeque;

use labrt::collections::HashSet;
use labworld::forced::{Choice, ForcedChoice, Point};

use crate::method::Limits;

/// The queue of choice lists that remain to be tried, shortest first.
#[derive(Debug)]
pub struct Frontier {
    limits: Limits,
    /// The queued runs at the current depth. Each is a list of `depth` forced choices.
    now: VecDeque<Vec<ForcedChoice>>,
    /// The queued runs at the next depth. Each is a list of `depth + 1` forced choices.
    next: VecDeque<Vec<ForcedChoice>>,
    depth: usize,
    /// The (state, choice) pairs that have been tried or queued.
    tried: HashSet<(u64, Choice)>,
    states: HashSet<u64>,
    levels: Vec<Level>,
}

/// Statistics for all runs that force the same number of choices.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Level {
    /// The number of runs.
    pub runs: u64,
    /// The total number of choice points in these runs. Only the points after a run's last forced choice are counted.
    pub points: u64,
    /// The total number of choices offered at the points counted in `points`.
    pub choices: u64,
    /// How many of the offered choices were skipped as repeats. A choice is a repeat if it has already been offered in
    /// the same state.
    pub repeated: u64,
}

impl Frontier {
    /// Creates a frontier whose first run forces no choices.
    #[must_use]
    pub fn new(limits: Limits) -> Frontier {
        Frontier {
            limits,
            now: VecDeque::from([Vec::new()]),
            next: VecDeque::new(),
            depth: 0,
            tried: HashSet::default(),
            states: HashSet::default(),
            levels: vec![Level::default()],
        }
    }

    /// Returns the choices to force in the next run, or `None` if the exploration is over.
    #[expect(clippy::should_implement_trait, reason = "each run decides what follows")]
    pub fn next(&mut self) -> Option<Vec<ForcedChoice>> {
        if self.runs() >= self.limits.runs {
            return None;
        }
        if self.now.is_empty() {
            std::mem::swap(&mut self.now, &mut self.next);
            self.depth += 1;
            if !self.now.is_empty() {
                self.levels.push(Level::default());
            }
        }
        let run = self.now.pop_front()?;
        self.levels[self.depth].runs += 1;
        Some(run)
    }

    /// Records a run's choice points, and queues the new runs that branch off at those points.
    ///
    /// `run` lists the choices that were forced. `points` must list every choice point since the start of the run.
    pub fn met(&mut self, run: &[ForcedChoice], points: &[Point]) {
        let after = run.last().map_or(0, |last| last.point);
        let level = &mut self.levels[self.depth];
        let numbered = (1..).zip(points).filter(|(number, _)| *number > after);
        // Queue the branches from the latest point first, as a depth-first search would.
        for (point, Point { state, choices, .. }) in numbered.collect::<Vec<_>>().into_iter().rev()
        {
            level.points += 1;
            self.states.insert(*state);
            for choice in *choices {
                level.choices += 1;
                if !self.tried.insert((*state, *choice)) {
                    level.repeated += 1;
                } else if run.len() < self.limits.deviations {
                    let next = ForcedChoice { point, choice: *choice };
                    self.next.push_back(run.iter().copied().chain([next]).collect());
                }
            }
        }
    }

    /// Returns the number of runs so far.
    #[must_use]
    pub fn runs(&self) -> u64 {
        self.levels.iter().map(|level| level.runs).sum()
    }

    /// Returns the number of distinct states seen so far.
    #[must_use]
    pub fn states(&self) -> usize {
        self.states.len()
    }

    /// Returns the statistics for each level, indexed by the number of forced choices.
    #[must_use]
    pub fn levels(&self) -> &[Level] {
        &self.levels
    }

    /// Returns the largest `n` such that every run with `n` forced choices has been tried. Returns `None` if nothing
    /// has run yet.
    #[must_use]
    pub fn exhausted(&self) -> Option<usize> {
        match (self.now.is_empty(), self.next.is_empty()) {
            (true, true) => Some(self.limits.deviations),
            (true, false) => Some(self.depth),
            (false, _) => self.depth.checked_sub(1),
        }
    }
}
