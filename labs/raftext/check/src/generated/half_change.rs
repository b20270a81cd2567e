//! A scene in which a partitioned leader begins a membership change. The leader can reach a majority of either the old
//! voters or the new voters, but not both. Whether the reachable servers are a quorum depends on the solution. The
//! solution must give the same answer for commits, elections, check-quorum, reads and leases.

use labrt::rand::Rng;
use raftapi::ServerId;
use raftext::Configuration;
use rand::RngExt as _;

use super::requests::{add_all_as_learners, other_voters};
use crate::configurations::can_decide;
use crate::faults::IN_TRANSIT;
use crate::{ExtCluster, HEARTBEAT, TIMEOUT, configuration};

pub(super) fn play(cluster: &ExtCluster, rng: &mut Rng) {
    let leader = add_all_as_learners(cluster);
    let highest = cluster.highest_applied();
    let (is_leaving, has_old_voters) = (rng.random_bool(0.35), rng.random_bool(0.4));
    let fits = |old: &Configuration, new: &Configuration, side: &[ServerId]| {
        if is_leaving {
            // Accept only a change that removes the leader and no other voter. The leader's side of the partition must
            // be one vote short of a majority of the new voters. The change can then commit only if the leader wrongly
            // counts itself towards that majority.
            let votes = side.iter().filter(|server| new.is_voter(**server)).count();
            return (&old.voters ^ &new.voters) == [leader].into() && votes == new.voters.len() / 2;
        }
        can_decide(old, side) == has_old_voters && can_decide(new, side) != has_old_voters
    };
    if let Some(side) = begin_change(cluster, leader, fits, rng) {
        cluster.expect_no_commit_by_a_minority(leader, &side);
        cluster.expect_to_commit_or_refuse(&side, highest);
        cluster.heal();
        cluster.expect_recovery();
    }

    // Use three voters, and turn the other servers into learners. A partition can then give each side a majority. On
    // one side, the two other voters are a majority of the old voters, so they can elect a new leader. On the other
    // side, the leader and the learners can be a majority of the new voters.
    let servers = cluster.all_but(&[]);
    let mut leader = cluster.expect_members(&servers[..3], &servers[3..]);
    let is_outvoted = |old: &Configuration, new: &Configuration, side: &[ServerId]| {
        can_decide(new, side) && can_decide(old, &cluster.all_but(side))
    };
    if rng.random_bool(0.6)
        && let Some(side) = begin_change(cluster, leader, is_outvoted, rng)
    {
        inherit(cluster, leader, &side);
        cluster.expect_recovery();
        cluster.expect_changes_to_end();
        leader = cluster.expect_members(&servers[..3], &servers[3..]);
    }

    // This step slows down the leader's clock, so it must come last. A timer that was set under the slow clock could
    // make later checks miss their deadlines.
    if begin_change(cluster, leader, is_outvoted, rng).is_some() {
        let _drift = match cluster.clock_ratio() {
            Some(_) => cluster.slow_down(leader),
            None => cluster.set_clocks(&[(leader, 0.3)]),
        };
        cluster.write_behind(leader);
        cluster.sleep(HEARTBEAT);
    }
}

/// Restarts `leader`, and lets it win another term while the unfinished membership change is still in its log. Then
/// repeats the partition, with `leader` in `side`, and submits a command to each side's leader.
fn inherit(cluster: &ExtCluster, leader: ServerId, side: &[ServerId]) {
    cluster.sleep(IN_TRANSIT);
    cluster.reboot(leader);
    let mute = cluster.favour(leader);
    let leads = cluster.wait_for_leader(&[leader], 2 * TIMEOUT).is_some();
    cluster.world().count_moment("a leader inherits its own change", leads);
    cluster.split_off(side);
    drop(mute);

    cluster.propose(leader);
    if let Some(rival) = cluster.wait_for_leader(&cluster.all_but(side), 2 * TIMEOUT) {
        cluster.propose(rival);
        cluster.sleep(HEARTBEAT);
    }
    cluster.heal();
}

/// Partitions the cluster, and asks `leader` to change the voters. Returns the servers on the leader's side.
///
/// This tries random choices of the new voters and the leader's side until `fits` returns `true`. `fits` receives the
/// old configuration, the new configuration and the side. Returns `None` if none of the tried choices fits.
fn begin_change(
    cluster: &ExtCluster,
    leader: ServerId,
    fits: impl Fn(&Configuration, &Configuration, &[ServerId]) -> bool,
    rng: &mut Rng,
) -> Option<Vec<ServerId>> {
    let old = cluster.configuration();
    let choices = (0..100).filter_map(|_| {
        let voters = other_voters(&old, rng);
        let side: Vec<_> = cluster
            .servers()
            .filter(|server| {
                *server == leader || rng.random_bool(if old.is_voter(*server) { 0.5 } else { 0.75 })
            })
            .collect();
        fits(&old, &configuration(&voters, &[]), &side).then_some((voters, side))
    });
    // A solution may refuse some changes, such as large ones.
    let mut choices = choices.peekable();
    choices.peek()?;
    let begun = choices.find(|(voters, side)| {
        cluster.split_off(side);
        cluster.change_voters(leader, voters)
    });
    if !cluster.world().count_moment("a change begins on one side", begun.is_some()) {
        cluster.heal();
    }
    begun.map(|(_, side)| side)
}
