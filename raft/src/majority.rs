//! Majorities. Any two of them share a server, so a term has at most one leader (§5.2), and every leader has all
//! committed entries (§5.4.1).

use std::collections::BTreeSet;

use raftapi::ServerId;

use crate::state::State;

impl State {
    /// Returns the highest value that a majority of the voters has reached, given this server's and the others'.
    /// Every decision by a majority is made here.
    pub(crate) fn reached_by_majority<T: Ord + Copy + Default>(
        &self,
        own: T,
        of_other: impl Fn(ServerId) -> T,
    ) -> T {
        let value = |voter| if voter == self.me { own } else { of_other(voter) };
        let voters = &self.configuration.voters;
        // lab 6: from here
        // In joint consensus, each set needs its own majority. A leader counts only in a set that it is in (§6).
        if self.configuration.is_joint() {
            return median(voters, value).min(median(&self.configuration.old_voters, value));
        }
        // lab 6: to here
        median(voters, value)
    }

    /// Returns `true` if a majority of the voters is among `servers`.
    pub(crate) fn is_majority(&self, servers: &BTreeSet<ServerId>) -> bool {
        self.reached_by_majority(servers.contains(&self.me), |voter| servers.contains(&voter))
    }

    /// Returns `true` if this server alone is a majority.
    pub(crate) fn is_only_voter(&self) -> bool {
        self.reached_by_majority(true, |_| false)
    }
}

/// Returns the highest value that more than half of `voters` have reached: 5 for 2, 5, 7, and for 2, 5, 7, 9.
fn median<T: Ord + Copy + Default>(
    voters: &BTreeSet<ServerId>,
    value: impl Fn(ServerId) -> T,
) -> T {
    let values = || voters.iter().map(|&voter| value(voter));
    let mut highest = T::default();
    for wanted in values() {
        if wanted > highest && values().filter(|&has| has >= wanted).count() > voters.len() / 2 {
            highest = wanted;
        }
    }
    highest
}
