//! Size limits for logs and snapshots. The tester tracks every save, so even a brief peak counts.

use std::sync::Arc;

use labrt::sim;
use labrt::time::Duration;
use labworld::client::PATIENCE;
use labworld::task::poll;
use parking_lot::Mutex;
use raftapi::ServerId;
use raftapi::harness::Disk as _;

use super::KvCluster;
use crate::cluster::{Cluster, ServiceKind};
use crate::report::Failure;
use crate::requirements::NO_NEEDLESS_SNAPSHOT;
use crate::text::at;

/// The factor by which the saved Raft state may exceed `max_raft_state`.
///
/// The slack allows for a service that checks the size only occasionally, and for a leader that keeps accepting
/// commands without a majority. The Go tests use the same factor, but check the size only at the end.
pub(super) const TIMES_LIMIT: usize = 8;

#[derive(Clone, Copy, Default)]
pub(super) struct Sizes {
    state: Peak,
    snapshot: Peak,
    allows_long_logs: bool,
}

#[derive(Clone, Copy, Default)]
struct Peak {
    bytes: usize,
    server: ServerId,
    when: Duration,
}

impl Peak {
    fn see(&mut self, bytes: usize, server: ServerId) {
        if bytes > self.bytes {
            *self = Peak { bytes, server, when: sim::elapsed() };
        }
    }

    /// Returns a failure that reports this peak as too large. `one` is a phrase to put before the size in the message,
    /// such as "a snapshot of ".
    fn too_large(self, title: &str, one: &str) -> Failure {
        let Peak { bytes, server, when } = self;
        Failure::budget(title)
            .servers([server])
            .observed(format!("{server} saved {one}{bytes} bytes, {}", at(when)))
    }

    fn log_too_large(self) -> Failure {
        self.too_large("the saved Raft state is too large", "")
    }
}

fn too_large_at_rest(server: ServerId, bytes: usize, limit: usize) -> Failure {
    Peak { bytes, server, when: sim::elapsed() }
        .log_too_large()
        .expected(format!(
            "while clients are idle, the saved Raft state is at most {} bytes, \
             {TIMES_LIMIT} times its limit (Raft 7)",
            TIMES_LIMIT * limit
        ))
        .observed(format!("{server} holds {bytes} bytes, {}", at(sim::elapsed())))
}

pub(super) fn watch(cluster: &Cluster) -> Arc<Mutex<Sizes>> {
    let sizes: Arc<Mutex<Sizes>> = Arc::default();
    for server in cluster.servers() {
        let sizes = Arc::clone(&sizes);
        cluster.persister(server).on_save(move |persister| {
            let mut sizes = sizes.lock();
            sizes.state.see(persister.raft_state_size(), server);
            sizes.snapshot.see(persister.snapshot_size(), server);
        });
    }
    sizes
}

impl KvCluster {
    /// Removes the limit on the size of the Raft state. Use it in scenarios whose faults can prevent a correct service
    /// from taking snapshots.
    pub fn allow_long_logs(&self) {
        self.shared.sizes.lock().allows_long_logs = true;
    }

    /// Checks that everything saved so far is within the limits. Called after each operation.
    pub(super) fn expect_sizes(&self) {
        let Sizes { state, snapshot, allows_long_logs } = *self.shared.sizes.lock();
        let ServiceKind::Kv { max_raft_state } = self.setup().service else { return };
        match max_raft_state {
            None if snapshot.bytes > 0 => {
                let failure = snapshot
                    .too_large(
                        "a snapshot was taken although snapshots are disabled",
                        "a snapshot of ",
                    )
                    .expected("no snapshot is saved if `max_raft_state` is `None`")
                    .hint("that no snapshot is taken if `max_raft_state` is `None`");
                self.world().report_violation(NO_NEEDLESS_SNAPSHOT, failure).unwrap_or_else(|failure| failure.raise());
            }
            Some(limit) if !allows_long_logs && state.bytes > TIMES_LIMIT * limit => state
                .log_too_large()
                .expected(format!(
                    "the saved Raft state never exceeds {} bytes, {TIMES_LIMIT} times its limit (Raft 7)",
                    TIMES_LIMIT * limit
                ))
                .raise(),
            _ => {}
        }
    }

    /// Checks that every server's saved Raft state is at most eight times `max_raft_state`, as the Go tests require.
    /// Waits up to a second for that to become true.
    pub fn expect_short_logs_at_rest(&self) {
        let ServiceKind::Kv { max_raft_state: Some(limit) } = self.setup().service else { return };
        let deadline = sim::elapsed() + Duration::from_secs(1);
        loop {
            let (bytes, server) = self.largest_state();
            if bytes <= TIMES_LIMIT * limit {
                return;
            }
            if sim::elapsed() >= deadline {
                too_large_at_rest(server, bytes, limit).raise();
            }
            self.sleep(Duration::from_millis(50));
        }
    }

    /// Checks that `max_raft_state` counts bytes, not entries. `write` must write a value of the given size.
    #[doc(hidden)]
    pub fn expect_large_entries_to_be_compacted(&self, write: &dyn Fn(usize)) {
        let ServiceKind::Kv { max_raft_state: Some(limit) } = self.setup().service else { return };
        for _ in 0..2 {
            let before: Vec<u64> =
                self.servers().map(|id| self.persister(id).snapshots()).collect();
            write((TIMES_LIMIT + 2) * limit);
            // A service may check its snapshot timer only when it applies an entry.
            self.sleep(Duration::from_secs(1));
            write(0);

            // A new snapshot is all that the service owes. Raft may keep the entry, and may be slow to deliver it.
            let is_overdue = |server: &ServerId| {
                let disk = self.persister(*server);
                disk.snapshots() == before[server.0] && disk.raft_state_size() > TIMES_LIMIT * limit
            };
            let overdue = || self.servers().find(is_overdue);
            poll(PATIENCE, Duration::from_millis(50), || overdue().is_none());
            if let Some(server) = overdue() {
                let bytes = self.persister(server).raft_state_size();
                too_large_at_rest(server, bytes, limit).raise();
            }
        }
    }

    /// Checks that no server's saved Raft state has exceeded `bytes` so far.
    pub fn expect_state_within(&self, bytes: usize, why: &str) {
        let Sizes { state, .. } = *self.shared.sizes.lock();
        if state.bytes > bytes {
            state
                .log_too_large()
                .expected(format!("at most {bytes} bytes of Raft state: {why} (Raft 7)"))
                .raise();
        }
    }

    /// Checks that no snapshot has exceeded `bytes` so far.
    pub fn expect_snapshots_within(&self, bytes: usize, why: &str) {
        let Sizes { snapshot, .. } = *self.shared.sizes.lock();
        if snapshot.bytes > bytes {
            snapshot
                .too_large("a snapshot is too large", "a snapshot of ")
                .expected(format!("at most {bytes} bytes: {why}"))
                .hint("what a snapshot holds besides the keys and their values, and whether that is still needed")
                .raise();
        }
    }

    /// Checks that no server has taken more than `most` snapshots. Call this while clients are idle.
    ///
    /// A server that still holds half of `max_raft_state` is excused, unless `most` is 0: its Raft keeps entries that a
    /// snapshot covers, so the next snapshot is always due.
    pub fn expect_snapshots_at_most(&self, most: u64, why: &str) {
        let is_nearly_full = |server| match self.setup().service {
            ServiceKind::Kv { max_raft_state: Some(limit) } => {
                self.persister(server).raft_state_size() >= limit / 2
            }
            _ => false,
        };
        for server in self.servers() {
            let found = self.persister(server).snapshots();
            if found > most && (most == 0 || !is_nearly_full(server)) {
                Failure::budget("too many snapshots")
                    .servers([server])
                    .expected(format!("at most {most} snapshots on each server: {why}"))
                    .observed(format!("{server} saved {found}, {}", at(sim::elapsed())))
                    .hint(
                        "that a snapshot is taken only when the Raft state nears `max_raft_state`",
                    )
                    .raise();
            }
        }
    }

    /// Checks that this server has a snapshot.
    pub fn expect_snapshot_on(&self, server: ServerId, why: &str) {
        if self.persister(server).snapshot_size() == 0 {
            Failure::budget("no snapshot")
                .servers([server])
                .expected(format!("{server} holds a snapshot: {why}"))
                .observed(format!("its persister holds none, {}", at(sim::elapsed())))
                .raise();
        }
    }
}
