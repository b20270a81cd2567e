//! Part 6A: pre-vote (§9.6), protection of a working leader (§4.2.3), and check-quorum (§6.2).
//!
//! The three belong together. Pre-vote keeps a server that cannot win from raising its term.
//! Protection keeps one that could win from deposing a leader that a majority hears. Check-quorum
//! ends the protection of a leader that is heard, but cannot commit.

use std::collections::BTreeSet;

use labrpc::Rpc;
use raftapi::{EntryId, ServerId, Term};
use serde::{Deserialize, Serialize};
use tracing::debug;

use super::{Errand, Extended, Locked};
use crate::election::{ELECTION_TIMEOUT_MAX, ELECTION_TIMEOUT_MIN};
use crate::message::{RequestVoteArgs, RequestVoteReply};
use crate::state::{Role, Time};

/// RequestVote, with two more fields.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct VoteArgs {
    /// In a pre-vote, the term in which the sender would campaign: one more than its own.
    term: Term,
    candidate_id: ServerId,
    last_log: EntryId,
    /// The sender only asks whether it would get the vote.
    pre_vote: bool,
    /// The leader has told the sender to campaign, and wants no protection (§3.10).
    transfer: bool,
}

impl Rpc for VoteArgs {
    const METHOD: &'static str = "Raft.RequestVote";
    type Reply = RequestVoteReply;
}

/// A pre-vote in progress.
pub(super) struct Poll {
    /// The term of the election that would follow.
    term: Term,
    /// The round in which it was asked. Several polls may be about the same term.
    round: u64,
    granted: BTreeSet<ServerId>,
}

impl<S: Locked> Extended<S> {
    /// Takes the next step towards the leadership, if one is due. Returns the requests to send.
    pub(super) fn seek_election(&mut self, now: Time) -> Vec<(ServerId, Errand)> {
        if self.is_told_to_campaign() {
            self.start_election(true, now)
        } else if self.has_won_poll() {
            self.start_election(false, now)
        } else if now >= self.election_deadline {
            self.start_poll(now)
        } else {
            Vec::new()
        }
    }

    /// Asks the voters whether they would elect this server. Its term and its vote stay as they are.
    fn start_poll(&mut self, now: Time) -> Vec<(ServerId, Errand)> {
        self.reset_election_timer(now);
        if let Role::Follower { leader } = &mut self.role {
            *leader = None;
        }
        if !self.may_campaign() {
            return Vec::new();
        }
        let term = self.current_term.next();
        let granted = BTreeSet::from([self.me]);
        self.extensions.poll = Some(Poll { term, round: self.extensions.round, granted });
        debug!(target: "elect", "polls for {term} with {}", self.log.last_entry());
        self.ask_voters(VoteArgs { term, pre_vote: true, ..self.vote_args() })
    }

    pub(super) fn has_won_poll(&self) -> bool {
        let Some(poll) = &self.extensions.poll else { return false };
        poll.term == self.current_term.next() && self.is_majority(&poll.granted)
    }

    /// Starts an election as in Figure 2.
    fn start_election(&mut self, transfer: bool, now: Time) -> Vec<(ServerId, Errand)> {
        self.become_candidate(now);
        self.persist();
        self.count_vote(self.me, now);
        self.ask_voters(VoteArgs { transfer, ..self.vote_args() })
    }

    fn vote_args(&self) -> VoteArgs {
        VoteArgs {
            term: self.current_term,
            candidate_id: self.me,
            last_log: self.log.last_entry(),
            pre_vote: false,
            transfer: false,
        }
    }

    fn ask_voters(&self, args: VoteArgs) -> Vec<(ServerId, Errand)> {
        let voters = self.peers.iter().filter(|&&peer| self.configuration().is_voter(peer));
        voters.map(|&voter| (voter, Errand::Vote(args, self.extensions.round))).collect()
    }

    /// Answers a request for a vote or a pre-vote. This does not depend on the configuration: the
    /// candidate may have a newer one, in which this server votes (§4.1).
    pub(super) fn on_vote(&mut self, args: &VoteArgs, now: Time) -> RequestVoteReply {
        let VoteArgs { term, candidate_id, last_log, .. } = *args;
        if self.has_working_leader(now) && !args.transfer {
            debug!(target: "vote", "refuses {candidate_id} {term}: there is a leader");
            return RequestVoteReply { term: self.current_term, vote_granted: false };
        }
        if args.pre_vote {
            // A yes promises nothing, so nothing is changed or saved, and several servers may get one.
            let vote_granted = term > self.current_term && last_log >= self.log.last_entry();
            return RequestVoteReply { term: self.current_term, vote_granted };
        }
        self.on_request_vote(&RequestVoteArgs { term, candidate_id, last_log }, now)
    }

    /// Returns `true` if this server leads, or has heard from a leader within the shortest election
    /// timeout (§4.2.3). Leases rely on this, so a change of term does not end it.
    fn has_working_leader(&self, now: Time) -> bool {
        self.is_leader() || now < self.extensions.heard_from_leader + ELECTION_TIMEOUT_MIN
    }

    /// Records a request from the leader of `term`, before it is handled.
    pub(super) fn hear_from_leader(&mut self, term: Term, now: Time) {
        if term >= self.current_term {
            self.extensions.heard_from_leader = now;
            self.extensions.poll = None;
        }
    }

    /// Counts the reply to `asked`, which was sent in `round`.
    pub(super) fn on_vote_answer(
        &mut self,
        from: ServerId,
        asked: &VoteArgs,
        round: u64,
        reply: &RequestVoteReply,
        now: Time,
    ) {
        // A refusal must bring the asker up to date as well. Otherwise, of two survivors, one could
        // have the higher term and the other the longer log, and neither would ever win.
        if self.adopt_newer_term(reply.term, now) {
            return self.persist();
        }
        if !reply.vote_granted {
            return;
        }
        if !asked.pre_vote {
            if asked.term == self.current_term {
                self.count_vote(from, now);
            }
        } else if let Some(poll) = &mut self.extensions.poll
            && poll.round == round
        {
            poll.granted.insert(from);
        }
    }

    fn count_vote(&mut self, from: ServerId, now: Time) {
        let Role::Candidate { votes, .. } = &mut self.role else { return };
        votes.insert(from);
        let votes = votes.clone();
        if self.is_majority(&votes) {
            self.take_office(now);
        }
    }

    /// When a leader steps down, unless more voters answer: an election timeout after a majority
    /// last did (§6.2). The longest timeout is used, so that a few lost messages do no harm.
    pub(super) fn quorum_deadline(&self) -> Time {
        let Role::Leader { followers } = &self.role else { return Time::MAX };
        let answered = self.reached_by_majority(Time::MAX, |voter| followers[&voter].last_reply);
        answered.saturating_add(ELECTION_TIMEOUT_MAX)
    }
}
