//! The task that executes committed operations, in log order, and takes snapshots (§7).

use std::{convert::Infallible, sync::Arc};

use crossbeam_channel::{Receiver, select};
use parking_lot::Mutex;
use raft::{ApplyMsg, EntryId, LogIndex, Persister, Raft};
use tracing::debug;

use crate::{StateMachine, waiters::Waiters};

/// The only task that touches the state machine, which therefore needs no lock.
pub(crate) struct ApplyLoop<M: StateMachine> {
    pub(crate) machine: M,
    pub(crate) raft: Raft,
    pub(crate) persister: Arc<Persister>,
    /// In bytes; `None` if no snapshots are taken.
    pub(crate) max_raft_state: Option<usize>,
    pub(crate) waiters: Arc<Mutex<Waiters<M::Output>>>,
}

impl<M: StateMachine> ApplyLoop<M> {
    /// Runs until either channel is disconnected.
    pub(crate) fn run(mut self, committed: &Receiver<ApplyMsg>, stopped: &Receiver<Infallible>) {
        loop {
            let first = select! {
                recv(committed) -> message => message,
                recv(stopped) -> _ => return,
            };
            let Ok(first) = first else { return };

            // Apply what else is waiting, so that one snapshot covers all of it.
            let mut last_applied = self.apply(first);
            for message in committed.try_iter().take(committed.len()) {
                last_applied = self.apply(message);
            }
            self.snapshot_if_due(last_applied);
        }
    }

    /// Applies a message, and returns the last index that the state now includes.
    fn apply(&mut self, message: ApplyMsg) -> LogIndex {
        match message {
            ApplyMsg::Command { index, term, command } => {
                let op = labgob::from_bytes(&command).expect("all commands are from submit");
                let output = self.machine.apply(op);
                self.waiters.lock().complete(EntryId { term, index }, output);
                index
            }
            ApplyMsg::Snapshot { index, data, .. } => {
                debug!(target: "snap", "restores the snapshot of {index}");
                self.machine.restore(&data);
                self.waiters.lock().remove_through(index);
                index
            }
        }
    }

    fn snapshot_if_due(&self, last_applied: LogIndex) {
        let Some(limit) = self.max_raft_state else { return };
        if self.persister.raft_state_size() < limit {
            return;
        }
        let snapshot = self.machine.snapshot();
        debug!(target: "snap", "{last_applied} in {} bytes", snapshot.len());
        self.raft.snapshot(last_applied, snapshot);
    }
}
