//! The election scenarios that 3A enumerates. Elections are short, so every seed can cover all of them.
//!
//! The scenarios observe only `get_state` and the sender and receiver of each message. A solution that deviates from
//! the script is not penalized, because a [`race`] expects no particular outcome. Bugs are caught by the checker, and
//! by the recovery check that ends every generated run.

mod defeat;
mod race;

use std::fmt;

use labrecord::Seed;

use self::race::{Activity, Interference};
use super::director::Director;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::generated) enum Scenario {
    Race { servers: usize, activity: Activity, interference: Interference },
    Defeat,
}

impl Scenario {
    fn all() -> impl Iterator<Item = Scenario> {
        use Activity::{Campaigning, CandidateSteppingDown, LeaderSteppingDown, Voting};
        use Interference::{OwnElection, RivalInNextTerm, RivalInSameTerm, TwoRivals};
        let race =
            |servers, activity, interference| Scenario::Race { servers, activity, interference };

        // With three servers, a single wrongly granted vote is enough to elect two leaders.
        let basic =
            [Campaigning, Voting, LeaderSteppingDown, CandidateSteppingDown].map(|activity| {
                [RivalInSameTerm, RivalInNextTerm, OwnElection]
                    .map(|disturbance| race(3, activity, disturbance))
            });
        basic.into_iter().flatten().chain([
            // With two candidates, a buggy server's concurrent vote handlers can mix up their replies.
            race(3, Voting, TwoRivals),
            // These races catch a candidate that counts one vote twice. They use five servers, because the bug only
            // shows when a candidate needs two votes besides its own.
            race(5, Campaigning, RivalInSameTerm),
            race(5, Campaigning, OwnElection),
            // In this race, one server (the rival) campaigns in the next term, and a second candidate must compete with
            // it. The first term's winner cannot be that candidate, because leaders do not campaign. With five servers,
            // there is a spare one for the role.
            race(5, Voting, RivalInNextTerm),
            Scenario::Defeat,
        ])
    }

    pub(in crate::generated) fn count() -> u64 {
        Scenario::all().count() as u64
    }

    /// Returns the scenario that a seed selects, or `None` if the seed belongs to another kind of run.
    pub(in crate::generated) fn of(seed: u64) -> Option<Scenario> {
        Scenario::all().nth(usize::try_from(Seed(seed).case()?).ok()?)
    }

    pub(in crate::generated) fn servers(self) -> usize {
        match self {
            Scenario::Race { servers, .. } => servers,
            Scenario::Defeat => 3,
        }
    }

    pub(in crate::generated) fn run(self, director: &Director<'_>) {
        let servers = director.shuffled();
        match self {
            Scenario::Race { activity, interference, .. } => {
                race::enumerate(director, &servers, activity, interference);
            }
            Scenario::Defeat => defeat::check(director, &servers),
        }
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Scenario::Race { activity, interference, .. } => {
                write!(
                    f,
                    "a task is paused while its server {activity}, and resumes after {interference}"
                )
            }
            Scenario::Defeat => f.write_str("a candidate hears from the winner of its term"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cases_cover_every_scenario_and_take_no_ordinary_seed() {
        let seeds = (0..Scenario::count()).map(|case| Seed(u64::MAX).with_case(case).0);
        assert!(seeds.filter_map(Scenario::of).eq(Scenario::all()));
        assert_eq!([0, u32::MAX.into(), u64::MAX].map(Scenario::of), [None; 3]);
    }
}
