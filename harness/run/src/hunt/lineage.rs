//! Lineage-driven fault injection (Alvaro et al., SIGMOD 2015): faults are aimed at the reasons for a success.
//!
//! The success is the first commit of a run, and its lineage is the chain of messages and saves that led to it. Each
//! link is cut in turn. If the cluster then succeeds in another way, each link of the new chain is cut as well. So the
//! smallest sets of faults that could prevent or undo the commit come first.

use labrecord::Seed;
use labworld::forced::{Choice, Point, Trigger};

use super::input::Input;
use crate::search::{Frontier, Limits};

pub(super) struct Lineage {
    seed: Seed,
    frontier: Frontier,
}

impl Lineage {
    pub(super) fn new(seed: Seed) -> Lineage {
        Lineage { seed, frontier: Frontier::new(Limits { runs: u64::MAX, deviations: 4 }) }
    }

    pub(super) fn next(&mut self) -> Option<Input> {
        let forced = self.frontier.next()?.iter().map(|cut| (cut.point, cut.choice)).collect();
        Some(Input { seed: self.seed, forced })
    }

    /// Records the points of the run that [`next`](Self::next) returned.
    pub(super) fn met(&mut self, input: &Input, points: &[Point]) {
        let commit = points.iter().position(|point| matches!(point.what, Trigger::Applied { .. }));
        let before = &points[..commit.map_or(0, |commit| commit + 1)];
        let mut cuts: Vec<Point> =
            before.iter().map(|point| Point { choices: &[], ..*point }).collect();
        let mut link = commit;
        while let Some(position) = link {
            let point = &mut cuts[position];
            point.choices = match point.what {
                Trigger::Message { .. } => &[Choice::Lose],
                Trigger::Applied { .. } => &[Choice::CheckDisks, Choice::Crash],
                _ => &[Choice::Crash, Choice::Restart],
            };
            // Equal outlines do not mean equal states, so no cut counts as a repetition.
            point.state = (self.frontier.runs() << 32) + position as u64;
            link = (point.cause as usize).checked_sub(1);
        }
        self.frontier.met(&input.choices().collect::<Vec<_>>(), &cuts);
    }
}
