//! The reign scene, which elects one short-lived leader. A few of these scenes in a row produce logs like those in
//! Figures 7 and 8 of the Raft paper.

use labrt::rand::Rng;
use labrt::time::Duration;
use raftapi::ServerId;
use rand::RngExt as _;

use crate::generated::setting::pick;
use crate::generated::stage::{Stage, TIMEOUT};

pub(super) fn reign(stage: &mut Stage, rng: &mut Rng) {
    let (leaders, voters) = (stage.leaders(), &choose_voters(stage, rng));
    stage.bring_up(voters);
    if let Some(old) = leaders.first().filter(|old| !voters.contains(old) && rng.random_bool(0.3)) {
        usurp(stage, *old, voters, rng);
    }
    stage.split_off(voters);
    let Some(leader) = stage.elect(voters) else { return };
    stage.reigns.push(leader);
    stage.informed.clear();

    if rng.random_bool(0.3) {
        stage.load.release();
    }
    for _ in 0..rng.random_range(1..4) {
        step(stage, leader, voters, rng);
    }
    for server in stage.all() {
        stage.maybe_restart(server, 0.15, rng);
    }
    if stage.setting.part.has_crashes() && rng.random_bool(0.15) {
        stage.cluster.crash(leader);
    }
}

/// Returns the servers that elect the next leader, in the order in which they may campaign.
fn choose_voters(stage: &Stage, rng: &mut Rng) -> Vec<ServerId> {
    let mut servers = stage.cluster.shuffled(rng);
    // Sometimes prefer servers that the last leader did not contact. That leader's committed entries must survive even
    // if these servers elect its successor.
    if rng.random_bool(0.6) {
        servers.sort_by_key(|server| stage.informed.contains(server));
    }
    // Sometimes prefer the second most recent leader. It may have unreplicated entries, and replies to its requests may
    // still be in flight.
    if rng.random_bool(0.6)
        && let Some(earlier) = stage.reigns.iter().nth_back(1)
    {
        servers.sort_by_key(|server| server != earlier);
    }
    // Put current leaders last, so that they are usually truncated away and the chosen servers must hold an election.
    let leaders = stage.leaders();
    servers.sort_by_key(|server| leaders.contains(server));
    servers.truncate(pick(rng, &[(4, stage.majority()), (1, servers.len())]));
    servers
}

/// Makes `voters[0]` start an election, by cutting its link to the leader `old`. The leader can still reach the other
/// voters. Half of the time the cut is one-way, so the candidate's messages still reach the leader.
fn usurp(stage: &mut Stage, old: ServerId, voters: &[ServerId], rng: &mut Rng) {
    let (rival, is_heard) = (voters[0], rng.random_bool(0.5));
    let takes_part = |server| server == old || voters.contains(&server);
    stage.cut_links(|from, to| {
        let is_between = (from, to) == (old, rival) || (!is_heard && (from, to) == (rival, old));
        is_between || !takes_part(from) || !takes_part(to)
    });
    stage.wait_for_leader(voters, TIMEOUT);
}

/// Briefly connects the leader to some of the servers, and may give it new commands.
fn step(stage: &mut Stage, leader: ServerId, voters: &[ServerId], rng: &mut Rng) {
    let mut others = stage.cluster.shuffled(rng);
    others.retain(|server| *server != leader);
    let quorum = stage.majority() - 1;
    let reached = match rng.random_range(0..10) {
        0..3 => &others[..quorum - 1],
        3..6 => voters,
        6..8 => &others[..quorum],
        _ => &others[..rng.random_range(0..=others.len())],
    };
    let group = [reached, &[leader]].concat();
    stage.informed.extend(&group);
    if rng.random_bool(0.35) {
        // Cut some links in one direction only. Every server in `listeners` still receives messages. If `is_mute` holds
        // for a server, that server's replies reach the leader late or never.
        let listeners = &others[..pick(rng, &[(1, 1), (1, others.len())])];
        let is_mute = |server| !group.contains(&server) || listeners == [server];
        stage.cut_links(|from, to| {
            is_mute(from) || !(group.contains(&to) || listeners.contains(&to))
        });
    } else {
        stage.link_only(&group);
    }

    let round_trip = stage.round_trip();
    for _ in 0..pick(rng, &[(3, 0), (3, 1), (3, 2), (2, 4)]) {
        stage.load.give(leader, pick(rng, &[(6, 1), (2, 2), (1, 6)]), rng);
        stage.cluster.sleep(round_trip.mul_f64(rng.random_range(0.0..1.5)));
    }
    // Sometimes deliver delayed messages to and from the leader now. The leader's log may have grown since they were
    // sent.
    if rng.random_bool(0.3) {
        stage.deliver_early(|from, to| (from == leader || to == leader) && rng.random_bool(0.7));
    }
    if rng.random_bool(0.1) {
        stage.load.lose_reply(leader, rng);
    }
    // Sometimes give deposed leaders a command too. They must not be able to commit it.
    for old in stage.leaders().into_iter().filter(|old| *old != leader) {
        if rng.random_bool(0.4) {
            stage.load.give(old, 1, rng);
        }
    }
    // Pick a wait from these (weight, duration) pairs. In order, they allow time for one request, a log repair, a batch
    // of commands, and a heartbeat or two.
    let pauses = [
        (2, round_trip / 2),
        (3, 4 * round_trip),
        (2, Duration::from_millis(30)),
        (3, Duration::from_millis(250)),
    ];
    stage.cluster.sleep(pick(rng, &pauses).mul_f64(rng.random_range(0.3..1.3)));
}
