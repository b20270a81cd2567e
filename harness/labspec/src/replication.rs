//! Checks the replication actions: `ClientRequest`, `AppendEntries`, its two handlers, `AdvanceCommitIndex`, and the
//! snapshot extension.

use timeline::fields::Entry;
use timeline::model::Role;
use timeline::replay::State;

use crate::conjunct::Conjunct::{
    Acknowledged, Agreed, AppendLogOk, AppendTerm, CommitInRequest, CommitTerm, Conflict, KeepsLog,
    LeaderAppends, LeaderCommit, LeaderSends, OwnCommit, OwnEntries, ResponseTerm,
    SnapshotAdvances, SnapshotCommitted, SnapshotFits, Stored,
};
use crate::conjunct::Enabled;
use crate::messages::{Kind, Message};
use crate::restart::Promise;
use crate::server::{Permitted, Server, holds, may_handle, step};

impl Server<'_> {
    /// Checks a change of the server's snapshot.
    ///
    /// Extension: a snapshot replaces a committed prefix of either the server's own log or a leader's log.
    pub(crate) fn change_snapshot(&self, new: &State) -> Permitted {
        let (old, (index, term)) = (&self.seen, new.base);
        if old.base == new.base {
            return Ok(());
        }
        let is_committed =
            self.may_hold(old, new.term, new.base) && self.commit(old, new.term, index).is_ok();
        let enabled = SnapshotAdvances
            .requires(index > old.base.0)
            .and(SnapshotCommitted.requires(is_committed));
        step(enabled, format_args!("has a snapshot up to T{term}:i{index}"))
    }

    /// Checks a change to the log. An action of the specification must justify each entry that is removed or added.
    pub(crate) fn change_log(&self, new: &State) -> Permitted {
        let old = &self.seen;
        let mut first = new.base.0 + 1;
        let fits = holds(old, new.base);
        if old.base == new.base && new.log.starts_with(&old.log) {
            first = old.last().0 + 1;
        } else if fits {
            while first <= old.last().0 && old.term_at(first) == new.term_at(first) {
                first += 1;
            }
            if first <= old.last().0 {
                let enabled = self.remove_entry(old, new.term, first);
                step(enabled, format_args!("deletes its entries from i{first} on"))?;
            }
        }
        let mut index = first;
        while let Some(term) = new.term_at(index) {
            let enabled = self.append_entry(new, (index, term));
            if !fits && old.term_at(index) == Some(term) {
                step(enabled.or(Err(SnapshotFits)), format_args!("keeps T{term}:i{index}"))?;
            }
            step(enabled, format_args!("appends T{term}:i{index}"))?;
            index += 1;
        }
        Ok(())
    }

    /// Checks that `HandleAppendEntriesRequest` could have removed the entry at `index` because of a conflict. The
    /// server starts in state `from`, and must be able to remove the entry in term `until` or earlier.
    ///
    /// Extension to the specification: a conflict at `mprevLogIndex`, or at the end of a snapshot, also allows removal.
    pub(crate) fn remove_entry(&self, from: &State, until: u64, index: u64) -> Enabled {
        let differs = |at, term| at <= index && !holds(from, (at, term));
        self.receive(Conflict, &|m| {
            let conflicts = match (m.kind, m.last()) {
                (Kind::PreVote | Kind::Vote, _) => return None,
                (_, None) => true,
                (Kind::Install, Some((at, term))) => at > from.last().0 || differs(at, term),
                (Kind::Append, Some((end, _))) => {
                    (m.prev().0..=end).any(|at| m.term_at(at).is_some_and(|term| differs(at, term)))
                }
            };
            Some(Conflict.requires(conflicts).and(AppendTerm.requires(may_handle(from, until, m))))
        })
    }

    /// Checks that a new entry was added either by `ClientRequest` or by the appending case of
    /// `HandleAppendEntriesRequest`.
    fn append_entry(&self, new: &State, entry @ (index, term): Entry) -> Enabled {
        let old = &self.seen;
        let first_led = old.term + u64::from(old.role == Role::Follower && !self.pre_votes);
        if (first_led..=new.term).contains(&term) && self.may_lead(term) {
            return Ok(());
        }
        self.receive(LeaderAppends, &|m| {
            (m.kind == Kind::Append && m.carries(entry)).then(|| {
                AppendTerm.requires(may_handle(old, new.term, m))?;
                // The preceding entries cannot have changed since `entry` was appended, so they can be checked in the
                // later state `new`.
                AppendLogOk.requires(holds(new, m.prev()))?;
                Stored.requires(m.term_at(index - 1).is_none_or(|of| holds(new, (index - 1, of))))
            })
        })
    }

    /// Checks a change of `matchIndex`, which only `HandleAppendEntriesResponse` may raise.
    pub(crate) fn change_match_index(&self, new: &State) -> Permitted {
        for &(j, _, index) in &new.followers {
            if new.role == Role::Leader && j != self.me && index > self.matched(new.term, j) {
                let is_stale =
                    self.answered.get(j).is_some_and(|term| (1..new.term).contains(term));
                let conjunct = if is_stale { ResponseTerm } else { Acknowledged };
                return Err((conjunct, format!("sets the match index of S{j} to i{index}")));
            }
        }
        Ok(())
    }

    pub(crate) fn matched(&self, term: u64, j: usize) -> u64 {
        self.match_index.get(&(term, j)).copied().unwrap_or(0)
    }

    /// Checks a change of `commitIndex`. The specification lets it decrease, so only an increase needs an action.
    pub(crate) fn change_commit_index(&self, new: &State) -> Permitted {
        let (term, index) = (new.term, new.commit);
        let enabled = self.commit(&self.seen, term, index);
        let unsaved = if enabled == Err(KeepsLog) { ", which a crash would undo" } else { "" };
        step(enabled, format_args!("commits up to i{index} in T{term}{unsaved}"))
    }

    /// Checks that the specification allows `commitIndex` to reach `index`. The server starts in state `from`, and must
    /// be able to commit `index` in term `until` or earlier.
    fn commit(&self, from: &State, until: u64, index: u64) -> Enabled {
        if index <= from.commit.max(from.base.0) {
            return Ok(());
        }
        let mut as_leader = None;
        for term in from.term..=until {
            if self.may_lead(term) {
                let Err(conjunct) = self.advance_commit_index(from, term, index) else {
                    return Ok(());
                };
                as_leader = (term == until).then_some(conjunct);
            }
        }
        self.follow_commit_index(from, until, index)
            .map_err(|conjunct| as_leader.unwrap_or(conjunct))
    }

    /// Checks a leader's commit against `AdvanceCommitIndex`.
    ///
    /// Extension: the leader may count its own copy of an entry only after saving it.
    fn advance_commit_index(&self, from: &State, term: u64, index: u64) -> Enabled {
        // Computes `Max(agreeIndexes)`: the highest index that is stored on a majority. `own` is the index to assume
        // for the end of the leader's log.
        let agreed = |own: u64| {
            let of = |k| if k == self.me { own } else { self.matched(term, k) };
            let agree = |index: &u64| (0..self.servers).filter(|k| of(*k) >= *index).count();
            (0..self.servers)
                .map(of)
                .filter(|index| agree(index) * 2 > self.servers)
                .max()
                .unwrap_or(0)
        };
        let highest = agreed(u64::MAX);
        Agreed.requires(index <= highest)?;
        let is_unobserved = from.term < term || highest > from.last().0;
        CommitTerm.requires(is_unobserved || holds(from, (highest, term)))?;
        KeepsLog.requires(self.disk.as_ref().is_none_or(|disk| index <= agreed(disk.last().0)))
    }

    /// Checks that `HandleAppendEntriesRequest` allows a follower to set `commitIndex` to `index`.
    ///
    /// Extension: in the specification, the leader caps the commit index at the last index in its request. Here the
    /// follower applies the cap, and may take the commit index and the cap from two different requests.
    fn follow_commit_index(&self, from: &State, until: u64, index: u64) -> Enabled {
        LeaderCommit.requires(self.has_received(&|m| match m.kind {
            Kind::Append => index <= m.request.commit.unwrap_or(u64::MAX),
            Kind::Install => index <= m.end(),
            Kind::PreVote | Kind::Vote => false,
        }))?;
        self.receive(LeaderCommit, &|m| {
            (m.kind != Kind::Vote).then(|| {
                AppendTerm.requires(may_handle(from, until, m))?;
                AppendLogOk.requires(self.may_hold(from, m.term, m.prev()))?;
                CommitInRequest.requires(index <= m.end())
            })
        })
    }

    /// Checks an outgoing request against `AppendEntries`. The request may carry any number of entries, or a snapshot.
    pub(crate) fn append_entries(&mut self, m: &Message<'_>) -> Permitted {
        let (term, j) = (m.term, m.call.to);
        let from = self.seen_until(term);
        step(
            LeaderSends.requires(self.may_lead(term)),
            format_args!("calls S{j} as the leader of T{term}"),
        )?;
        for entry @ (index, of) in [m.prev(), m.last().unwrap_or((0, 0))] {
            let enabled = OwnEntries.requires(self.may_hold(from, term, entry));
            step(enabled, format_args!("tells S{j} that it has T{of}:i{index}"))?;
        }
        let index = m.request.snapshot.map_or(m.request.commit.unwrap_or(0), |last| last.0);
        let enabled = self.commit(from, term, index).or(Err(OwnCommit));
        step(enabled, format_args!("tells S{j} that i{index} is committed"))?;
        let vote = self.voted_for.get(&term).copied();
        let enabled = self.promise(Promise { term, vote, entry: (0, 0) });
        step(enabled, format_args!("leads T{term}, which a crash would undo"))
    }

    /// Checks a success response against `HandleAppendEntriesRequest`.
    pub(crate) fn accept(&mut self, m: &Message<'_>, is_current: bool) -> Permitted {
        let (term, j) = (m.term, m.call.from);
        let entry @ (index, of) = m.last().filter(|_| m.is_all_or_nothing).unwrap_or(m.prev());
        let what = format_args!("acknowledges T{of}:i{index} to S{j}, the leader of T{term}");
        let from = self.seen_until(term);
        step(AppendTerm.requires(is_current), what)?;
        step(AppendLogOk.requires(self.may_hold(from, term, m.prev())), what)?;
        let is_in_memory = holds(from, entry);
        match self.promise(Promise { term, vote: None, entry }) {
            Err(KeepsLog) if !is_in_memory => step(Err(Stored), what),
            enabled => step(enabled, format_args!("{what}, which a crash would undo")),
        }
    }

    /// Returns the highest `mmatchIndex` that this server's response to `m` may carry. `leader` is the sender's state.
    ///
    /// Extension: any response, even a rejection, may tell the leader the index up to which the two logs actually
    /// match.
    pub(crate) fn match_index_for(&self, m: &Message<'_>, leader: &State) -> u64 {
        let shared = |own: &State| {
            let mut index = own.last().0.min(leader.last().0).max(own.base.0);
            while index > own.base.0
                && own.term_at(index).is_some_and(|of| !holds(leader, (index, of)))
            {
                index -= 1;
            }
            index
        };
        let accepted = if m.succeeds() == Some(false) { 0 } else { m.end() };
        accepted.max(shared(self.seen_until(m.term))).max(self.disk.as_ref().map_or(0, shared))
    }
}
