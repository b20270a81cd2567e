//! The public handle, the lock around all mutable state, and the server's tasks.

use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, sleep},
    time::Duration,
};

use crossbeam_channel::Sender;
use labrpc::{ClientEnd, Service};
use parking_lot::{Condvar, Mutex};
use raftapi::{ApplyMsg, EntryId, LogIndex, NotLeader, Persister, RaftView, ServerId, Term};

use crate::{
    message::{AppendEntriesArgs, InstallSnapshotArgs, RequestVoteArgs},
    state::State,
};

/// How often a server checks whether a heartbeat or an election is due.
const TICK: Duration = Duration::from_millis(10);

/// One server of a Raft cluster. This is a handle: clones are cheap and refer to the same server.
///
/// No method waits for another server: they all return immediately.
#[derive(Clone)]
pub struct Raft {
    shared: Arc<Shared>,
}

impl Raft {
    /// Starts a server, or restarts it with the state that it saved, and returns immediately.
    ///
    /// `peers` has a client end for each server, in the same order on every server; `me` is this
    /// server's index, and `peers[me]` is never called. The server saves what must survive a crash to
    /// `persister`, and sends committed commands on `apply`, as [`ApplyMsg`] describes. In the tests,
    /// `apply` has no buffer: a send waits until the service receives the message. Meanwhile, the
    /// service may call [`snapshot`](Raft::snapshot).
    ///
    /// # Panics
    ///
    /// If `me` is out of range, or `persister` has a Raft state that this crate did not save.
    pub fn new(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        apply: Sender<ApplyMsg>,
    ) -> Raft {
        assert!(me < peers.len(), "server {me} is not among the {} peers", peers.len());
        let servers = peers.len();
        let shared = Arc::new(Shared {
            me: ServerId(me),
            peers,
            apply,
            killed: AtomicBool::new(false),
            state: Mutex::new(State::new(ServerId(me), servers, persister)),
            committed: Condvar::new(),
        });
        shared.spawn("ticker", Shared::run_ticker);
        shared.spawn("applier", |shared| shared.run_applier());
        Raft { shared }
    }

    /// Returns the handlers of this server's RPCs. Each request runs in its own task.
    pub fn service(&self) -> Service {
        let [votes, appends, installs] = [(); 3].map(|()| Arc::clone(&self.shared));
        Service::new()
            .on(move |args: RequestVoteArgs| votes.event(|state| state.on_request_vote(&args)))
            .on(move |args: AppendEntriesArgs| {
                appends.event(|state| state.on_append_entries(&args))
            })
            .on(move |args: InstallSnapshotArgs| {
                installs.event(|state| state.on_install_snapshot(&args))
            })
    }

    /// Appends a command to the log and returns immediately, before the command is committed. A
    /// command can be any bytes.
    ///
    /// The returned id is the command's place in the log *if* it is committed (§5.3). Commands have
    /// consecutive indexes, starting at 1. Nothing else may take an index, so a new leader must not
    /// append the no-op entry that §8 suggests.
    ///
    /// # Errors
    ///
    /// [`NotLeader`] if this server does not believe it is the leader. The command is then not in any
    /// log.
    pub fn start(&self, command: Vec<u8>) -> Result<EntryId, NotLeader> {
        self.shared.event(|state| state.start(command))
        // Part 3B: also send the new entry to the followers, without waiting for the next heartbeat.
    }

    /// Returns the current term, and whether this server believes it is the leader.
    pub fn get_state(&self) -> (Term, bool) {
        self.shared.event(|state| (state.current_term, state.is_leader()))
    }

    /// Saves a snapshot of the service's state after the command at `index`, and discards the log up to
    /// and including `index` (§7). A snapshot can be any bytes. Does nothing if there is already a
    /// snapshot up to `index` or beyond.
    pub fn snapshot(&self, index: LogIndex, snapshot: Vec<u8>) {
        self.shared.event(|state| state.take_snapshot(index, snapshot));
    }

    /// Stops this server's tasks. Each ends when it next checks `is_killed`.
    pub fn kill(&self) {
        // Hold the lock: otherwise the applier could check the flag, miss the notification, and then wait
        // forever.
        let state = self.shared.state.lock();
        self.shared.killed.store(true, Ordering::Relaxed);
        drop(state);
        self.shared.committed.notify_all();
    }

    /// Returns this server's state, for the tester, which then detects mistakes earlier and explains them
    /// better. This is optional, and may be `None`.
    pub fn view(&self) -> Option<RaftView> {
        Some(self.shared.state.lock().view())
    }
}

impl fmt::Debug for Raft {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.shared.state.fmt(f) // a failure's report and timeline show these fields
    }
}

/// The data that the tasks of one server share.
pub(crate) struct Shared {
    /// The id of this server.
    me: ServerId,
    /// A client end for each server, in the order of their ids.
    pub(crate) peers: Vec<ClientEnd>,
    apply: Sender<ApplyMsg>,
    killed: AtomicBool,
    /// All mutable state, behind the only lock.
    state: Mutex<State>,
    /// Notified when there is something to apply.
    committed: Condvar,
}

impl Shared {
    /// Spawns a task that has access to this server.
    #[track_caller] // so that reports name the line that spawned the task
    pub(crate) fn spawn(
        self: &Arc<Self>,
        name: &str,
        run: impl FnOnce(&Arc<Shared>) + Send + 'static,
    ) {
        let shared = Arc::clone(self);
        let spawned = thread::Builder::new().name(name.to_owned()).spawn(move || run(&shared));
        spawned.expect("the system can start another thread");
    }

    /// Runs `event` with the lock held, so `event` must wait for nothing but the disk. Then wakes the
    /// applier if there is something to apply.
    #[track_caller] // so that reports about the lock name the line of the caller
    pub(crate) fn event<T>(&self, event: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        let result = event(&mut state);
        if state.commit_index > state.last_applied {
            self.committed.notify_all();
        }
        result
    }

    /// Returns the ids of all other servers.
    pub(crate) fn others(&self) -> impl Iterator<Item = ServerId> + use<> {
        let me = self.me;
        (0..self.peers.len()).map(ServerId).filter(move |server| *server != me)
    }

    pub(crate) fn is_killed(&self) -> bool {
        self.killed.load(Ordering::Relaxed)
    }

    /// Sends heartbeats while this server is the leader, and starts an election when it receives none
    /// in time (§5.2).
    fn run_ticker(self: &Arc<Self>) {
        while !self.is_killed() {
            if self.event(|state| state.is_election_due()) {
                self.campaign();
            }
            self.send_heartbeats_if_due();
            sleep(TICK);
        }
    }

    /// Sends committed commands to the service, in log order. Only this task sends on `apply`, because
    /// messages from several tasks could arrive out of order.
    fn run_applier(&self) {
        while !self.is_killed() {
            let mut state = self.state.lock();
            while state.last_applied >= state.commit_index && !self.is_killed() {
                self.committed.wait(&mut state);
            }
            let messages = state.take_committed();
            drop(state); // the service may be slow, and may call `snapshot`
            for message in messages {
                if self.apply.send(message).is_err() {
                    return; // the service is gone
                }
            }
        }
    }
}
