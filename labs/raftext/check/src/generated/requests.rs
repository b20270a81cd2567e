//! Random commands, transfers, reads and membership changes for the scenes to send to a leader.

use labrt::rand::Rng;
use labstress::generated::pick;
use raftapi::ServerId;
use raftext::{Change, Configuration};
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::Part;
use crate::{ExtCluster, TIMEOUT, add_learner, configuration};

/// Makes a random request: a command, or any other kind that the part under test supports.
pub(super) fn make_any(cluster: &ExtCluster, leader: ServerId, part: Part, rng: &mut Rng) {
    let anybody = ServerId(rng.random_range(0..cluster.len()));
    match rng.random_range(0..10) {
        0 if part >= Part::Transfer => _ = cluster.transfer(leader, anybody),
        1..3 if part == Part::Transfer => _ = cluster.transfer(leader, anybody),
        1 if part >= Part::Reads => cluster.begin_read(anybody),
        2 if part >= Part::Reads => cluster.begin_read(leader),
        3..7 if part >= Part::Membership => _ = change_any(cluster, leader, rng),
        7 if part == Part::Membership => transfer_and_remove(cluster, leader, anybody, rng),
        _ => _ = cluster.propose(leader),
    }
}

/// Asks a leader both to transfer leadership to a server and to remove that server. The order is random, and the second
/// request arrives while the first is in progress.
fn transfer_and_remove(cluster: &ExtCluster, leader: ServerId, server: ServerId, rng: &mut Rng) {
    let others = cluster.other_voters(server);
    let transfers_first = rng.random_bool(0.5);
    if transfers_first {
        cluster.transfer(leader, server);
    }
    if !others.is_empty() {
        cluster.change_voters(leader, &others);
    }
    if !transfers_first {
        cluster.transfer(leader, server);
    }
}

/// Asks a leader for a random membership change: adding a learner, removing a learner, or changing the voters.
/// Returns whether it accepts.
pub(super) fn change_any(cluster: &ExtCluster, leader: ServerId, rng: &mut Rng) -> bool {
    let configuration = cluster.configuration();
    let server = ServerId(rng.random_range(0..cluster.len()));
    if !configuration.is_member(server) {
        cluster.change(leader, &add_learner(server))
    } else if configuration.learners.contains(&server) && rng.random_bool(0.2) {
        cluster.change(leader, &Change::RemoveLearner(server))
    } else {
        cluster.change_voters(leader, &other_voters(&configuration, rng))
    }
}

/// Adds every non-voter as a learner, and returns the leader. No faults may be active.
pub(super) fn add_all_as_learners(cluster: &ExtCluster) -> ServerId {
    let voters = cluster.voters();
    cluster.expect_members(&voters, &cluster.all_but(&voters))
}

/// Like [`add_all_as_learners`], but does not require success. Under faults, it may add only some of the servers.
pub(super) fn try_to_add_learners(cluster: &ExtCluster) {
    let voters = cluster.voters();
    let _ = cluster.reconfigure(&configuration(&voters, &cluster.all_but(&voters)), 3 * TIMEOUT);
}

/// Returns the voters of `configuration` after a few random changes. Each change promotes a learner or removes a voter.
/// The result is never empty.
pub(super) fn other_voters(configuration: &Configuration, rng: &mut Rng) -> Vec<ServerId> {
    let members = Vec::from_iter(configuration.members());
    let mut voters = configuration.voters.clone();
    let count = pick(rng, &[(3, 1), (1, 2), (1, 4)]);
    for server in members.sample(rng, count) {
        if voters.insert(*server) || voters.len() == 1 {
            continue;
        }
        voters.remove(server);
    }
    voters.into_iter().collect()
}
