//! Pre-votes, elections, and the check of the quorum.

use std::{collections::BTreeSet, sync::Arc};

use labrt::time::Instant;
use raftapi::SnapshotWrite;

use crate::{
    peer::Peer,
    rpc::{PreVoteRequest, VoteRequest, VoteResponse},
    state::{ELECTION_TIMEOUT, Inner, NodeState, Tracker, randomized_election_timeout},
};

impl Inner {
    pub(crate) fn protects_leader(&self) -> bool {
        self.state == NodeState::Leader || self.last_heard.elapsed() < ELECTION_TIMEOUT
    }

    pub(crate) fn pre_vote_handler(&self, request: &PreVoteRequest) -> VoteResponse {
        let could_win = request.next_term > self.term && request.newest >= self.last();
        VoteResponse { voter_term: self.term, agreed: could_win && !self.protects_leader() }
    }

    /// Resigns if no majority has responded since the last check.
    fn check_quorum(&mut self) {
        let since = std::mem::replace(&mut self.checked_at, Instant::now());
        if self.majority(|tracker| tracker.responded_at.is_some_and(|at| at >= since)) {
            self.election_timer.reset(randomized_election_timeout());
        } else {
            self.resign();
        }
    }
}

impl Peer {
    pub(crate) fn on_election_timeout(self: &Arc<Self>) {
        let mut inner = self.inner.lock();
        if self.killed() {
            return;
        }
        if inner.state == NodeState::Leader {
            return inner.check_quorum();
        }
        inner.election_timer.reset(randomized_election_timeout());
        inner.leader = None;
        if inner.may_campaign() {
            self.start_pre_vote(&mut inner);
        }
    }

    fn start_pre_vote(self: &Arc<Self>, inner: &mut Inner) {
        inner.state = NodeState::PreCandidate;
        inner.attempt += 1;
        inner.granted = BTreeSet::new();
        let attempt = inner.attempt;
        for peer in inner.other_voters() {
            let request = PreVoteRequest { next_term: inner.term.next(), newest: inner.last() };
            self.go(move |rf| {
                let Ok(response) = rf.ends[peer].call(&request) else { return };
                let mut inner = rf.inner.lock();
                inner.step_down_if_behind(response.voter_term);
                if response.agreed && inner.attempt == attempt {
                    rf.record_pre_vote(&mut inner, peer);
                }
            });
        }
        self.record_pre_vote(inner, self.me);
    }

    fn record_pre_vote(self: &Arc<Self>, inner: &mut Inner, voter: usize) {
        if inner.state == NodeState::PreCandidate && inner.has_won_with(voter) {
            self.start_election(inner, false);
        }
    }

    pub(crate) fn start_election(self: &Arc<Self>, inner: &mut Inner, invited: bool) {
        if self.killed() {
            return;
        }
        inner.state = NodeState::Candidate;
        inner.term = inner.term.next();
        inner.ballot = Some(self.me);
        inner.leader = None;
        inner.granted = BTreeSet::new();
        inner.persist(SnapshotWrite::Keep);
        inner.election_timer.reset(randomized_election_timeout());
        let request =
            VoteRequest { candidate_term: inner.term, who: self.me, newest: inner.last(), invited };
        for peer in inner.other_voters() {
            let request = request.clone();
            self.go(move |rf| {
                let Ok(response) = rf.ends[peer].call(&request) else { return };
                let mut inner = rf.inner.lock();
                inner.step_down_if_behind(response.voter_term);
                if response.agreed && inner.term == request.candidate_term {
                    rf.record_vote(&mut inner, peer);
                }
            });
        }
        self.record_vote(inner, self.me);
    }

    fn record_vote(self: &Arc<Self>, inner: &mut Inner, voter: usize) {
        if inner.state != NodeState::Candidate || !inner.has_won_with(voter) {
            return;
        }
        inner.state = NodeState::Leader;
        let tracker = Tracker { next: inner.last().index.0 + 1, ..Tracker::default() };
        inner.trackers = vec![tracker; self.ends.len()];
        inner.handover = None;
        inner.has_invited = false;
        inner.checked_at = Instant::now();
        inner.election_timer.reset(randomized_election_timeout());
        // A change that was inherited would otherwise wait for the next command.
        if inner.members_index > inner.committed {
            self.ensure_own_item(inner);
        }
        self.broadcast_heartbeat(inner);
    }
}
