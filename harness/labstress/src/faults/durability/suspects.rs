//! Triggers durability probes at the moments when they are most likely to find a bug.
//!
//! A probe restarts a majority of the servers from copies of their disks, and checks that no applied entry is lost. One
//! probe costs as much as several elections. Randomly timed probes tend to miss bugs, because an entry is often at risk
//! only until the next message.
//!
//! This module uses [marked commands](labtester::marks) to guess which entries each disk holds. Whenever a server saves
//! its state or a new entry is applied, the module looks for a server that lacks the last applied entry but could still
//! win an election. A correct Raft never has such a server. The guess may be wrong, so only a probe can fail the test.

use std::sync::Arc;

use labgob::Bytes;
use labrt::sim;
use labtester::coverage::Coverage;
use labtester::saved_logs::SavedLogs;
use labtester::{Cluster, marks};
use parking_lot::Mutex;
use raftapi::harness::Disk as _;
use raftapi::{EntryId, ServerId};

use super::{AppliedEntry, try_majority};

/// Tracks which entries each server's disk appears to hold. It does nothing until [`watch`](Self::watch) is called.
#[derive(Default)]
pub(crate) struct Suspects(Mutex<Option<Disks>>);

struct Disks {
    coverage: Arc<Coverage>,
    logs: SavedLogs,
    last_applied: Option<AppliedEntry>,
    suspicions: u64,
}

impl Suspects {
    /// Starts watching every server's saves. Watching adds no simulation steps to the run.
    pub(crate) fn watch(self: &Arc<Self>, cluster: &Cluster, coverage: &Arc<Coverage>) {
        *self.0.lock() = Some(Disks {
            coverage: Arc::clone(coverage),
            logs: SavedLogs::new(cluster.len()),
            last_applied: None,
            suspicions: 0,
        });
        for server in cluster.servers() {
            let (suspects, weak) = (Arc::clone(self), cluster.downgrade());
            cluster.persister(server).on_save(move |disk| {
                let Some(cluster) = weak.upgrade() else { return };
                suspects.update(&cluster, |disks| disks.logs.on_save(server, disk));
            });
        }
    }

    /// Records that a leader has put the command numbered `mark` into the log entry `id`.
    pub(crate) fn on_accepted(&self, mark: usize, id: EntryId) {
        if let Some(disks) = &mut *self.0.lock() {
            disks.logs.on_accepted(mark, id);
        }
    }

    pub(crate) fn on_first_apply(
        &self,
        cluster: &Cluster,
        by: ServerId,
        id: EntryId,
        command: &Bytes,
    ) {
        self.update(cluster, |disks| {
            disks.logs.on_first_apply(id);
            let entry = AppliedEntry { id, command: command.clone(), by, when: sim::elapsed() };
            // Ignore unmarked commands, such as those that a run's final checks submit.
            disks.last_applied = marks::occur_in(command).then_some(entry);
        });
    }

    /// Applies `change` to the tracked state. Then looks for a server that seems able to win an election without the
    /// last applied entry. If there is one, runs a durability probe to confirm the bug.
    fn update(&self, cluster: &Cluster, change: impl FnOnce(&mut Disks)) {
        let mut guard = self.0.lock();
        let Some(disks) = &mut *guard else { return };
        change(disks);
        let Some(entry) = disks.last_applied.clone() else { return };
        let Some(majority) = disks.logs.majority_without(entry.id) else { return };
        disks.suspicions += 1;
        // If a solution stores commands in a form that cannot be recognized, every save looks as if it lacks the entry.
        // Back off exponentially, to avoid running a probe after each save.
        if disks.suspicions <= 8 || disks.suspicions.is_power_of_two() {
            let coverage = Arc::clone(&disks.coverage);
            drop(guard);
            try_majority(cluster, &coverage, &entry, &majority, entry.id.index.0, None);
        }
    }
}
