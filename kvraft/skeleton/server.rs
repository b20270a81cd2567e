use std::{collections::BTreeMap, fmt, sync::Arc, thread};

use crossbeam_channel::Receiver;
use labrpc::{ClientEnd, Service};
use parking_lot::Mutex;
use raft::{ApplyMsg, EntryId, LogIndex, Persister, Raft};

use crate::message::{Output, Refusal, Request};

/// One server of the key/value service. This is a handle: clones are cheap and refer to the same server.
#[derive(Clone)]
pub struct KvServer {
    shared: Arc<Shared>,
}

impl KvServer {
    /// Starts a server and its Raft, or restarts them with the state that they saved, and returns
    /// immediately.
    ///
    /// `ends` has a client end for each server, in the same order on every server; `me` is this server's
    /// index. The server takes a snapshot when the Raft state in `persister` approaches `max_raft_state`
    /// bytes, and never if that is `None`.
    ///
    /// # Panics
    ///
    /// If `me` is out of range, or the contents of `persister` were not saved by this crate.
    pub fn new(
        ends: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        max_raft_state: Option<usize>,
    ) -> KvServer {
        let mut state = State::default();
        let snapshot = persister.read_snapshot();
        if !snapshot.is_empty() {
            state.restore(&snapshot);
        }
        let (apply, applied) = crossbeam_channel::unbounded();
        let raft = Raft::new(ends, me, Arc::clone(&persister), apply);
        let shared = Arc::new(Shared { raft, persister, max_raft_state, state: Mutex::new(state) });
        let server = Arc::clone(&shared);
        let apply_loop = thread::Builder::new().name("apply loop".to_owned());
        apply_loop.spawn(move || server.run_apply_loop(&applied)).expect("a task can be started");
        KvServer { shared }
    }

    /// Returns the handlers of this server's RPCs: requests from clerks, and the RPCs of its Raft. Each request
    /// runs in its own task.
    pub fn service(&self) -> Service {
        let shared = Arc::clone(&self.shared);
        Service::new()
            .on(move |request: Request| shared.execute(&request))
            .and(self.raft().service())
    }

    /// Returns this server's Raft.
    pub fn raft(&self) -> &Raft {
        &self.shared.raft
    }

    /// Stops this server and its Raft.
    pub fn kill(&self) {
        self.shared.raft.kill();
    }
}

impl fmt::Debug for KvServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.shared.state.fmt(f) // a failure's report and timeline show these fields
    }
}

/// The data that the tasks of one server share.
struct Shared {
    raft: Raft,
    persister: Arc<Persister>,
    max_raft_state: Option<usize>,
    /// All mutable state, behind the only lock. Do not hold the lock while you wait for an entry.
    state: Mutex<State>,
}

/// The state of the service after the entries applied so far. All servers execute the same operations in the
/// same order and must get the same state, so nothing else may affect it, such as the clock or randomness.
///
/// Part 4A: add what you must remember about each clerk, so that an operation is executed only once even if
/// it is in the log twice (§8). Also record which request waits for which entry.
#[derive(Debug, Default)]
struct State {
    /// Keys and values.
    values: BTreeMap<String, String>,
}

impl Shared {
    /// Executes an operation through Raft, and returns its result.
    ///
    /// Pass the operation to Raft's `start`, and wait until the entry with the returned id is applied (with a
    /// `Condvar` or a channel). If another entry is applied at that index, or the term changes first,
    /// the operation may be lost: return an error, so that the clerk tries again.
    fn execute(&self, request: &Request) -> Result<Output, Refusal> {
        if !self.raft.get_state().1 {
            return Err(Refusal::NotLeader);
        }
        let _ = request;
        todo!("Part 4A: put the operation into the log, and wait for its entry")
    }

    /// Applies committed entries, in log order.
    fn run_apply_loop(&self, applied: &Receiver<ApplyMsg>) {
        while let Ok(message) = applied.recv() {
            match message {
                ApplyMsg::Command { index, term, command } => {
                    self.state.lock().apply(EntryId { term, index }, &command);
                    if self.needs_snapshot() {
                        let snapshot = self.state.lock().snapshot();
                        self.raft.snapshot(index, snapshot);
                    }
                }
                ApplyMsg::Snapshot { index, data, .. } => self.state.lock().install(index, &data),
            }
        }
    }

    /// Returns `true` if the Raft state is so large that a snapshot is due.
    fn needs_snapshot(&self) -> bool {
        let size = self.persister.raft_state_size();
        self.max_raft_state.is_some_and(|limit| size >= limit)
    }
}

impl State {
    /// Executes a committed operation, unless it has been executed before (§8), and wakes the request that
    /// waits for it.
    fn apply(&mut self, entry: EntryId, command: &[u8]) {
        let _ = (entry, command, &mut self.values);
        todo!("Part 4A: execute a committed operation, once")
    }

    /// Encodes the state for [`restore`](State::restore): the keys and values, and what is remembered about
    /// each clerk.
    fn snapshot(&self) -> Vec<u8> {
        todo!("Part 4B: encode the state")
    }

    /// Restores the state from a snapshot.
    fn restore(&mut self, snapshot: &[u8]) {
        let _ = snapshot;
        todo!("Part 4B: decode the state")
    }

    /// Replaces the state with another server's snapshot, which includes all entries up to `index`.
    ///
    /// Part 4B: requests that wait for an entry up to `index` are never woken by `apply`, so return an error to
    /// them here.
    fn install(&mut self, index: LogIndex, snapshot: &[u8]) {
        let _ = index;
        self.restore(snapshot);
    }
}
