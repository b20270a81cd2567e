//! One thread saves, and so batches all the changes made during its previous save.

use std::time::Duration;

use crossbeam_channel::select;
use raftapi::{Persister, SnapshotWrite};

use crate::{
    raft::Node,
    state::{Hard, Role},
};

pub(crate) fn load(persister: &Persister) -> Hard {
    let bytes = persister.read_raft_state();
    if bytes.is_empty() {
        return Hard::default();
    }
    labgob::from_bytes(&bytes).expect("our own state")
}

impl Node {
    pub fn run_saver(&self, persister: &Persister, mut saved_base: u64) {
        loop {
            select! {
                recv(self.done) -> _ => return,
                recv(self.dirty.rx) -> _ => {}
            }
            let state = self.state.read();
            let (version, term, last) =
                (state.version, state.hard.term, state.hard.log.last_index());
            let bytes = labgob::to_bytes(&state.hard);
            let snapshot = if state.hard.log.base == saved_base {
                SnapshotWrite::Keep
            } else {
                SnapshotWrite::Replace(state.snapshot.to_vec())
            };
            saved_base = state.hard.log.base;
            drop(state);
            if version == *self.durable.lock() {
                continue;
            }
            persister.save(bytes, snapshot);
            *self.durable.lock() = version;
            self.saved.notify_all();

            let mut state = self.state.write();
            if state.hard.term == term
                && let Role::Leader(progress) = &mut state.role
            {
                progress[self.me].matched = last;
                self.advance_commit(&state);
            }
        }
    }

    /// Returns once `version` is on disk. Never returns on a killed server that has not saved it.
    pub fn sync(&self, version: u64) {
        let mut durable = self.durable.lock();
        while *durable < version {
            self.dirty.ring();
            self.saved.wait_while_for(&mut durable, |d| *d < version, Duration::from_secs(1));
        }
    }
}
