//! What must hold once the faults of a generated run are over.

use labrt::rand::Rng;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::Part;
use super::requests::other_voters;
use crate::ending::LATEST;
use crate::{ExtCluster, SLOW_TRANSFER};

pub(super) fn play(cluster: &ExtCluster, part: Part, dice: &mut Rng) {
    cluster.expect_recovery();
    if part >= Part::Membership {
        cluster.expect_changes_to_end();
    }
    if !matches!(part, Part::PreVote | Part::Rivals) {
        // A late TimeoutNow could still replace the leader.
        cluster.sleep(LATEST);
    }

    match part {
        Part::PreVote => cluster.look_for_pre_vote(),
        Part::Transfer => {
            let leader = cluster.expect_calm();
            let target = cluster.after(leader, dice.random_range(1..cluster.len()));
            cluster.expect_transfer(leader, target, SLOW_TRANSFER);
        }
        Part::Reads => cluster.expect_reads_outside_the_log(cluster.expect_calm()),
        Part::Membership => {
            examine_members(cluster, dice);
            cluster.expect_new_voters_to_decide();
        }
        Part::Rivals => cluster.expect_new_voters_to_decide(),
    }
}

/// Checks that the faults have left no server with a wrong configuration.
fn examine_members(cluster: &ExtCluster, dice: &mut Rng) {
    let leader = cluster.expect_calm();
    let voter = cluster.voters().choose(dice).copied().unwrap_or(leader);
    if dice.random_bool(0.6) {
        return cluster.expect_to_know_the_members(voter);
    }
    let leader = cluster.expect_members(&other_voters(&cluster.configuration(), dice), &[]);
    cluster.expect_majorities_to_decide(leader, dice);
}
