//! The public handle: it submits an operation, and waits for its result.

use std::time::{Duration, Instant};
use std::{convert::Infallible, fmt, sync::Arc, thread};

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender};
use labrpc::ClientEnd;
use parking_lot::Mutex;
use raft::{EntryId, Persister, Raft};
use tracing::debug;

use crate::{StateMachine, SubmitError, apply::ApplyLoop, patience::Patience, waiters::Waiters};

/// How often a caller checks that this server still leads: Raft does not report when it steps down.
const LEADERSHIP_POLL: Duration = Duration::from_millis(50);

/// One server of a replicated state machine. A handle: clones are cheap and refer to the same server.
pub struct Rsm<M: StateMachine> {
    raft: Raft,
    waiters: Arc<Mutex<Waiters<M::Output>>>,
    /// Dropping the sender ends the apply loop. `None` once this server is killed.
    running: Arc<Mutex<Option<Sender<Infallible>>>>,
}

impl<M: StateMachine> Rsm<M> {
    /// Starts a server together with its Raft, or restarts them with the state that they saved, and
    /// returns immediately.
    ///
    /// `peers` has a client end for each server, in the same order on all servers; `me` is this
    /// server's position among them. `machine` is the state before the first operation. The server
    /// takes a snapshot when its saved Raft state reaches `max_raft_state` bytes, and never if that
    /// is `None`.
    ///
    /// # Panics
    ///
    /// Panics if `me` is not among the peers, or `persister` was written by another service.
    pub fn new(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        max_raft_state: Option<usize>,
        mut machine: M,
    ) -> Rsm<M> {
        // Restore before Raft starts: it delivers only what follows this snapshot.
        let snapshot = persister.read_snapshot();
        if !snapshot.is_empty() {
            machine.restore(&snapshot);
        }

        let patience = Patience::new(&peers, me);
        let (apply, committed) = crossbeam_channel::unbounded();
        let raft = Raft::new(peers, me, Arc::clone(&persister), apply);
        let waiters = Arc::new(Mutex::new(Waiters::new(patience)));
        let (running, stopped) = crossbeam_channel::bounded(0);
        let apply_loop = ApplyLoop {
            machine,
            raft: raft.clone(),
            persister,
            max_raft_state,
            waiters: Arc::clone(&waiters),
        };
        thread::Builder::new()
            .name("apply loop".to_owned())
            .spawn(move || apply_loop.run(&committed, &stopped))
            .expect("the system can start another thread");
        Rsm { raft, waiters, running: Arc::new(Mutex::new(Some(running))) }
    }

    /// Appends an operation to the log, and returns its output once this server has executed it.
    ///
    /// Blocks until then, or until this server stops leading, or until no majority has answered it
    /// for half a second. That timeout grows for a while if entries commit all the same.
    ///
    /// # Errors
    ///
    /// [`SubmitError::NotLeader`] if the operation was not appended, and [`SubmitError::Unknown`]
    /// if it was, and may still be executed.
    #[expect(clippy::needless_pass_by_value, reason = "other designs keep the operation")]
    pub fn submit(&self, op: M::Op) -> Result<M::Output, SubmitError> {
        let command = labgob::to_bytes(&op);
        if self.running.lock().is_none() {
            return Err(SubmitError::NotLeader);
        }

        // Hold the lock until the waiter is added, since the entry may be applied immediately.
        // Raft's `start` waits for no other server.
        let mut waiters = self.waiters.lock();
        if waiters.patience.is_stuck(|| self.raft.get_state().0) {
            return Err(SubmitError::NotLeader);
        }
        let entry = self.raft.start(command).map_err(|_| SubmitError::NotLeader)?;
        let output = waiters.add(entry);
        drop(waiters);

        self.wait(entry, &output)
    }

    fn wait(&self, entry: EntryId, output: &Receiver<M::Output>) -> Result<M::Output, SubmitError> {
        let since = Instant::now();
        loop {
            match output.recv_timeout(LEADERSHIP_POLL) {
                Ok(output) => return Ok(output),
                Err(RecvTimeoutError::Disconnected) => return Err(SubmitError::Unknown),
                Err(RecvTimeoutError::Timeout) => {}
            }
            // The new leader may never fill this index, so do not wait for it to be applied.
            if self.raft.get_state() != (entry.term, true) {
                debug!(target: "kv", "no longer leads {}", entry.term);
                return Err(SubmitError::Unknown);
            }
            let mut waiters = self.waiters.lock();
            if output.is_empty() && waiters.patience.gives_up(entry.term, since) {
                debug!(target: "kv", "{entry} was not committed in time");
                return Err(SubmitError::Unknown);
            }
        }
    }

    /// Returns this server's Raft.
    pub fn raft(&self) -> &Raft {
        &self.raft
    }

    /// Stops this server's tasks and its Raft's. Calls of [`submit`](Self::submit) that are waiting
    /// return [`SubmitError::Unknown`].
    pub fn kill(&self) {
        self.raft.kill();
        *self.running.lock() = None;
        self.waiters.lock().clear();
    }
}

// Not derived, which would require the state machine to be `Clone`.
impl<M: StateMachine> Clone for Rsm<M> {
    fn clone(&self) -> Rsm<M> {
        Rsm {
            raft: self.raft.clone(),
            waiters: Arc::clone(&self.waiters),
            running: Arc::clone(&self.running),
        }
    }
}

impl<M: StateMachine> fmt::Debug for Rsm<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.waiters.fmt(f)
    }
}
