//! Chooses the gaps of a solution at which a stress test stops tasks.
//!
//! Nearly every step of such a run asks. So this is here, and not in `labstress`, which is not optimized.

use labrt::rand::{Rng, Stream};
use labrt::sim::Opening;
use parking_lot::Mutex;
use rand::RngExt as _;

/// The gaps that a run has met, numbered in that order. Line numbers would change the run with every edit.
#[derive(Debug)]
pub struct Sites {
    fate: Stream,
    share: f64,
    known: Mutex<Vec<Site>>,
}

#[derive(Debug)]
struct Site {
    opening: Opening,
    /// `false` if this run never stops there, so that the other gaps are reached in the usual way.
    is_chosen: bool,
    visits: u64,
}

impl Sites {
    /// Creates the list of a run in which tasks stop at this `share` of the gaps.
    pub fn new(fate: Stream, share: f64) -> Sites {
        Sites { fate, share, known: Mutex::default() }
    }

    /// Returns the random numbers of a stop, if the running task stops here. The first visits of a gap are the
    /// likeliest, so that one in an election has about as many stops as one in a heartbeat.
    pub fn draw_stop(&self, opening: Opening) -> Option<Rng> {
        let mut sites = self.known.lock();
        let line = opening.gap.after.line();
        let is_same =
            |site: &Site| site.opening.gap.after.line() == line && site.opening == opening;
        let number = sites.iter().position(is_same).unwrap_or_else(|| {
            let is_chosen = self.fate.at(sites.len() as u64).random_bool(self.share);
            sites.push(Site { opening, is_chosen, visits: 0 });
            sites.len() - 1
        });
        let site = &mut sites[number];
        if !site.is_chosen {
            return None;
        }
        site.visits += 1;
        let mut dice = self.fate.at((site.visits << 16) + number as u64);
        (dice.random_range(0..site.visits + 5) < 3).then_some(dice)
    }
}
