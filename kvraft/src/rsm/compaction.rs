//! When a snapshot is taken (§7). A task encodes a clone of the state in the background, and passes it to
//! `Raft::snapshot`.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};
use std::thread;

use crossbeam_channel::{Receiver, Sender};
use raft::{Persister, Raft};
use tracing::debug;

use super::{StateMachine, replica::Replica};

/// Approximate overhead for each log entry, in bytes: its term and length.
const ENTRY_OVERHEAD: usize = 4;

/// Keeps the saved Raft state near its limit.
pub(super) struct Compaction<M: StateMachine> {
    /// In bytes.
    limit: usize,
    persister: Arc<Persister>,
    /// Size of the entries that a snapshot would discard: those applied since the last snapshot.
    applied_bytes: usize,
    /// Sends states to the task that writes snapshots, one at a time.
    writer: Sender<Replica<M>>,
    writing: Arc<AtomicBool>,
}

impl<M: StateMachine> Compaction<M> {
    /// Starts the writing task, which ends when this is dropped.
    pub(super) fn new(limit: usize, persister: Arc<Persister>, raft: Raft) -> Compaction<M> {
        let (writer, states) = crossbeam_channel::unbounded();
        let writing = Arc::new(AtomicBool::new(false));
        let task = {
            let writing = Arc::clone(&writing);
            move || write(&states, &raft, &writing)
        };
        let spawned = thread::Builder::new().name("snapshots".to_owned()).spawn(task);
        spawned.expect("the system can start another thread");
        Compaction { limit, persister, applied_bytes: 0, writer, writing }
    }

    /// Records that a command was applied, and takes a snapshot if one is due. `more` is true if other
    /// commands wait to be applied.
    pub(super) fn applied(&mut self, command: &[u8], replica: &Replica<M>, more: bool) {
        self.applied_bytes += command.len() + ENTRY_OVERHEAD;
        if !self.writing.load(Ordering::Relaxed) && self.is_due(more) {
            self.applied_bytes = 0;
            self.writing.store(true, Ordering::Relaxed);
            // This fails only if the server is being killed.
            let _ = self.writer.send(replica.clone());
        }
    }

    /// Records that another server's snapshot was installed.
    pub(super) fn installed(&mut self) {
        self.applied_bytes = 0;
    }

    /// Returns `true` if a snapshot is due: the log would reach 7/8 of the limit before the snapshot is written.
    /// Meanwhile, the log is expected to grow by as much as its unapplied entries take now. The snapshot must also
    /// free a quarter of the limit, or half of it if more commands are waiting to be applied.
    fn is_due(&self, more: bool) -> bool {
        let worth = if more { self.limit / 2 } else { self.limit / 4 };
        if self.applied_bytes < worth {
            return false;
        }
        let size = self.persister.raft_state_size();
        let unapplied = size.saturating_sub(self.applied_bytes);
        size + unapplied >= self.limit - self.limit / 8
    }
}

/// Encodes each state, and passes it to Raft as a snapshot.
fn write<M: StateMachine>(states: &Receiver<Replica<M>>, raft: &Raft, writing: &AtomicBool) {
    for replica in states {
        let snapshot = replica.encode();
        debug!(target: "snap", "{} in {} bytes", replica.applied(), snapshot.len());
        raft.snapshot(replica.applied(), snapshot);
        writing.store(false, Ordering::Relaxed);
    }
}
