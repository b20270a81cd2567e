//! The state of a server (Figure 2, "State").

use std::sync::Arc;

use raftapi::{LogIndex, Persister, RaftView, RoleView, ServerId, Term};
#[allow(unused_imports, reason = "for your first random timeout")]
use rand::RngExt as _;

/// The mutable state of a server. Code that has a `&mut State` holds the lock.
///
/// Some fields are missing. Add each in the part that first needs it:
///
/// - 3A: the time at which this server starts an election if it does not hear from a leader, and the time
///   of a leader's next heartbeat. These two are not in Figure 2.
/// - 3B: `log[]`, `nextIndex[]` and `matchIndex[]`, which Figure 2 explains.
/// - 3D: the index and term of the last entry that the snapshot replaced (Figure 12).
///
/// The first log entry has index 1. It pays to write a small type for the log, with methods that append
/// an entry, return the entry at an index, and return the last entry's [`EntryId`](raftapi::EntryId):
/// in 3D the beginning of the log is discarded, and an index is no longer a position in a `Vec`.
#[derive(Debug)]
pub(crate) struct State {
    /// The id of this server.
    pub(crate) me: ServerId,
    /// The number of servers.
    pub(crate) servers: usize,
    /// The disk to which the persistent fields are saved.
    pub(crate) persister: Arc<Persister>,

    /// Latest term this server has seen: 0 at first, never decreases. Persistent.
    pub(crate) current_term: Term,
    /// Candidate that received this server's vote in the current term, or `None`. Persistent.
    pub(crate) voted_for: Option<ServerId>,
    pub(crate) role: Role,

    /// Index of the highest log entry known to be committed: 0 at first, never decreases.
    pub(crate) commit_index: LogIndex,
    /// Index of the highest log entry handed to the service: 0 at first, never decreases.
    pub(crate) last_applied: LogIndex,
}

/// The role of a server in the current term (§5.1, Figure 4).
///
/// Part 3A: add the two missing roles. Data that only one role needs, such as a candidate's votes, can
/// be a field of that variant. It is then dropped when the role changes, and cannot be left over.
#[derive(Debug)]
pub(crate) enum Role {
    /// Responds to requests from candidates and leaders.
    Follower,
}

impl State {
    /// Creates the state of a new server, or restores what the server saved before a restart.
    pub(crate) fn new(me: ServerId, servers: usize, persister: Arc<Persister>) -> State {
        let saved = persister.read_raft_state();
        let mut state = State {
            me,
            servers,
            persister,
            current_term: Term(0),
            voted_for: None,
            role: Role::Follower,
            commit_index: LogIndex(0),
            last_applied: LogIndex(0),
        };
        if saved.is_empty() {
            state.persist();
        } else {
            state.restore(&saved);
        }
        state
    }

    /// Returns the number of servers that form a majority.
    pub(crate) fn quorum(&self) -> usize {
        self.servers / 2 + 1
    }

    pub(crate) fn is_leader(&self) -> bool {
        match self.role {
            Role::Follower => false,
        }
    }

    /// Returns what the tester sees of this server. Part 3B: add `entries`, and `followers` if you like. Part
    /// 3D: add `last_included`.
    pub(crate) fn view(&self) -> RaftView {
        RaftView {
            current_term: self.current_term,
            role: match self.role {
                Role::Follower => RoleView::Follower { leader: None },
            },
            voted_for: self.voted_for,
            commit_index: self.commit_index,
            last_applied: self.last_applied,
            ..RaftView::default()
        }
    }
}
