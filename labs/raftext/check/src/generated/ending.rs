//! The final checks of a generated run, made after its faults have ended.

use labrt::rand::Rng;
use raftapi::ServerId;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::chain::change_quietly;
use super::requests::other_voters;
use super::{Part, Scene, Setting};
use crate::ending::LATEST;
use crate::{ExtCluster, SLOW_TRANSFER};

pub(super) fn play(cluster: &ExtCluster, setting: &Setting, rng: &mut Rng) {
    let part = setting.part;
    cluster.expect_recovery();
    if part >= Part::Membership {
        cluster.expect_changes_to_end();
    }
    // An `Interruption` scene has already tested the cluster under many different leaders, and with only a bare
    // majority connected. The remaining checks are therefore unnecessary.
    if setting.scenes.contains(&Scene::Interruption) {
        return;
    }
    let has_aftermath =
        setting.is_rough || setting.is_chain() || setting.scenes.contains(&Scene::Coup);
    if has_aftermath && part != Part::PreVote {
        // Wait for delayed messages to arrive, because a late TimeoutNow could still replace the leader.
        cluster.sleep(LATEST);
    }

    match part {
        Part::PreVote if setting.is_rough || rng.random_bool(0.5) => cluster.look_for_pre_vote(),
        Part::PreVote => {
            let leader = cluster.expect_calm();
            cluster.disconnect(leader);
            cluster.expect_to_give_up(leader, &[leader]);
        }
        Part::Transfer => {
            // Rotate the leadership, because leftover state on a server has no visible effect until that server leads.
            let mut leader = cluster.expect_calm();
            for _ in 0..cluster.len().min(4) - 1 {
                cluster.expect_transfer(leader, cluster.after(leader, 1), SLOW_TRANSFER);
                leader = cluster.expect_calm();
            }
            let target = cluster.after(leader, rng.random_range(1..cluster.len()));
            maybe_leave_a_bare_majority(cluster, &[leader, target], rng);
            cluster.expect_transfer(leader, target, SLOW_TRANSFER);
        }
        Part::Reads => {
            let leader = cluster.expect_calm();
            maybe_leave_a_bare_majority(cluster, &[leader], rng);
            cluster.expect_reads_outside_the_log(leader);
        }
        Part::Membership | Part::Rivals => {
            if setting.is_chain() {
                let voter = cluster.voters().choose(rng).copied();
                if let Some(voter) = voter.filter(|_| rng.random_bool(0.5)) {
                    cluster.expect_to_know_the_members(voter);
                }
                return change_quietly(cluster, rng);
            }
            if setting.is_rough {
                examine_members(cluster, rng);
            }
            if rng.random_bool(0.6) {
                cluster.expect_new_voters_to_decide();
            }
        }
    }
}

/// In half of the runs, disconnects servers until only a bare majority is left. The servers in `needed` stay connected.
fn maybe_leave_a_bare_majority(cluster: &ExtCluster, needed: &[ServerId], rng: &mut Rng) {
    if rng.random_bool(0.5) {
        let spare = cluster.len() - cluster.quorum().needed();
        for &server in cluster.all_but(needed).sample(rng, spare) {
            cluster.disconnect(server);
        }
    }
}

/// Checks that the faults have left no server with a wrong configuration.
fn examine_members(cluster: &ExtCluster, rng: &mut Rng) {
    let leader = cluster.expect_calm();
    let voter = cluster.voters().choose(rng).copied().unwrap_or(leader);
    if rng.random_bool(0.6) {
        return cluster.expect_to_know_the_members(voter);
    }
    let leader = cluster.expect_members(&other_voters(&cluster.configuration(), rng), &[]);
    cluster.expect_majorities_to_decide(leader, rng);
}
