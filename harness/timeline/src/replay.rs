//! Reconstructs each server's state at each event from the recorded changes.

use raftapi::{EntryId, LogIndex, ServerId, Term};

use crate::fields::entry_id;
use crate::model::{Change, Event, EventKind, Role};

/// The state of a server in memory, or on its disk.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct State {
    /// The server's current term.
    pub term: u64,
    /// The server's role. Roles are not saved, so a state on disk always has the default role.
    pub role: Role,
    /// The candidate that the server voted for in `term`, if any.
    pub vote: Option<usize>,
    /// The index and term of the last entry in the snapshot; `(0, 0)` if there is no snapshot.
    pub base: (u64, u64),
    /// The term of each log entry after the snapshot.
    pub log: Vec<u64>,
    /// The server's commit index.
    pub commit: u64,
    /// The last index that the server believes it has applied.
    pub applied: u64,
    /// The id, next index and match index of each follower, if the server is a leader.
    pub followers: Vec<(usize, u64, u64)>,
}

impl State {
    /// Updates the state with a recorded change.
    pub(crate) fn apply(&mut self, change: &Change) {
        self.term = change.term.unwrap_or(self.term);
        self.role = change.role.unwrap_or(self.role);
        if let Some(vote) = change.vote {
            self.vote = usize::try_from(vote).ok();
        }
        if let Some(base) = change.base {
            let gone = place(base.0.saturating_sub(self.base.0)).min(self.log.len());
            self.log.drain(..gone);
            self.base = base;
        }
        if let Some((kept, terms)) = &change.log {
            self.log.truncate(place(kept.saturating_sub(self.base.0)));
            self.log.extend(terms);
        }
        self.commit = change.commit.unwrap_or(self.commit);
        self.applied = change.applied.unwrap_or(self.applied);
        if let Some(followers) = &change.followers {
            self.followers.clone_from(followers);
        }
    }

    /// Returns the term of the entry at `index`. Returns `None` if `index` is greater than the log's last index, or
    /// less than the snapshot's last index.
    pub fn term_at(&self, index: u64) -> Option<u64> {
        match index.checked_sub(self.base.0)? {
            0 => Some(self.base.1),
            after => self.log.get(place(after - 1)).copied(),
        }
    }

    /// Returns the index and term of the last entry in the log, or in the snapshot if the log is empty.
    pub fn last(&self) -> (u64, u64) {
        let index = self.base.0.saturating_add(self.log.len() as u64);
        (index, self.log.last().copied().unwrap_or(self.base.1))
    }

    /// Returns `true` if the log contains this entry, or a snapshot covers it.
    pub fn holds(&self, index: u64, term: u64) -> bool {
        index < self.base.0 || self.term_at(index) == Some(term)
    }
}

/// What a leader knows about a follower.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Follower {
    pub(crate) id: ServerId,
    pub(crate) matched: LogIndex,
}

/// Accessors for use by the rules. They return types such as `Term` and `LogIndex` instead of plain integers.
impl State {
    pub(crate) fn term(&self) -> Term {
        Term(self.term)
    }

    pub(crate) fn vote(&self) -> Option<ServerId> {
        self.vote.map(ServerId)
    }

    pub(crate) fn commit(&self) -> LogIndex {
        LogIndex(self.commit)
    }

    pub(crate) fn snapshot(&self) -> EntryId {
        entry_id(self.base)
    }

    pub(crate) fn last_entry(&self) -> EntryId {
        entry_id(self.last())
    }

    pub(crate) fn entry(&self, index: LogIndex) -> Option<EntryId> {
        Some(EntryId { term: Term(self.term_at(index.0)?), index })
    }

    pub(crate) fn contains(&self, entry: EntryId) -> bool {
        self.holds(entry.index.0, entry.term.0)
    }

    pub(crate) fn followers(&self) -> impl Iterator<Item = Follower> {
        self.followers
            .iter()
            .map(|&(id, _, matched)| Follower { id: ServerId(id), matched: LogIndex(matched) })
    }

    pub(crate) fn leads(&self) -> bool {
        self.role == Role::Leader
    }

    /// Returns `true` if the server has become the leader of its term since the state `old`.
    pub(crate) fn is_elected_since(&self, old: &State) -> bool {
        self.leads() && (!old.leads() || old.term != self.term)
    }

    /// Returns the entries in the log that were committed since the state `old`.
    pub(crate) fn committed_since(&self, old: &State) -> impl Iterator<Item = EntryId> {
        let indexes = (old.commit.max(self.base.0)..=self.commit).skip(1);
        indexes.map_while(|index| self.entry(LogIndex(index)))
    }
}

/// The reconstructed state of one server.
#[derive(Debug, Clone, Default)]
pub struct Server {
    /// `true` if the server is running.
    pub up: bool,
    /// The server's state in memory. While the server is down, this is its last state before the crash.
    pub memory: State,
    /// The saved state from which the server would restart, or `None` if that is unknown.
    pub disk: Option<State>,
}

/// The states of all servers, updated event by event.
#[derive(Debug, Clone, Default)]
pub struct Replay {
    /// The state of each server, indexed by server id.
    pub servers: Vec<Server>,
}

impl Replay {
    /// Creates a replay of `servers` servers, positioned before the first event.
    pub fn new(servers: usize) -> Replay {
        Replay { servers: vec![Server::default(); servers] }
    }

    /// Advances by one event.
    pub fn step(&mut self, event: &Event) {
        let Some(server) = event.server.and_then(|server| self.servers.get_mut(server)) else {
            return;
        };
        match &event.what {
            EventKind::Started => {
                server.up = true;
                server.memory = State::default();
            }
            EventKind::Crashed => server.up = false,
            EventKind::State(change) => server.memory.apply(change),
            EventKind::Saved { disk, .. } => {
                // `disk` is the change since the previous save, or `None` if the saved state is unknown. The first
                // change after a `None` contains the whole state, so it can be applied to a default `State`.
                match disk {
                    Some(change) => server.disk.get_or_insert_default().apply(change),
                    None => server.disk = None,
                }
            }
            _ => {}
        }
    }
}

fn place(n: u64) -> usize {
    usize::try_from(n).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_grows_again_after_truncation() {
        let mut state = State::default();
        state.apply(&Change { log: Some((0, vec![1, 1, 2])), ..Change::default() });
        assert_eq!((state.last(), state.term_at(2), state.term_at(4)), ((3, 2), Some(1), None));
        state.apply(&Change { log: Some((1, vec![3])), ..Change::default() });
        assert_eq!(state.log, [1, 3]);
        state.apply(&Change { base: Some((1, 1)), ..Change::default() });
        assert_eq!((state.log.clone(), state.last(), state.term_at(0)), (vec![3], (2, 3), None));
        assert!(state.holds(0, 9) && state.holds(2, 3) && !state.holds(2, 1));
        let snapshot = Change { base: Some((9, 4)), log: Some((9, vec![])), ..Change::default() };
        state.apply(&snapshot);
        assert_eq!(state.last(), (9, 4));
    }
}
