//! Chooses the gaps at which a stress test suspends a solution's tasks. A *gap* is the window between two critical
//! sections (see `labrt::sim::Gap`).
//!
//! This code runs on nearly every step of a stress test. It lives here rather than in `labstress` because that crate is
//! compiled without optimization.

use labrt::rand::{Rng, Stream};
use labrt::sim::Opening;
use parking_lot::Mutex;
use rand::RngExt as _;

/// A list of the gaps that tasks have reached in this run. A *gap* is the window between two critical sections. The
/// gaps are numbered in the order in which they were first reached.
///
/// Random decisions are keyed by these numbers. If they were keyed by source line, every edit to the solution would
/// change the run.
#[derive(Debug)]
pub struct Sites {
    fate: Stream,
    share: f64,
    known: Mutex<Vec<Site>>,
}

#[derive(Debug)]
struct Site {
    opening: Opening,
    is_unlock: bool,
    /// Whether this run may suspend tasks at this gap. Each run excludes some gaps, so that tasks can reach the
    /// remaining gaps without being suspended on the way.
    is_chosen: bool,
    visits: u64,
}

impl Sites {
    /// Creates an empty list of gaps. Tasks may be suspended at only some gaps, and `share` is the fraction of such
    /// gaps, from 0 to 1.
    pub fn new(fate: Stream, share: f64) -> Sites {
        Sites { fate, share, known: Mutex::default() }
    }

    /// Decides whether to suspend the current task at `opening`, a gap between two critical sections. If so, returns an
    /// RNG for the suspension's random choices.
    ///
    /// The probability falls with each visit to the gap. A rarely reached gap, such as one in election code, therefore
    /// gets about as many suspensions as a frequently reached one in heartbeat code.
    pub fn draw_stop(&self, opening: Opening, is_unlock: bool) -> Option<Rng> {
        let mut sites = self.known.lock();
        let line = opening.gap.after.line();
        let is_same = |site: &Site| {
            site.opening.gap.after.line() == line
                && site.is_unlock == is_unlock
                && site.opening == opening
        };
        let number = sites.iter().position(is_same).unwrap_or_else(|| {
            let is_chosen = self.fate.at(sites.len() as u64).random_bool(self.share);
            sites.push(Site { opening, is_unlock, is_chosen, visits: 0 });
            sites.len() - 1
        });
        let site = &mut sites[number];
        if !site.is_chosen {
            return None;
        }
        site.visits += 1;
        let mut rng = self.fate.at((site.visits << 16) + number as u64);
        (rng.random_range(0..site.visits + 5) < 3).then_some(rng)
    }
}
