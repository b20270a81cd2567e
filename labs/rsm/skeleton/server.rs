use std::{fmt, sync::Arc, thread};

use crossbeam_channel::Receiver;
use labrpc::ClientEnd;
use parking_lot::Mutex;
use raft::{ApplyMsg, EntryId, LogIndex, Persister, Raft};
#[allow(unused_imports, reason = "in case you need a random number")]
use rand::RngExt as _;

use crate::{StateMachine, SubmitError};

/// One server of a replicated state machine. A handle: clones are cheap and refer to the same server.
pub struct Rsm<M: StateMachine> {
    shared: Arc<Shared<M>>,
}

/// The data that the tasks of one server share.
struct Shared<M: StateMachine> {
    raft: Raft,
    persister: Arc<Persister>,
    max_raft_state: Option<usize>,
    /// All mutable state, behind the only lock. Do not hold the lock while you wait for an entry.
    state: Mutex<State<M>>,
}

#[derive(Debug)]
struct State<M: StateMachine> {
    machine: M,
    // Part 4C: record which call of `submit` waits for which entry.
}

impl<M: StateMachine> Rsm<M> {
    /// Starts a server and its Raft, or restarts them with the state that they saved, and returns
    /// immediately.
    ///
    /// `peers` has a client end for each server, in the same order on every server; `me` is this
    /// server's index. `machine` is the state before the first operation. The server takes a
    /// snapshot when the Raft state in `persister` approaches `max_raft_state` bytes, and never if
    /// that is `None`.
    ///
    /// # Panics
    ///
    /// If `me` is out of range, or `persister` was written by another service.
    pub fn new(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        max_raft_state: Option<usize>,
        machine: M,
    ) -> Rsm<M> {
        // Part 4C: Raft delivers only what follows the snapshot in `persister`, if there is one.
        let (apply, committed) = crossbeam_channel::unbounded();
        let raft = Raft::new(peers, me, Arc::clone(&persister), apply);
        let state = Mutex::new(State { machine });
        let shared = Arc::new(Shared { raft, persister, max_raft_state, state });
        let server = Arc::clone(&shared);
        let apply_loop = thread::Builder::new().name("apply loop".to_owned());
        apply_loop.spawn(move || server.run_apply_loop(&committed)).expect("a task can be started");
        Rsm { shared }
    }

    /// Appends an operation to the log, and returns its output once this server has executed it.
    ///
    /// Encode the operation with `labgob::to_bytes`, pass it to Raft's `start`, and wait until the
    /// entry is applied (with a `Condvar` or a channel). A new leader may put another
    /// operation at that index, or none at all: never return the output of another operation, and
    /// do not wait forever once this server has stopped leading.
    ///
    /// # Errors
    ///
    /// [`SubmitError::NotLeader`] if the operation was not appended, and [`SubmitError::Unknown`]
    /// if it was, and may still be executed.
    pub fn submit(&self, op: M::Op) -> Result<M::Output, SubmitError> {
        if !self.shared.raft.get_state().1 {
            return Err(SubmitError::NotLeader);
        }
        drop(op);
        todo!("Part 4C: put the operation into the log, and wait for its entry")
    }

    /// Returns this server's Raft.
    pub fn raft(&self) -> &Raft {
        &self.shared.raft
    }

    /// Stops this server and its Raft.
    ///
    /// Part 4C: calls of [`submit`](Self::submit) that are waiting must return an error.
    pub fn kill(&self) {
        self.shared.raft.kill();
    }
}

impl<M: StateMachine> Shared<M> {
    /// Applies what Raft has committed, in log order.
    fn run_apply_loop(&self, committed: &Receiver<ApplyMsg>) {
        while let Ok(message) = committed.recv() {
            match message {
                ApplyMsg::Command { index, term, command } => {
                    self.state.lock().apply(EntryId { term, index }, &command);
                    self.snapshot_if_due(index);
                }
                ApplyMsg::Snapshot { index, data, .. } => self.state.lock().install(index, &data),
            }
        }
    }

    /// Passes a snapshot of the state after `index` to Raft, if the Raft state is too large.
    fn snapshot_if_due(&self, index: LogIndex) {
        let Some(limit) = self.max_raft_state else { return };
        let _ = (index, limit, &self.persister);
        todo!("Part 4C: take a snapshot when the Raft state approaches its limit")
    }
}

impl<M: StateMachine> State<M> {
    /// Executes a committed operation, and passes its output to the call that waits for it.
    fn apply(&mut self, entry: EntryId, command: &[u8]) {
        let _ = (entry, command, &mut self.machine);
        todo!("Part 4C: execute a committed operation")
    }

    /// Replaces the state with another server's snapshot, which includes all entries up to `index`.
    /// These entries are never passed to `apply`, so calls that wait for them get an error.
    fn install(&mut self, index: LogIndex, snapshot: &[u8]) {
        let _ = (index, snapshot, &mut self.machine);
        todo!("Part 4C: restore a snapshot from Raft")
    }
}

// Not derived, which would require the state machine to be `Clone`.
impl<M: StateMachine> Clone for Rsm<M> {
    fn clone(&self) -> Rsm<M> {
        Rsm { shared: Arc::clone(&self.shared) }
    }
}

impl<M: StateMachine> fmt::Debug for Rsm<M>
where
    State<M>: fmt::Debug,
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.shared.state.fmt(f) // a failure's report and timeline show these fields
    }
}
