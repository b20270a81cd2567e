//! The state of a server, its two long-running tasks, and the methods that the service calls.

use std::sync::Arc;

use labgob::Bytes;
use labrpc::{ClientEnd, Service};
use labrt::{
    channel::{Sender, select},
    sync::{Condvar, Mutex},
    thread,
    time::{Duration, Instant, Timer},
};
use raftapi::{
    ApplyMsg, EntryId, FollowerView, LogIndex, NotLeader, Persister, RaftView, RoleView, ServerId,
    SnapshotWrite, Term,
};
use rand::RngExt;
use serde::{Deserialize, Serialize};

use crate::{append::AppendEntriesArgs, snapshot::InstallSnapshotArgs, vote::RequestVoteArgs};

/// How long `start` lets further commands gather before they are sent.
const BATCH_DELAY: Duration = Duration::from_millis(4);

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Role {
    Follower,
    Candidate,
    Leader,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) term: Term,
    pub(crate) cmd: Bytes,
}

pub(crate) struct State {
    pub(crate) role: Role,
    pub(crate) current_term: Term,
    pub(crate) voted_for: Option<usize>,
    /// `log[0]` stands for the last entry of the snapshot, at `last_included_index`.
    pub(crate) log: Vec<Entry>,
    pub(crate) last_included_index: usize,
    pub(crate) snapshot: Bytes,
    pub(crate) commit_index: usize,
    pub(crate) last_applied: usize,
    pub(crate) votes: usize,
    pub(crate) next_index: Vec<usize>,
    pub(crate) match_index: Vec<usize>,
    /// Until when the leader waits for the reply to its last snapshot, for each follower.
    pub(crate) installing_until: Vec<Option<Instant>>,
    /// Set while the heartbeat timer is moved forward.
    pub(crate) hurried: bool,
    killed: bool,
}

impl State {
    pub(crate) fn last_log_index(&self) -> usize {
        self.last_included_index + self.log.len() - 1
    }

    /// Converts a log index to a position in `log`.
    pub(crate) fn real(&self, index: usize) -> usize {
        index - self.last_included_index
    }

    pub(crate) fn term_at(&self, index: usize) -> Term {
        self.log[self.real(index)].term
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        labgob::to_bytes(&(self.current_term, self.voted_for, self.last_included_index, &self.log))
    }
}

pub(crate) struct Server {
    pub(crate) me: usize,
    pub(crate) peers: Vec<ClientEnd>,
    pub(crate) persister: Arc<Persister>,
    pub(crate) state: Mutex<State>,
    pub(crate) apply_cond: Condvar,
    pub(crate) election_timer: Timer,
    pub(crate) heartbeat_timer: Timer,
}

impl Server {
    pub(crate) fn others(&self) -> impl Iterator<Item = usize> {
        (0..self.peers.len()).filter(|&peer| peer != self.me)
    }

    pub(crate) fn persist(&self, st: &State) {
        self.persister.save(st.encode(), SnapshotWrite::Keep);
    }

    pub(crate) fn reset_election_timer(&self) {
        let millis = labrt::rand::rng().random_range(400..700);
        self.election_timer.reset(Duration::from_millis(millis));
    }

    /// Becomes a follower if `term` is newer.
    pub(crate) fn update_term(&self, st: &mut State, term: Term) {
        if term > st.current_term {
            if st.role == Role::Leader {
                self.heartbeat_timer.stop();
                self.reset_election_timer();
            }
            st.role = Role::Follower;
            st.current_term = term;
            st.voted_for = None;
            self.persist(st);
        }
    }

    /// Makes the next broadcast happen soon. Later calls must not postpone it again.
    pub(crate) fn hurry(&self, st: &mut State) {
        if !st.hurried {
            st.hurried = true;
            self.heartbeat_timer.reset(BATCH_DELAY);
        }
    }

    fn ticker(self: &Arc<Self>) {
        loop {
            let election_is_due = select! {
                recv(self.election_timer) -> _ => true,
                recv(self.heartbeat_timer) -> _ => false,
            };
            let mut st = self.state.lock();
            match st.role {
                _ if st.killed => return,
                Role::Leader if !election_is_due => self.broadcast(&mut st),
                Role::Follower | Role::Candidate if election_is_due => self.start_election(&mut st),
                _ => {}
            }
        }
    }

    fn applier(&self, apply: &Sender<ApplyMsg>) {
        loop {
            let mut st = self.state.lock();
            while st.last_applied >= st.commit_index && !st.killed {
                self.apply_cond.wait(&mut st);
            }
            if st.killed {
                return;
            }
            let msg = if st.last_applied < st.last_included_index {
                st.last_applied = st.last_included_index;
                let index = LogIndex(st.last_applied as u64);
                ApplyMsg::Snapshot { index, term: st.log[0].term, data: st.snapshot.to_vec() }
            } else {
                st.last_applied += 1;
                let index = LogIndex(st.last_applied as u64);
                let entry = &st.log[st.real(st.last_applied)];
                ApplyMsg::Command { index, term: entry.term, command: entry.cmd.to_vec() }
            };
            drop(st);
            if apply.send(msg).is_err() {
                return;
            }
        }
    }
}

/// One server. Clones refer to the same server.
#[derive(Clone)]
pub struct Raft {
    server: Arc<Server>,
}

impl Raft {
    /// Starts a server with the state that it saved.
    pub fn new(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        apply: Sender<ApplyMsg>,
    ) -> Raft {
        let mut st = State {
            role: Role::Follower,
            current_term: Term(0),
            voted_for: None,
            log: vec![Entry::default()],
            last_included_index: 0,
            snapshot: persister.read_snapshot().into(),
            commit_index: 0,
            last_applied: 0,
            votes: 0,
            next_index: Vec::new(),
            match_index: Vec::new(),
            installing_until: Vec::new(),
            hurried: false,
            killed: false,
        };
        let saved = persister.read_raft_state();
        if !saved.is_empty() {
            (st.current_term, st.voted_for, st.last_included_index, st.log) =
                labgob::from_bytes(&saved).expect("the saved state can be decoded");
            st.commit_index = st.last_included_index;
            st.last_applied = st.last_included_index;
        }
        let server = Arc::new(Server {
            me,
            peers,
            persister,
            state: Mutex::new(st),
            apply_cond: Condvar::new(),
            election_timer: Timer::stopped(),
            heartbeat_timer: Timer::stopped(),
        });
        server.reset_election_timer();
        let (ticker, applier) = (Arc::clone(&server), Arc::clone(&server));
        thread::spawn(move || ticker.ticker());
        thread::spawn(move || applier.applier(&apply));
        Raft { server }
    }

    /// Returns the handlers of this server's RPCs.
    pub fn service(&self) -> Service {
        let [s1, s2, s3] = [(); 3].map(|()| Arc::clone(&self.server));
        Service::new()
            .on(move |args: RequestVoteArgs| s1.request_vote(&args))
            .on(move |args: AppendEntriesArgs| s2.append_entries(&args))
            .on(move |args: InstallSnapshotArgs| s3.install_snapshot(&args))
    }

    /// Appends a command to the log.
    ///
    /// # Errors
    ///
    /// If this server is not the leader.
    pub fn start(&self, command: Vec<u8>) -> Result<EntryId, NotLeader> {
        let mut st = self.server.state.lock();
        if st.role != Role::Leader {
            return Err(NotLeader { leader: None });
        }
        let term = st.current_term;
        st.log.push(Entry { term, cmd: command.into() });
        self.server.persist(&st);
        self.server.update_commit_index(&mut st);
        self.server.hurry(&mut st);
        Ok(EntryId { term, index: LogIndex(st.last_log_index() as u64) })
    }

    /// Returns the current term, and whether this server believes it is the leader.
    pub fn get_state(&self) -> (Term, bool) {
        let st = self.server.state.lock();
        (st.current_term, st.role == Role::Leader)
    }

    /// Replaces the log up to `index` with the service's snapshot.
    pub fn snapshot(&self, index: LogIndex, snapshot: Vec<u8>) {
        let mut st = self.server.state.lock();
        let index = index.0 as usize;
        if index > st.last_included_index {
            let term = st.term_at(index);
            self.server.trim(&mut st, index, term, snapshot.into());
        }
    }

    /// Stops the ticker and the applier.
    pub fn kill(&self) {
        self.server.state.lock().killed = true;
        self.server.apply_cond.notify_all();
        self.server.election_timer.reset(Duration::ZERO);
    }

    /// Returns this server's state, for the tester.
    pub fn view(&self) -> Option<RaftView> {
        let st = self.server.state.lock();
        let index = |index: usize| LogIndex(index as u64);
        let follower = |peer: usize| FollowerView {
            server: ServerId(peer),
            next_index: index(st.next_index[peer]),
            match_index: index(st.match_index[peer]),
        };
        let (role, followers) = match st.role {
            Role::Follower => (RoleView::Follower { leader: None }, Vec::new()),
            Role::Candidate => (RoleView::Candidate, Vec::new()),
            Role::Leader => (RoleView::Leader, self.server.others().map(follower).collect()),
        };
        Some(RaftView {
            current_term: st.current_term,
            role,
            voted_for: st.voted_for.map(ServerId),
            last_included: EntryId { term: st.log[0].term, index: index(st.last_included_index) },
            entries: st.log[1..].iter().map(|entry| entry.term).collect(),
            commit_index: index(st.commit_index),
            last_applied: index(st.last_applied),
            followers,
        })
    }
}

impl std::fmt::Debug for Raft {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Raft({})", self.server.me)
    }
}
