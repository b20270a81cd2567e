//! The public methods, the ticker with its elections, and the applier.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use labrpc::{ClientEnd, Service};
use labrt::{
    channel::{Sender, select},
    sync::{Condvar, Mutex},
    thread,
    time::Duration,
};
use raftapi::{ApplyMsg, EntryId, LogIndex, NotLeader, Persister, RaftView, SnapshotWrite, Term};

use crate::{
    replicator::Replicator,
    rpc::{AppendRequest, Item, SnapshotRequest, VoteRequest},
    state::{Inner, NodeState, Tracker, randomized_election_timeout},
};

/// One server. Clones refer to the same server.
#[derive(Clone)]
pub struct Raft(Arc<Peer>);

pub(crate) struct Peer {
    pub(crate) me: usize,
    pub(crate) ends: Vec<ClientEnd>,
    pub(crate) inner: Mutex<Inner>,
    pub(crate) apply_cond: Condvar,
    pub(crate) replicators: Vec<Replicator>,
    apply_ch: Sender<ApplyMsg>,
    dead: AtomicBool,
}

impl Raft {
    /// Starts a server with the state that it saved.
    pub fn new(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        apply: Sender<ApplyMsg>,
    ) -> Raft {
        let rf = Arc::new(Peer {
            me,
            replicators: peers.iter().map(|_| Replicator::new()).collect(),
            ends: peers,
            inner: Mutex::new(Inner::new(persister)),
            apply_cond: Condvar::new(),
            apply_ch: apply,
            dead: AtomicBool::new(false),
        });
        for peer in rf.others() {
            rf.go(move |rf| rf.replicator(peer));
        }
        rf.go(Peer::ticker);
        rf.go(|rf| rf.applier());
        Raft(rf)
    }

    /// Returns the handlers of this server's RPCs.
    pub fn service(&self) -> Service {
        let [vote, append, install] = [(); 3].map(|()| Arc::clone(&self.0));
        Service::new()
            .on(move |request: VoteRequest| vote.inner.lock().request_vote_handler(&request))
            .on(move |request: AppendRequest| {
                let response = append.inner.lock().append_entries_handler(&request);
                append.apply_cond.notify_one();
                response
            })
            .on(move |request: SnapshotRequest| {
                let response = install.inner.lock().install_snapshot_handler(&request);
                install.apply_cond.notify_one();
                response
            })
    }

    /// Appends a command to the log.
    ///
    /// # Errors
    ///
    /// If this server is not the leader.
    pub fn start(&self, command: Vec<u8>) -> Result<EntryId, NotLeader> {
        let mut inner = self.0.inner.lock();
        if inner.state != NodeState::Leader {
            return Err(NotLeader { leader: None });
        }
        let id = EntryId { term: inner.term, index: inner.last().index.next() };
        inner.items.push(Item { id, op: command.into() });
        inner.persist(SnapshotWrite::Keep);
        self.0.advance_commit(&mut inner);
        drop(inner);
        self.0.signal_replicators();
        Ok(id)
    }

    /// Returns the current term, and whether this server believes it is the leader.
    pub fn get_state(&self) -> (Term, bool) {
        let inner = self.0.inner.lock();
        (inner.term, inner.state == NodeState::Leader)
    }

    /// Replaces the log up to `index` with the service's snapshot.
    pub fn snapshot(&self, index: LogIndex, snapshot: Vec<u8>) {
        let mut inner = self.0.inner.lock();
        if index.0 > inner.first_index() {
            let covers = inner.id_at(index.0).expect("an applied item is in the log");
            inner.shrink(covers, snapshot);
        }
    }

    /// Stops this server's tasks.
    pub fn kill(&self) {
        let inner = self.0.inner.lock();
        self.0.dead.store(true, Ordering::SeqCst);
        inner.election_timer.reset(Duration::ZERO);
        self.0.apply_cond.notify_one();
        self.0.signal_replicators();
    }

    /// Returns `None`: the tester sees this server only from outside.
    pub fn view(&self) -> Option<RaftView> {
        None
    }
}

impl std::fmt::Debug for Raft {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Raft({})", self.0.me)
    }
}

impl Peer {
    pub(crate) fn killed(&self) -> bool {
        self.dead.load(Ordering::SeqCst)
    }

    pub(crate) fn others(&self) -> impl Iterator<Item = usize> {
        (0..self.ends.len()).filter(|&peer| peer != self.me)
    }

    #[track_caller]
    pub(crate) fn go(self: &Arc<Self>, task: impl FnOnce(&Arc<Peer>) + Send + 'static) {
        let rf = Arc::clone(self);
        thread::spawn(move || task(&rf));
    }

    fn ticker(self: &Arc<Self>) {
        let inner = self.inner.lock();
        let (election, heartbeat) = (inner.election_timer.clone(), inner.heartbeat_timer.clone());
        drop(inner);
        while !self.killed() {
            select! {
                recv(election) -> _ => self.start_election(),
                recv(heartbeat) -> _ => self.broadcast_heartbeat(&self.inner.lock()),
            }
        }
    }

    fn start_election(self: &Arc<Self>) {
        let mut inner = self.inner.lock();
        if inner.state == NodeState::Leader || self.killed() {
            return;
        }
        inner.state = NodeState::Candidate;
        inner.term = inner.term.next();
        inner.ballot = Some(self.me);
        inner.granted = 0;
        inner.persist(SnapshotWrite::Keep);
        inner.election_timer.reset(randomized_election_timeout());
        let request =
            VoteRequest { candidate_term: inner.term, who: self.me, newest: inner.last() };
        for peer in self.others() {
            let request = request.clone();
            self.go(move |rf| {
                let Ok(response) = rf.ends[peer].call(&request) else { return };
                let mut inner = rf.inner.lock();
                inner.step_down_if_behind(response.voter_term);
                if response.agreed && inner.term == request.candidate_term {
                    rf.record_vote(&mut inner);
                }
            });
        }
        self.record_vote(&mut inner);
    }

    fn record_vote(self: &Arc<Self>, inner: &mut Inner) {
        inner.granted += 1;
        if inner.state == NodeState::Candidate && inner.granted > self.ends.len() / 2 {
            inner.state = NodeState::Leader;
            let tracker = Tracker { next: inner.last().index.0 + 1, ..Tracker::default() };
            inner.trackers = vec![tracker; self.ends.len()];
            inner.election_timer.stop();
            self.broadcast_heartbeat(inner);
        }
    }

    fn applier(&self) {
        while !self.killed() {
            let mut inner = self.inner.lock();
            let mut batch = Vec::from_iter(inner.pending_snapshot.take());
            for index in inner.delivered + 1..=inner.committed {
                let Item { id, op } = &inner.items[inner.offset(index)];
                batch.push(ApplyMsg::Command {
                    index: id.index,
                    term: id.term,
                    command: op.to_vec(),
                });
            }
            inner.delivered = inner.committed;
            if batch.is_empty() && !self.killed() {
                self.apply_cond.wait(&mut inner);
            }
            drop(inner);
            if batch.into_iter().any(|message| self.apply_ch.send(message).is_err()) {
                return;
            }
        }
    }
}
