//! What must hold once the faults of a generated run are over.

use labrt::rand::Rng;
use labrt::time::Duration;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::Part;
use super::requests::other_voters;
use crate::{ExtCluster, SLOW_TRANSFER};

/// The longest time for which a message of a scene, or of its background, may still be under way.
const LATEST: Duration = Duration::from_secs(3);

pub(super) fn play(cluster: &ExtCluster, part: Part, dice: &mut Rng) {
    cluster.expect_recovery();
    if part >= Part::Membership {
        // A change that was begun under the faults ends here at the latest.
        let latest = cluster.configuration();
        let (voters, learners) = (Vec::from_iter(latest.voters), Vec::from_iter(latest.learners));
        cluster.expect_members(&voters, &learners);
    }
    if matches!(part, Part::PreVote | Part::Rivals) {
        cluster.expect_quiet_recovery();
        return;
    }

    // A late TimeoutNow could still replace the leader.
    cluster.sleep(LATEST);
    let leader = cluster.expect_calm();
    let voter = cluster.voters().choose(dice).copied().unwrap_or(leader);
    match part {
        Part::Transfer if voter != leader => cluster.expect_transfer(leader, voter, SLOW_TRANSFER),
        Part::Reads => {
            let hint = "what remains of earlier reads, rounds and terms when a server leads again";
            cluster.expect_read(leader, "all faults are over", hint);
        }
        Part::Membership if dice.random_bool(0.6) => cluster.expect_to_know_the_members(voter),
        Part::Membership => {
            let leader = cluster.expect_members(&other_voters(&cluster.configuration(), dice), &[]);
            cluster.expect_majorities_to_decide(leader, dice);
        }
        _ => {}
    }
}
