//! Triggers durability probes at the moments when they are most likely to find a bug.
//!
//! A probe restarts a majority of the servers from copies of their disks, and checks that no applied entry is lost. One
//! probe costs as much as several elections. Randomly timed probes tend to miss bugs, because an entry is often at risk
//! only until the next message.
//!
//! This module uses [marked commands](labtester::marks) to guess which entries each disk holds. Whenever a server saves
//! its state or a new entry is applied, the module looks for a server that lacks the last applied entry but could still
//! win an election. A correct Raft never has such a server. The guess may be wrong, so only a probe can fail the test.

use std::collections::BTreeMap;
use std::sync::Arc;

use labgob::Bytes;
use labrt::sim;
use labtester::coverage::Coverage;
use labtester::{Cluster, marks};
use parking_lot::Mutex;
use raftapi::harness::Disk as _;
use raftapi::{EntryId, LogIndex, Persister, ServerId, Term};

use super::{AppliedEntry, try_majority};

/// Tracks which entries each server's disk appears to hold. It does nothing until [`watch`](Self::watch) is called.
#[derive(Default)]
pub(crate) struct Suspects(Mutex<Option<Disks>>);

struct Disks {
    coverage: Arc<Coverage>,
    logs: Vec<SavedLog>,
    /// The entry id that Raft's `start` returned for each command. The index is the command's *mark*: a number embedded
    /// in the command, so that it can be recognized on disk.
    entries: Vec<Option<EntryId>>,
    applied_terms: BTreeMap<LogIndex, Term>,
    last_applied: Option<AppliedEntry>,
    suspicions: u64,
}

#[derive(Clone, Default)]
struct SavedLog {
    snapshot: LogIndex,
    marks: Vec<usize>,
}

impl Suspects {
    /// Starts watching every server's saves. Watching adds no simulation steps to the run.
    pub(crate) fn watch(self: &Arc<Self>, cluster: &Cluster, coverage: &Arc<Coverage>) {
        *self.0.lock() = Some(Disks {
            coverage: Arc::clone(coverage),
            logs: vec![SavedLog::default(); cluster.len()],
            entries: Vec::new(),
            applied_terms: BTreeMap::new(),
            last_applied: None,
            suspicions: 0,
        });
        for server in cluster.servers() {
            let (suspects, weak) = (Arc::clone(self), cluster.downgrade());
            cluster.persister(server).on_save(move |disk| {
                let Some(cluster) = weak.upgrade() else { return };
                suspects.update(&cluster, |disks| disks.logs[server.0] = SavedLog::read(disk));
            });
        }
    }

    /// Records that a leader has put the command numbered `mark` into the log entry `id`.
    pub(crate) fn on_accepted(&self, mark: usize, id: EntryId) {
        if let Some(Disks { entries, .. }) = &mut *self.0.lock() {
            entries.resize(entries.len().max(mark + 1), None);
            entries[mark] = Some(id);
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
            disks.applied_terms.insert(id.index, id.term);
            let entry = AppliedEntry { id, command: command.clone(), by, when: sim::elapsed() };
            // Ignore unmarked commands, such as those that a run's final checks submit.
            disks.last_applied = (!marks::find(command).is_empty()).then_some(entry);
        });
    }

    /// Applies `change` to the tracked state. Then looks for a server that seems able to win an election without the
    /// last applied entry. If there is one, runs a durability probe to confirm the bug.
    fn update(&self, cluster: &Cluster, change: impl FnOnce(&mut Disks)) {
        let mut guard = self.0.lock();
        let Some(disks) = &mut *guard else { return };
        change(disks);
        let Some(entry) = disks.last_applied.clone() else { return };
        let Some(majority) = disks.majority_without(entry.id) else { return };
        disks.suspicions += 1;
        // If a solution stores commands in a form that cannot be recognized, every save looks as if it lacks the entry.
        // Back off exponentially, to avoid running a probe after each save.
        if disks.suspicions <= 8 || disks.suspicions.is_power_of_two() {
            let coverage = Arc::clone(&disks.coverage);
            drop(guard);
            try_majority(cluster, &coverage, &entry, &majority, entry.id.index.0);
        }
    }
}

impl Disks {
    /// Looks for a server that lacks `entry` but could win an election (Raft 5.4.1). Returns a majority: that server
    /// first, and then servers that would vote for it.
    fn majority_without(&self, entry: EntryId) -> Option<Vec<ServerId>> {
        let mut servers: Vec<_> =
            (0..).zip(&self.logs).map(|(n, log)| (self.last(log), n)).collect();
        servers.sort_unstable();
        let needed = servers.len() / 2 + 1;
        // `servers` is sorted by last log entry, so each server would vote for any server after it in the list. Every
        // server from position `needed - 1` onwards therefore has enough votes to win. Earlier positions need no check:
        // a server there can win only if it has the same log as the server at `needed - 1`.
        let lacks_entry = |place: &usize| !self.holds(&self.logs[servers[*place].1], entry);
        let rival = (needed - 1..servers.len()).find(lacks_entry)?;
        Some(
            [rival]
                .into_iter()
                .chain(0..needed - 1)
                .map(|rank| ServerId(servers[rank].1))
                .collect(),
        )
    }

    fn holds(&self, log: &SavedLog, entry: EntryId) -> bool {
        log.snapshot >= entry.index || self.entries_of(log).any(|id| id == entry)
    }

    fn last(&self, log: &SavedLog) -> EntryId {
        let term = self.applied_terms.get(&log.snapshot).copied().unwrap_or_default();
        let last_included = EntryId { term, index: log.snapshot };
        self.entries_of(log).next().filter(|id| id.index > log.snapshot).unwrap_or(last_included)
    }

    /// Returns the entries of a saved log in reverse order.
    fn entries_of(&self, log: &SavedLog) -> impl Iterator<Item = EntryId> {
        log.marks.iter().rev().filter_map(|mark| *self.entries.get(*mark)?)
    }
}

impl SavedLog {
    fn read(disk: &Persister) -> SavedLog {
        let (state, snapshot) = disk.contents();
        // The tester's own service wrote the snapshot, so the format is known: it starts with the last included index.
        let snapshot = labgob::Decoder::new(&snapshot).decode().unwrap_or_default();
        SavedLog { snapshot, marks: marks::find(&state) }
    }
}
