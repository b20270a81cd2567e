//! Connects the core to the clock, the disk, the network and the service.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use labrpc::{ClientEnd, Service};
use labrt::{
    channel::{self, Receiver, Sender},
    sync::Mutex,
    thread,
    time::{Duration, sleep},
};
use raftapi::{
    ApplyMsg, EntryId, LogIndex, NotLeader, Persister, RaftView, ServerId, SnapshotWrite, Term,
};

use crate::{
    core::{Core, StateType},
    log::{Entry, RaftLog},
    message::{AppendEntriesArgs, InstallSnapshotArgs, Message, RequestVoteArgs},
};

const TICK: Duration = Duration::from_millis(5);

/// One server. Clones refer to the same server.
#[derive(Clone)]
pub struct Raft(Arc<Node>);

struct Node {
    core: Mutex<Core>,
    peers: Vec<ClientEnd>,
    storage: Arc<Persister>,
    /// Wakes the applier. If the channel is full, the applier will look anyway.
    wake: Sender<()>,
    stopped: AtomicBool,
}

impl Raft {
    /// Starts a server with the state that it saved.
    pub fn new(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        apply: Sender<ApplyMsg>,
    ) -> Raft {
        let saved = persister.read_raft_state();
        let (term, vote, entries) = if saved.is_empty() {
            (0, None, vec![Entry::default()])
        } else {
            labgob::from_bytes(&saved).expect("the state was saved by this crate")
        };
        let log = RaftLog::new(entries, persister.read_snapshot().into());
        let core = Mutex::new(Core::new(me, peers.len(), term, vote, log));
        let (wake, woken) = channel::bounded(1);
        let stopped = AtomicBool::new(false);
        let raft = Raft(Arc::new(Node { core, peers, storage: persister, wake, stopped }));
        let (ticker, applier) = (raft.clone(), raft.clone());
        thread::spawn(move || {
            while !ticker.is_stopped() {
                ticker.step(Core::tick);
                sleep(TICK);
            }
        });
        thread::spawn(move || applier.run_applier(&woken, &apply));
        raft
    }

    /// Returns the handlers of this server's RPCs.
    pub fn service(&self) -> Service {
        let [votes, appends, snapshots] = [(); 3].map(|()| self.clone());
        Service::new()
            .on(move |m: RequestVoteArgs| votes.step(|core| core.handle_vote(&m)))
            .on(move |m: AppendEntriesArgs| appends.step(|core| core.handle_append(&m)))
            .on(move |m: InstallSnapshotArgs| snapshots.step(|core| core.handle_snapshot(&m)))
    }

    /// Appends a command to the log.
    ///
    /// # Errors
    ///
    /// If this server is not the leader.
    pub fn start(&self, command: Vec<u8>) -> Result<EntryId, NotLeader> {
        self.step(|core| {
            if core.state != StateType::Leader {
                return Err(NotLeader { leader: core.lead.map(ServerId) });
            }
            Ok(EntryId { term: Term(core.term), index: LogIndex(core.propose(command)) })
        })
    }

    /// Returns the current term, and whether this server believes it is the leader.
    pub fn get_state(&self) -> (Term, bool) {
        let core = self.0.core.lock();
        (Term(core.term), core.state == StateType::Leader)
    }

    /// Replaces the log up to `index` with the service's snapshot.
    pub fn snapshot(&self, index: LogIndex, snapshot: Vec<u8>) {
        self.step(|core| {
            if index.0 > core.log.offset() {
                let term = core.log.term(index.0).expect("an applied entry is in the log");
                core.log.compact(index.0, term, snapshot.into());
            }
        });
    }

    /// Stops the ticker and the applier.
    pub fn kill(&self) {
        self.0.stopped.store(true, Ordering::Relaxed);
        let _ = self.0.wake.try_send(());
    }

    /// Returns `None`: the tester sees this server only from outside.
    pub fn view(&self) -> Option<RaftView> {
        None
    }

    fn is_stopped(&self) -> bool {
        self.0.stopped.load(Ordering::Relaxed)
    }

    /// Lets the core handle an event, and saves its changes before anything that depends on them leaves.
    fn step<T>(&self, event: impl FnOnce(&mut Core) -> T) -> T {
        let mut core = self.0.core.lock();
        let (hard_state, committed) = ((core.term, core.vote), core.log.committed);
        let result = event(&mut core);

        if (core.term, core.vote) != hard_state || core.log.unstable || core.log.unstable_snapshot {
            let state = labgob::to_bytes(&(core.term, core.vote, &core.log.entries));
            let snapshot = if core.log.unstable_snapshot {
                SnapshotWrite::Replace(core.log.snapshot.to_vec())
            } else {
                SnapshotWrite::Keep
            };
            self.0.storage.save(state, snapshot);
            core.log.unstable = false;
            core.log.unstable_snapshot = false;
        }
        let has_committed = core.log.committed > committed;
        let outbox = std::mem::take(&mut core.outbox);
        drop(core);

        for (to, message) in outbox {
            let raft = self.clone();
            thread::spawn(move || raft.send(to, &message));
        }
        if has_committed {
            let _ = self.0.wake.try_send(());
        }
        result
    }

    fn send(&self, to: usize, message: &Message) {
        let peer = &self.0.peers[to];
        // A failed call needs no handling: timeouts in the core cause the retry.
        let _ = match message {
            Message::Vote(m) => {
                peer.call(m).map(|r| self.step(|core| core.handle_vote_reply(to, m.term, &r)))
            }
            Message::Append(m) => peer
                .call(m)
                .map(|r| self.step(|core| core.handle_append_reply(to, m.term, m.index, &r))),
            Message::Heartbeat(m) => peer
                .call(m)
                .map(|r| self.step(|core| core.handle_heartbeat_reply(to, m.term, r.term))),
            Message::Snapshot(m) => peer
                .call(m)
                .map(|r| self.step(|core| core.handle_append_reply(to, m.term, m.index, &r))),
        };
    }

    fn run_applier(&self, woken: &Receiver<()>, apply: &Sender<ApplyMsg>) {
        while woken.recv().is_ok() && !self.is_stopped() {
            for message in self.take_committed() {
                if apply.send(message).is_err() {
                    return;
                }
            }
        }
    }

    fn take_committed(&self) -> Vec<ApplyMsg> {
        let log = &mut self.0.core.lock().log;
        let mut messages = Vec::new();
        if log.applied < log.offset() {
            log.applied = log.offset();
            let (index, term) = (LogIndex(log.offset()), Term(log.entries[0].term));
            messages.push(ApplyMsg::Snapshot { index, term, data: log.snapshot.to_vec() });
        }
        for entry in &log.after(log.applied)[..(log.committed - log.applied) as usize] {
            let (index, term) = (LogIndex(entry.index), Term(entry.term));
            messages.push(ApplyMsg::Command { index, term, command: entry.data.to_vec() });
        }
        log.applied = log.committed;
        messages
    }
}

impl std::fmt::Debug for Raft {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Raft").finish_non_exhaustive()
    }
}
