//! Checks the election actions: `Timeout`, `UpdateTerm`, `RequestVote`, `HandleRequestVoteRequest` and `BecomeLeader`.

use timeline::model::Role;
use timeline::replay::State;

use crate::conjunct::Conjunct::{
    Elected, HeardTerm, IsCandidate, NewerTerm, NextTerm, NotVoted, OwnLastEntry, VoteLogOk,
    VoteRecorded, VoteTerm,
};
use crate::conjunct::Enabled;
use crate::messages::{Kind, Message};
use crate::restart::Promise;
use crate::server::{Permitted, Server, step};

impl Server<'_> {
    /// Checks a change of `currentTerm`, which only `UpdateTerm` and `Timeout` may make.
    pub(crate) fn change_term(&self, new: &State) -> Permitted {
        let (old, term) = (self.seen.term, new.term);
        let is_known = |term| term == old || self.heard.contains(&term);
        let enabled = if term < old {
            Err(NewerTerm)
        } else if new.role == Role::Follower && new.vote != Some(self.me) {
            HeardTerm.requires(is_known(term))
        } else {
            NextTerm.requires(is_known(term) || is_known(term - 1) || self.had_paused_task)
        };
        step(enabled, format_args!("goes from T{old} to T{term}"))
    }

    /// Records the term of an election that this server started, as shown by a vote for itself in `disk`.
    ///
    /// The disk is needed because the server's in-memory state is only sampled from time to time. If the server starts
    /// two elections between samples, no sample shows the term of the first.
    pub(crate) fn note_saved_election(&mut self, disk: &State) {
        let before = disk.term.saturating_sub(1);
        if disk.vote == Some(self.me) && (before == self.seen.term || self.heard.contains(&before))
        {
            self.heard.insert(disk.term);
        }
    }

    /// Checks a change of `votedFor`. Within a term, only `HandleRequestVoteRequest` may change it.
    pub(crate) fn change_vote(&mut self, new: &State) -> Permitted {
        let term = new.term;
        if let Some(j) = new.vote {
            return step(self.vote(term, j), format_args!("votes for S{j} in T{term}"));
        }
        let enabled = VoteRecorded.requires(!self.voted_for.contains_key(&term));
        step(enabled, format_args!("forgets its vote in T{term}"))
    }

    /// Checks a change of role. `Timeout` makes a server a candidate, and `BecomeLeader` makes it a leader.
    ///
    /// Extensions: a server may step down at any time, and may call itself a candidate while it asks for pre-votes.
    pub(crate) fn change_role(&self, new: &State) -> Permitted {
        let (old, term) = (&self.seen, new.term);
        let may_campaign = old.term < term || old.role == Role::Candidate || self.pre_votes;
        match new.role {
            _ if old.term == term && old.role == new.role => Ok(()),
            Role::Follower => Ok(()),
            Role::Candidate => {
                step(NextTerm.requires(may_campaign), format_args!("campaigns, still in T{term}"))
            }
            Role::Leader => {
                let (votes, all) = (self.votes(term, new.vote == Some(self.me)), self.servers);
                let enabled =
                    IsCandidate.requires(may_campaign).and(Elected.requires(votes * 2 > all));
                step(enabled, format_args!("leads T{term} with {votes} of {all} votes"))
            }
        }
    }

    /// Returns `true` if this server may have won the election in `term`, that is, if `BecomeLeader` may have been
    /// enabled.
    pub(crate) fn may_lead(&self, term: u64) -> bool {
        let has_own = self.voted_for.get(&term).is_none_or(|j| *j == self.me);
        self.votes(term, has_own) * 2 > self.servers
    }

    fn votes(&self, term: u64, has_own: bool) -> usize {
        let grants =
            |j: &usize| *j == self.me && has_own || self.votes_granted.contains(&(term, *j));
        (0..self.servers).filter(grants).count()
    }

    /// Checks an outgoing request against the `RequestVote` action.
    pub(crate) fn request_vote(&mut self, m: &Message<'_>) -> Permitted {
        let term = m.term;
        self.heard.insert(term);
        if let Some(last @ (index, of)) = m.last() {
            let before = self.seen_until(term.saturating_sub(1));
            let enabled = OwnLastEntry.requires(self.may_hold(before, u64::MAX, last));
            step(enabled, format_args!("asks for votes in T{term} with T{of}:i{index}"))?;
        }
        let vote = self.voted_for.get(&term).copied();
        let enabled = self.promise(Promise { term, vote, entry: (0, 0) });
        step(enabled, format_args!("asks for votes in T{term}, which a crash would undo"))
    }

    /// Checks that the specification's `HandleRequestVoteRequest` action allows `m`, a response that grants a vote.
    pub(crate) fn grant(&mut self, m: &Message<'_>, is_current: bool) -> Permitted {
        let (term, j) = (m.term, m.call.from);
        let enabled = VoteTerm.requires(is_current).and(self.vote(term, j));
        step(enabled, format_args!("votes for S{j} in T{term}"))?;
        let enabled = self.promise(Promise { term, vote: Some(j), entry: (0, 0) });
        step(enabled, format_args!("grants S{j} its vote in T{term}, which a crash would undo"))
    }

    /// Records this server's vote for server `j`, and checks the `grant` condition of `HandleRequestVoteRequest`.
    ///
    /// As an extension to the specification, a server may vote for itself or for the term's leader without having
    /// received a vote request.
    fn vote(&mut self, term: u64, j: usize) -> Enabled {
        if let Some(voted) = self.voted_for.insert(term, j) {
            return NotVoted.requires(voted == j);
        }
        if j == self.me {
            return Ok(());
        }
        let before = self.seen_until(term);
        let (len, last_term) = before.last();
        self.receive(VoteTerm, &|m| {
            (m.call.from == j && m.term == term).then(|| match (m.kind, m.last()) {
                (Kind::Vote, Some((index, of))) => {
                    let log_ok = of > last_term || of == last_term && index >= len;
                    VoteLogOk.requires(log_ok || self.remove_entry(before, term, len).is_ok())
                }
                _ => Ok(()),
            })
        })
    }
}
