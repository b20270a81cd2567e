//! Checks the specification's `Restart` action, which leaves `currentTerm`, `votedFor` and `log` unchanged.
//!
//! Extension to the specification: a crash may lose a change if no other server relies on it. All other changes must be
//! on disk whenever a message is sent. The disk is checked even if no crash follows, because the specification allows a
//! `Restart` at any moment.

use timeline::fields::Entry;
use timeline::model::Role;
use timeline::replay::State;

use crate::conjunct::Conjunct::{KeepsLog, KeepsTerm, KeepsVote, NewerTerm, Stored};
use crate::conjunct::Enabled;
use crate::server::{Permitted, Server, holds, step};

/// The state that a server's outgoing messages have revealed during one term. This state must survive a restart.
#[derive(Clone, Copy, Default)]
pub(crate) struct Promise {
    pub(crate) term: u64,
    pub(crate) vote: Option<usize>,
    /// The last entry that the server has acknowledged, or `(0, 0)` if there is none.
    pub(crate) entry: Entry,
}

impl Promise {
    fn survives(&self, disk: &State) -> Enabled {
        if disk.term > self.term {
            return Ok(());
        }
        KeepsTerm.requires(disk.term == self.term)?;
        KeepsVote.requires(self.vote.is_none() || disk.vote == self.vote)?;
        KeepsLog.requires(holds(disk, self.entry))
    }

    /// Checks that the server's log still contains the entries that it has acknowledged. `view` is a later sample of
    /// the server's state, and is checked only if its term is `self.term`.
    pub(crate) fn is_remembered(&self, view: &State) -> Permitted {
        let (index, term) = self.entry;
        let enabled = Stored.requires(view.term != self.term || holds(view, self.entry));
        step(enabled, format_args!("lacks T{term}:i{index}, which it has acknowledged"))
    }
}

impl Server<'_> {
    /// Records the state that an outgoing message reveals: a term, a vote and an acknowledged entry. Checks that this
    /// state is on disk, and would therefore survive a restart.
    pub(crate) fn promise(&mut self, new: Promise) -> Enabled {
        let old = &mut self.promise;
        if new.term > old.term {
            *old = new;
        } else if new.term == old.term {
            (old.vote, old.entry) = (old.vote.or(new.vote), old.entry.max(new.entry));
        }
        self.disk.as_ref().map_or(Ok(()), |disk| new.survives(disk))
    }

    /// Checks that the term in a reply would survive a restart. Use this for replies that reveal no other state.
    pub(crate) fn reply(&mut self, term: u64) -> Permitted {
        let enabled = self.promise(Promise { term, ..Promise::default() });
        step(enabled, format_args!("replies in T{term}, which a crash would undo"))
    }

    /// Records a save, and checks that the saved `currentTerm` has not decreased.
    pub(crate) fn save(&mut self, disk: Option<State>) -> Permitted {
        let old = std::mem::replace(&mut self.disk, disk).map_or(0, |old| old.term);
        let new = self.disk.as_ref().map_or(old, |new| new.term);
        step(NewerTerm.requires(new >= old), format_args!("saves T{new} after T{old}"))
    }

    /// Clears the volatile variables, as the specification's `Restart` action does.
    pub(crate) fn crash(&mut self) {
        self.earlier.clear();
        self.voted_for.clear();
        self.votes_before_crash.append(&mut self.votes_granted);
        self.match_index.clear();
    }

    /// Checks the state in which the server starts.
    ///
    /// Extension: `commitIndex` may survive a restart. A leader that has lost no entries may also keep its role, as if
    /// it had only been paused.
    pub(crate) fn restart(&mut self, state: &State) -> Permitted {
        let votes = std::mem::take(&mut self.votes_before_crash);
        if state.role == Role::Leader && holds(state, self.seen.last()) {
            self.votes_granted.extend(votes.into_iter().filter(|(term, _)| *term == state.term));
        }
        self.seen = state.clone();
        if let Some(j) = state.vote {
            self.voted_for.insert(state.term, j);
        }
        let (term, (index, of)) = (state.term, state.last());
        let enabled = self.promise.survives(state);
        step(enabled, format_args!("restarts in T{term} with a log up to T{of}:i{index}"))
    }
}
