//! Looks for lost wake-ups, which leave an entry unapplied until the next command arrives.
//!
//! A wake-up is lost only if it comes while the task is still busy with an earlier one, and the loss shows only if no
//! later one follows. So commands come in pairs while tasks are paused, and each pair must be applied before the next.

use labrt::rand::Rng;
use labrt::sim;
use labrt::time::{Duration, Instant};
use labtester::Cluster;
use labworld::Gaps;
use raftapi::ServerId;
use rand::RngExt as _;

use crate::generated::clocks::hurry;
use crate::generated::links::HEARTBEAT;

const BURSTS: usize = 80;

/// The longest pause of a task, in microseconds: a few round trips.
const LONGEST_PAUSE: u64 = 2000;

pub(super) fn play(cluster: &Cluster, rng: &mut Rng) {
    let mut bursts = 0..BURSTS;
    while !bursts.is_empty() {
        let leader = cluster.expect_quiet_recovery();
        pause_tasks(cluster, cluster.rng(&format!("generated/pauses from burst {}", bursts.start)));
        // Followers take more messages to check. If a burst is not applied, the pauses end before the deadline starts.
        bursts.find(|n| !is_applied(cluster, leader, n % 4 == 0, rng));
        sim::remove_pause_hook();
    }
    cluster.expect_quiet_recovery();
}

/// Submits two commands, and returns `true` if the leader, and its followers if asked for, soon apply both.
fn is_applied(cluster: &Cluster, leader: ServerId, by_followers: bool, rng: &mut Rng) -> bool {
    cluster.propose(leader);
    cluster.sleep(Duration::from_micros(rng.random_range(0..2 * LONGEST_PAUSE)));
    let Some(last) = cluster.propose(leader) else { return false };
    let by_leader = cluster.checker().wait_until(Instant::now() + HEARTBEAT, |history| {
        history.applied.progress(leader) >= Some(last.index)
    });
    if !by_leader || !by_followers {
        return by_leader;
    }
    // An early heartbeat tells the followers of the second commit while they are busy with the first.
    hurry(cluster, leader);
    cluster.applied_within(last.index, cluster.len(), HEARTBEAT)
}

fn pause_tasks(cluster: &Cluster, mut rng: Rng) {
    let length = move || {
        let micros = (rng.random::<u64>() % (2 * LONGEST_PAUSE)).checked_sub(LONGEST_PAUSE);
        micros.map(Duration::from_micros)
    };
    cluster.world().hold_up("tasks", Gaps::PausePoints(crate::PREEMPTED_SOURCES), Box::new(length));
}
