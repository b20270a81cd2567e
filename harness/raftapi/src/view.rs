use crate::{EntryId, LogIndex, ServerId, Term};

/// The state of a server at one instant, for the tester's checks and timelines.
///
/// Providing it is optional: `Raft::view` may return `None`, and no test requires a view. As long as no view of a
/// cluster has a log, only terms, roles, votes and indexes are checked, so the log can be added later.
///
/// In the lab, a log contains only commands. If you test an existing Raft whose log has other entries, such as a
/// new leader's no-op, `Raft::view` must return `None`. The indexes in a view are those of
/// [`ApplyMsg`](crate::ApplyMsg), which count only commands. Leaving the no-op out of the view does not help: the
/// leader would then seem to commit entries of earlier terms by counting replicas (Raft §5.4.2).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RaftView {
    /// The current term.
    pub current_term: Term,
    /// The server's role in the current term.
    pub role: RoleView,
    /// The candidate that received this server's vote in the current term.
    pub voted_for: Option<ServerId>,
    /// The last entry that the snapshot covers; `T0:i0` if there is no snapshot.
    pub last_included: EntryId,
    /// The terms of the entries after `last_included`. The first is that of index `last_included.index + 1`.
    pub entries: Vec<Term>,
    /// Highest index known to be committed.
    pub commit_index: LogIndex,
    /// Highest index delivered to the service; at most `commit_index`.
    pub last_applied: LogIndex,
    /// On a leader, the state of each follower; may be empty.
    pub followers: Vec<FollowerView>,
}

/// What a leader knows about a follower (Raft Figure 2, "Volatile state on leaders").
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FollowerView {
    /// The follower.
    pub server: ServerId,
    /// Index of the next entry to send to it.
    pub next_index: LogIndex,
    /// Highest index known to be replicated on it.
    pub match_index: LogIndex,
}

/// The role of a server (Raft Figure 4).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RoleView {
    /// A follower.
    Follower {
        /// The leader of this term, if known.
        leader: Option<ServerId>,
    },
    /// A candidate.
    Candidate,
    /// The leader.
    Leader,
}

impl Default for RoleView {
    fn default() -> RoleView {
        RoleView::Follower { leader: None }
    }
}

impl RaftView {
    /// Returns the id of the last log entry, which is `last_included` if `entries` is empty.
    pub fn last(&self) -> EntryId {
        let index = LogIndex(self.last_included.index.0 + self.entries.len() as u64);
        EntryId { term: self.entries.last().copied().unwrap_or(self.last_included.term), index }
    }

    /// Returns the term of the entry at `index`, or `None` if `index` is before `last_included` or after the
    /// last entry.
    pub fn term_at(&self, index: LogIndex) -> Option<Term> {
        let after_snapshot = index.0.checked_sub(self.last_included.index.0)?;
        match after_snapshot.checked_sub(1) {
            None => Some(self.last_included.term),
            Some(offset) => self.entries.get(usize::try_from(offset).ok()?).copied(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_are_found_by_absolute_index() {
        let view = RaftView {
            current_term: Term(4),
            role: RoleView::Leader,
            voted_for: Some(ServerId(0)),
            last_included: EntryId { term: Term(2), index: LogIndex(10) },
            entries: vec![Term(2), Term(4)],
            commit_index: LogIndex(11),
            last_applied: LogIndex(10),
            followers: Vec::new(),
        };
        let found = [9, 10, 11, 12, 13].map(|index| view.term_at(LogIndex(index)));
        assert_eq!(found, [None, Some(Term(2)), Some(Term(2)), Some(Term(4)), None]);
        assert_eq!(view.last(), EntryId { term: Term(4), index: LogIndex(12) });
    }
}
