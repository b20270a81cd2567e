//! One crash of a leader, as in section 9.3 of the paper.
//!
//! ```text
//!   S0 leads; its log is the longest          crash
//!   ──heartbeat──heartbeat──heartbeat──heartb ✗
//!   S1 ..... S4 follow, with logs of four lengths │◀── missed ──▶│ S2 leads
//! ```
//!
//! Only the two followers with the longest logs can win. To keep the logs different, no reply to `AppendEntries` reaches
//! S0, so it sends only heartbeats and repairs nothing.

use std::{sync::Arc, time::Duration};

use labrpc::{Conditions, DelayRange, Network};
use labrt::channel::{self, Receiver};
use labrt::node::Node;
use labrt::rand::Rng;
use labrt::sim::{self, Config};
use labrt::time::sleep;
use rand::{RngExt as _, SeedableRng as _};
use timed_raft::{ApplyMsg, Persister, Raft, SnapshotWrite, timing};

use crate::costs;

/// What accounts for the 15 ms that a broadcast takes until the last of four replies. The paper gives only the total,
/// so these are the two extremes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Broadcast {
    /// The network: each message takes 5 to 8.5 ms.
    Wire,
    /// The disk: messages take 0.1 to 0.5 ms, and each reply waits 13.2 to 14.8 ms for a disk.
    Disk,
}

impl Broadcast {
    fn conditions(self) -> Conditions {
        match self {
            Broadcast::Wire => {
                Conditions { delay: DelayRange::micros(5_000, 8_500), ..Conditions::reliable() }
            }
            Broadcast::Disk => Conditions {
                late_reply: 1.0,
                late_reply_delay: DelayRange::micros(13_800, 15_600),
                ..Conditions::reliable()
            },
        }
    }
}

/// A trial without a new leader ends after this time.
pub(crate) const PATIENCE: Duration = Duration::from_secs(10);

/// The precision of the measurement.
const LOOK: Duration = Duration::from_micros(200);

const SERVERS: usize = 5;

/// Returns saved logs with 1 to 5 entries.
pub(crate) fn saved_logs() -> Vec<Vec<u8>> {
    (1..=SERVERS as u64).map(costs::saved_log).collect()
}

/// Returns the time from a leader's crash to the next leader; `None` if there is none within [`PATIENCE`]. `logs` are the
/// [`saved_logs`]. Election timeouts are from `min` to `max` milliseconds.
pub(crate) fn downtime(
    (min, max): (u64, u64),
    broadcast: Broadcast,
    logs: &[Vec<u8>],
    seed: u64,
) -> Option<Duration> {
    let [min, max] = [min, max].map(Duration::from_millis);
    timing::set(min, max);
    let logs = logs.to_vec();
    let scenario = move || {
        let mut rng = Rng::seed_from_u64(seed);
        let mut cluster = Cluster::start(max + min / 2, broadcast, &logs, &mut rng);
        cluster.keep_leading(3 * max);
        cluster.let_followers_talk(true);
        sleep(timing::heartbeat_interval().mul_f64(rng.random()));
        cluster.nodes[0].kill();
        cluster.network.remove("S0");
        cluster.time_to_leader()
    };
    sim::run(Config::with_seed(seed), scenario).result.expect("a trial ends well")
}

struct Cluster {
    network: Network,
    broadcast: Broadcast,
    nodes: Vec<Node>,
    rafts: Vec<Raft>,
    /// Kept open, but never read.
    applied: Vec<Receiver<ApplyMsg>>,
}

fn name(server: usize) -> String {
    format!("S{server}")
}

impl Cluster {
    /// Starts servers of which only S0 can be elected: it has the longest log, and the others cannot reach each other yet.
    /// It starts first, so that it also wins if all timeouts are equal.
    fn start(
        first_election: Duration,
        broadcast: Broadcast,
        logs: &[Vec<u8>],
        rng: &mut Rng,
    ) -> Cluster {
        let network = Network::new();
        network.set_conditions(broadcast.conditions());
        let mut cluster =
            Cluster { network, broadcast, nodes: vec![], rafts: vec![], applied: vec![] };
        cluster.let_followers_talk(false);
        let mut lengths: Vec<usize> = (0..SERVERS - 1).collect();
        for last in (1..lengths.len()).rev() {
            lengths.swap(last, rng.random_range(0..=last));
        }
        cluster.add(&logs[SERVERS - 1]);
        sleep(first_election);
        for length in lengths {
            cluster.add(&logs[length]);
        }
        cluster
    }

    fn add(&mut self, log: &[u8]) {
        let me = self.nodes.len();
        let node = Node::new(&name(me));
        let ends = (0..SERVERS).map(|to| self.network.client_end(&node, &name(to))).collect();
        let disk = Persister::new();
        disk.save(log.to_vec(), SnapshotWrite::Keep);
        let (apply, applied) = channel::unbounded();
        let raft = node.run(|| Raft::new(ends, me, Arc::new(disk), apply));
        let raft = raft.expect("a new node is alive");
        self.network.serve(&node, raft.service());
        self.nodes.push(node);
        self.rafts.push(raft);
        self.applied.push(applied);
    }

    fn let_followers_talk(&self, up: bool) {
        for from in 1..SERVERS {
            for to in (1..SERVERS).filter(|&to| to != from) {
                self.network.set_link(&name(from), &name(to), up);
            }
        }
    }

    /// Delays replies to S0 for longer than a trial, or ends the delay.
    fn hold_answers(&self, hold: bool) {
        const LONG: DelayRange = DelayRange::millis(1_000_000, 1_000_000);
        let long =
            Conditions { late_reply: 1.0, late_reply_delay: LONG, ..self.broadcast.conditions() };
        for from in 1..SERVERS {
            self.network.set_link_conditions(&name(from), "S0", hold.then_some(long));
        }
    }

    /// Waits until S0 is elected and all others have followed it for this time.
    fn keep_leading(&mut self, time: Duration) {
        loop {
            while !self.rafts[0].get_state().1 {
                sleep(LOOK / 2);
            }
            self.hold_answers(true);
            let office = self.rafts[0].get_state();
            sleep(time);
            let all_follow = self.rafts.iter().all(|raft| raft.get_state().0 == office.0);
            if all_follow && self.rafts[0].get_state() == office {
                return;
            }
            self.hold_answers(false);
        }
    }

    fn time_to_leader(&self) -> Option<Duration> {
        let crash = sim::elapsed();
        loop {
            let missed = sim::elapsed().saturating_sub(crash);
            if self.rafts[1..].iter().any(|raft| raft.get_state().1) {
                return Some(missed);
            }
            if missed > PATIENCE {
                return None;
            }
            sleep(LOOK);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The timeouts are global to the process, so this is a single test.
    #[test]
    fn the_logs_stay_apart_and_a_leader_is_replaced() {
        let logs = saved_logs();
        assert!(logs.windows(2).all(|pair| pair[0].len() < pair[1].len()), "{logs:?}");

        for (seed, broadcast) in (0..20).zip([Broadcast::Wire, Broadcast::Disk].into_iter().cycle())
        {
            let again = || downtime((150, 300), broadcast, &logs, seed);
            let missed = again().expect("a leader");
            // The last heartbeat is at most 75 ms old, and votes take a round trip.
            assert!(missed >= Duration::from_millis(75) && missed < PATIENCE, "{missed:?}");
            assert_eq!(again(), Some(missed), "one seed, one run");
        }
        let missed = downtime((150, 150), Broadcast::Wire, &logs, 1);
        assert_eq!(missed, None, "split votes, again and again");
    }
}
