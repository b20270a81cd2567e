//! The rules of elections that are checked both during a run and on its recording.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::{ServerId, Term};

/// No election timeout is shorter: a server that has just heard from its leader, or voted, does not campaign within
/// this time (Figure 2, Followers).
pub const SHORTEST_TIMEOUT: Duration = Duration::from_millis(100);

/// Returns `true` if a server campaigns too soon, having `waited` since its election timer should have been reset. Within
/// `grace` it may have decided to campaign before that, and only waited for its lock.
pub fn campaigns_too_soon(waited: Duration, grace: Duration) -> bool {
    grace < waited && waited < SHORTEST_TIMEOUT
}

/// The first leader of each term. Election Safety (Raft 5.2) says that a leader has no [`rival`](Leaders::rival).
#[derive(Debug, Clone, Default)]
pub struct Leaders(BTreeMap<Term, Leader>);

/// The first server that was seen to lead a term.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Leader {
    /// The server.
    pub server: ServerId,
    /// When it was first seen to lead.
    pub since: Duration,
}

impl Leaders {
    /// Records that a server leads a term. Returns `true` if it is the first that is seen to.
    pub fn record(&mut self, term: Term, server: ServerId, now: Duration) -> bool {
        let is_first = !self.0.contains_key(&term);
        if is_first {
            self.0.insert(term, Leader { server, since: now });
        }
        is_first
    }

    /// Returns the first leader of a term.
    pub fn of(&self, term: Term) -> Option<Leader> {
        self.0.get(&term).copied()
    }

    /// Returns each term that had a leader, in order, with its first one.
    pub fn all(&self) -> impl DoubleEndedIterator<Item = (Term, Leader)> {
        self.0.iter().map(|(term, leader)| (*term, *leader))
    }

    /// Returns the first leader of a term, unless that is this server.
    pub fn rival(&self, term: Term, server: ServerId) -> Option<Leader> {
        self.of(term).filter(|first| first.server != server)
    }
}
