//! Part 6C: reads outside the log (§6.4), and leases (§6.4.1).
//!
//! A leader's commit index is the cluster's if it has committed an entry of its term, and no later
//! leader exists. A majority's answers to requests that were sent after the read arrived prove the
//! second. So does a lease, which is the time for which those who answered will elect no other.

use std::time::Duration;

use crossbeam_channel::{Receiver, Sender};
use labrpc::Rpc;
use raftapi::{LogIndex, NotLeader};
use serde::{Deserialize, Serialize};

use crate::election::ELECTION_TIMEOUT_MIN;
use crate::state::{Role, State, Time};

/// Invoked by a follower to get a read index from the leader.
#[derive(Serialize, Deserialize)]
pub(super) struct ReadIndexArgs;

impl Rpc for ReadIndexArgs {
    const METHOD: &'static str = "Raft.ReadIndex";
    /// `None` if the receiver could not confirm that it leads.
    type Reply = Option<LogIndex>;
}

/// A read that waits for the leader to be confirmed.
#[derive(Debug)]
pub(super) struct Read {
    /// The first round after its arrival. Answers to earlier requests may be from before an election.
    round: u64,
    /// Has room for the one index, so sending never waits.
    answer: Sender<LogIndex>,
}

impl State {
    /// Queues a read. Its index comes on the returned channel, which closes if the leader steps down.
    pub(super) fn begin_read(&mut self) -> Result<Receiver<LogIndex>, NotLeader> {
        if !self.is_leader() {
            return Err(NotLeader { leader: self.leader() });
        }
        let (answer, answered) = crossbeam_channel::bounded(1);
        let round = self.extensions.round + 1;
        self.extensions.leadership.reads.push_back(Read { round, answer });
        Ok(answered)
    }

    /// Answers the reads for which this leader is confirmed, and asks the voters for the others.
    pub(super) fn confirm_reads(&mut self, now: Time) {
        if self.extensions.leadership.reads.is_empty() || !self.has_committed_in_term() {
            return;
        }
        let confirmed = if self.lease_left(now).is_some() {
            u64::MAX
        } else {
            self.reached_by_majority(u64::MAX, |voter| self.contact(voter).answered_in)
        };
        let commit_index = self.commit_index;
        let reads = &mut self.extensions.leadership.reads;
        while let Some(read) = reads.pop_front_if(|read| read.round <= confirmed) {
            let _ = read.answer.try_send(commit_index); // the caller may have given up
        }
        // Only the oldest read causes heartbeats. Those that arrive meanwhile share the next ones.
        if let Some(&Read { round, .. }) = reads.front() {
            self.hasten_heartbeats(round, now);
        }
    }

    /// Makes a request due for each voter that was not sent one in `round` or later.
    fn hasten_heartbeats(&mut self, round: u64, now: Time) {
        let Role::Leader { followers } = &mut self.role else { return };
        for (&id, follower) in followers {
            let is_asked = self.extensions.leadership.contacts[id.0].asked_in >= round;
            if !is_asked && self.configuration.is_voter(id) {
                follower.next_send = follower.next_send.min(now);
            }
        }
    }

    /// Returns how long this server's lease still lasts, if it has one.
    ///
    /// A follower that has answered a request refuses votes for the shortest election timeout, by
    /// its own clock, which may be the faster one. It began to count after the request was *sent*.
    pub(super) fn lease_left(&self, now: Time) -> Option<Duration> {
        let ratio = self.extensions.max_clock_ratio?;
        // Voters do not refuse the target of a transfer. TimeoutNow may arrive at any later time,
        // also after the leader has given up, so there is no lease for the rest of the term.
        if !self.is_leader() || self.extensions.leadership.has_sent_timeout_now {
            return None;
        }
        let since =
            self.reached_by_majority(Some(now), |voter| self.contact(voter).confirmed_at)?;
        let end = since + ELECTION_TIMEOUT_MIN.div_f64(ratio);
        if now < end { end.checked_sub(now) } else { None }
    }
}
