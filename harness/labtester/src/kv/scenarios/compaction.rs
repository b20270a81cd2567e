//! Checks that every server keeps taking snapshots, regardless of earlier faults and of how often it restarts.
//!
//! A long log right after faults proves nothing, because the service may have had no chance to compact it. The tester
//! gives it that chance by making small writes and pausing between them. Most services need only a few writes.

use labrt::sim;
use labrt::time::Duration;
use labworld::task::poll;
use raftapi::ServerId;
use raftapi::harness::Disk as _;

use crate::cluster::{Cluster, ServiceKind};
use crate::kv::sizes::TIMES_LIMIT;
use crate::report::Failure;
use crate::text::{at, span};

/// The `max_raft_state` that the Go tests use, in bytes. If a test sets a smaller `max_raft_state`, log sizes are
/// checked against this value instead, since a solution may need this much space regardless of its setting.
const USUAL_LIMIT: usize = 1000;

/// The minimum number of writes before a long log counts as a failure. Even a correct solution's log can stay long for
/// a while. A service may check the log's size only after many entries, and Raft may keep some entries that are already
/// in its snapshot.
const FEWEST_WRITES: u64 = 200;

/// The maximum number of writes that the check makes. Without compaction, this many writes push a log over its limit
/// even if the entries are as small as possible.
const MOST_WRITES: u64 = 3000;

/// How long to pause when a log has reached its limit, in case the service checks the log's size on a timer.
const REST: Duration = Duration::from_secs(1);

/// How long to pause before reporting a log as too large. This gives a lagging follower time to catch up.
const LAST_REST: Duration = Duration::from_secs(10);

/// Whether servers restart while [`Cluster::expect_compaction`] fills their logs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Incarnations {
    /// The servers run without restarting, so each has one long incarnation.
    Long,
    /// All servers crash and restart each time a log has grown by about half of its size limit.
    Short,
}

impl Cluster {
    /// Calls `write` repeatedly until every server has saved a new snapshot, and checks that the logs are short once
    /// the cluster is idle. Does nothing if `max_raft_state` is `None`.
    ///
    /// All servers must be up and connected, and all clients must be idle. `write` must change the service's state with
    /// one small operation, and must enforce its own timeout. Shrinking must not be able to remove that operation.
    pub fn expect_compaction(&self, incarnations: Incarnations, write: &mut dyn FnMut()) {
        let ServiceKind::Kv { max_raft_state: Some(limit) } = self.setup().service else { return };
        let _check = self.world().check("every server takes a new snapshot");
        let mut filling = Filling {
            cluster: self,
            limit,
            write,
            writes: 0,
            began: sim::elapsed(),
            restarts: self.restarts(),
            snapshots: self.servers().map(|server| self.persister(server).snapshots()).collect(),
        };
        while !filling.is_over() && filling.writes < MOST_WRITES {
            if incarnations == Incarnations::Short {
                self.servers().for_each(|server| self.crash(server));
                self.servers().for_each(|server| self.reboot(server));
            }
            filling.write_a_batch();
            if self.largest_state().0 >= limit {
                filling.rest(REST);
            }
            if filling.writes >= FEWEST_WRITES {
                filling.expect_short_logs();
            }
        }
    }
}

struct Filling<'a> {
    cluster: &'a Cluster,
    limit: usize,
    write: &'a mut dyn FnMut(),
    writes: u64,
    began: Duration,
    /// The cluster's restart count when the check began.
    restarts: u64,
    /// Each server's snapshot count when the check began.
    snapshots: Vec<u64>,
}

impl Filling<'_> {
    fn most_bytes(&self) -> usize {
        TIMES_LIMIT * self.limit.max(USUAL_LIMIT)
    }

    fn are_logs_short(&self) -> bool {
        self.cluster.largest_state().0 <= self.most_bytes()
    }

    fn is_over(&self) -> bool {
        let is_renewed = |server: ServerId| {
            self.cluster.persister(server).snapshots() > self.snapshots[server.0]
        };
        self.cluster.servers().all(is_renewed) && self.are_logs_short()
    }

    fn write_one(&mut self) {
        (self.write)();
        self.writes += 1;
    }

    fn write_a_batch(&mut self) {
        let goal = self.cluster.largest_state().0 + self.limit.max(USUAL_LIMIT / 2) / 2;
        for _ in 0..FEWEST_WRITES {
            self.write_one();
            if self.is_over() || self.cluster.largest_state().0 >= goal {
                return;
            }
        }
    }

    /// Waits up to `length` for all servers to take a snapshot. If they do not, makes one more write and waits again.
    /// The write is for services that check their snapshot timer only when they apply an entry.
    fn rest(&mut self, length: Duration) {
        poll(length, REST / 20, || self.is_over());
        if !self.is_over() {
            self.write_one();
            poll(length, REST / 20, || self.is_over());
        }
    }

    fn expect_short_logs(&mut self) {
        if !self.are_logs_short() {
            self.rest(LAST_REST);
        }
        if !self.are_logs_short() {
            self.cluster.world().fail(self.cluster.accuser()(self.log_too_large()));
        }
    }

    fn log_too_large(&self) -> Failure {
        let (bytes, server) = self.cluster.largest_state();
        let faults = match self.cluster.restarts() - self.restarts {
            0 => "no server has restarted".to_owned(),
            1 => "one server has restarted".to_owned(),
            restarts => format!("servers have restarted {restarts} times"),
        };
        Failure::budget("the saved Raft state is too large")
            .servers([server])
            .expected(format!(
                "with a limit of {} bytes, an idle server holds at most {} bytes of Raft state (Raft 7)",
                self.limit,
                self.most_bytes()
            ))
            .observed(format!(
                "{server} holds {bytes} bytes {}, after a pause of {}. The last {} operations were small writes, \
                 which began {}; since then, {faults}",
                at(sim::elapsed()),
                span(LAST_REST),
                self.writes,
                at(self.began)
            ))
    }
}
