//! The public methods, the ticker, and the applier.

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
use raftapi::{
    ApplyMsg, EntryId, LogIndex, NotLeader, Persister, RaftView, RoleView, ServerId, SnapshotWrite,
    Term,
};
use raftext::{Applied, ApplySender, Change, ExtendedView, Extension, Options, Refused};

use crate::{
    replicator::Replicator,
    rpc::{
        AppendRequest, Invitation, Item, Op, PreVoteRequest, ReadRequest, SnapshotRequest,
        VoteRequest,
    },
    state::{Inner, NodeState},
};

/// One server. Clones refer to the same server.
#[derive(Clone)]
pub struct Raft(Arc<Peer>);

pub(crate) struct Peer {
    pub(crate) me: usize,
    pub(crate) ends: Vec<ClientEnd>,
    pub(crate) inner: Mutex<Inner>,
    pub(crate) apply_cond: Condvar,
    /// Notified whenever a peer responds.
    pub(crate) read_cond: Condvar,
    pub(crate) replicators: Vec<Replicator>,
    apply_ch: ApplySender,
    dead: AtomicBool,
}

impl Raft {
    /// All parts of Lab 6.
    pub const EXTENSIONS: &[Extension] =
        &[Extension::PreVote, Extension::Transfer, Extension::Reads, Extension::Membership];

    /// Starts a server with the state that it saved.
    pub fn new(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        apply: Sender<ApplyMsg>,
    ) -> Raft {
        let options = Options::new(peers.len());
        Raft::make(peers, me, persister, apply.into(), options)
    }

    /// Starts a server that may be asked for reads and changes.
    pub fn with_options(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        apply: Sender<Applied>,
        options: Options,
    ) -> Raft {
        Raft::make(peers, me, persister, apply.into(), options)
    }

    fn make(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        apply: ApplySender,
        options: Options,
    ) -> Raft {
        let rf = Arc::new(Peer {
            me,
            replicators: peers.iter().map(|_| Replicator::new()).collect(),
            ends: peers,
            inner: Mutex::new(Inner::new(me, persister, options)),
            apply_cond: Condvar::new(),
            read_cond: Condvar::new(),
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
        let [pre_vote, vote, append, install, invite, read] = [(); 6].map(|()| Arc::clone(&self.0));
        Service::new()
            .on(move |request: PreVoteRequest| pre_vote.inner.lock().pre_vote_handler(&request))
            .on(move |invitation: Invitation| invite.invitation_handler(&invitation))
            .on(move |ReadRequest| read.read_as_leader().ok())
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
        if inner.state != NodeState::Leader || inner.handover.is_some() {
            return Err(NotLeader { leader: inner.leader.map(ServerId) });
        }
        Ok(self.0.propose(&mut inner, Op::Command(command.into())))
    }

    /// Begins to hand the leadership over.
    ///
    /// # Errors
    ///
    /// If this server is not the leader, or the target is not a voter.
    pub fn transfer_leadership(&self, target: ServerId) -> Result<(), Refused> {
        self.0.begin_handover(target.0)
    }

    /// Waits for an index that is recent enough for a read.
    ///
    /// # Errors
    ///
    /// If no leader is confirmed.
    pub fn read_index(&self) -> Result<LogIndex, Refused> {
        self.0.read()
    }

    /// Begins a change of one server.
    ///
    /// # Errors
    ///
    /// If this server is not the leader or is busy, or the change is invalid or too large.
    pub fn change_membership(&self, change: Change) -> Result<(), Refused> {
        self.0.change_members(change)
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
            let members = inner.members_at(index.0).1.clone();
            inner.shrink(covers, members, snapshot);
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

    /// Returns this server's state.
    pub fn view(&self) -> Option<RaftView> {
        let inner = self.0.inner.lock();
        let role = match inner.state {
            NodeState::Leader => RoleView::Leader,
            NodeState::Candidate => RoleView::Candidate,
            _ => RoleView::Follower { leader: inner.leader.map(ServerId) },
        };
        Some(RaftView {
            current_term: inner.term,
            role,
            voted_for: inner.ballot.map(ServerId),
            last_included: inner.items[0].id,
            entries: inner.items[1..].iter().map(|item| item.id.term).collect(),
            commit_index: LogIndex(inner.committed),
            last_applied: LogIndex(inner.delivered),
            followers: Vec::new(),
        })
    }

    /// Returns this server's configuration and lease.
    pub fn extended_view(&self) -> Option<ExtendedView> {
        let inner = self.0.inner.lock();
        Some(ExtendedView { configuration: inner.members.clone(), lease: inner.lease() })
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
                recv(election) -> _ => self.on_election_timeout(),
                recv(heartbeat) -> _ => self.beat(&mut self.inner.lock()),
            }
        }
    }

    /// Reads call this as well. Frequent ones keep the heartbeat timer from firing.
    pub(crate) fn beat(self: &Arc<Self>, inner: &mut Inner) {
        self.continue_handover(inner);
        self.broadcast_heartbeat(inner);
    }

    /// Appends an item to the leader's log.
    pub(crate) fn propose(self: &Arc<Self>, inner: &mut Inner, op: Op) -> EntryId {
        let id = EntryId { term: inner.term, index: inner.last().index.next() };
        let is_change = matches!(op, Op::Members(_));
        inner.items.push(Item { id, op });
        if is_change {
            inner.refresh_members();
        }
        inner.persist(SnapshotWrite::Keep);
        self.advance_commit(inner);
        self.signal_replicators();
        id
    }

    fn applier(&self) {
        while !self.killed() {
            let mut inner = self.inner.lock();
            let mut batch = Vec::from_iter(inner.pending_snapshot.take().map(Applied::from));
            for index in inner.delivered + 1..=inner.committed {
                let Item { id, op } = &inner.items[inner.offset(index)];
                batch.push(match op {
                    Op::Command(command) => {
                        let (index, term, command) = (id.index, id.term, command.to_vec());
                        ApplyMsg::Command { index, term, command }.into()
                    }
                    Op::Noop => Applied::Noop(*id),
                    Op::Members(members) => Applied::Configuration(*id, members.clone()),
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
