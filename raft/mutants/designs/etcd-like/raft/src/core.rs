//! The rules of Raft. Nothing here waits, saves or sends.

use std::collections::BTreeSet;

use labrt::time::{Duration, Instant};
use rand::RngExt;

use crate::{
    log::{Entry, RaftLog},
    message::{
        AppendEntriesArgs, AppendEntriesReply, InstallSnapshotArgs, Message, RequestVoteArgs,
        RequestVoteReply,
    },
    progress::{Mode, Progress},
};

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(75);
/// Entries that are not acknowledged after this time count as lost.
const APPEND_TIMEOUT: Duration = Duration::from_millis(60);
const SNAPSHOT_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum StateType {
    Follower,
    Candidate,
    Leader,
}

pub(crate) struct Core {
    id: usize,
    pub(crate) term: u64,
    pub(crate) vote: Option<usize>,
    pub(crate) log: RaftLog,
    pub(crate) state: StateType,
    pub(crate) lead: Option<usize>,
    votes: BTreeSet<usize>,
    /// One for each server; the own one is not used.
    prs: Vec<Progress>,
    election_start: Instant,
    election_timeout: Duration,
    heartbeat_start: Instant,
    /// The requests to send once the state is saved, each with its receiver.
    pub(crate) outbox: Vec<(usize, Message)>,
}

impl Core {
    pub(crate) fn new(
        id: usize,
        size: usize,
        term: u64,
        vote: Option<usize>,
        log: RaftLog,
    ) -> Core {
        let mut core = Core {
            id,
            term,
            vote,
            log,
            state: StateType::Follower,
            lead: None,
            votes: BTreeSet::new(),
            prs: vec![Progress::new(1); size],
            election_start: Instant::now(),
            election_timeout: Duration::ZERO,
            heartbeat_start: Instant::now(),
            outbox: Vec::new(),
        };
        core.reset_election_timer();
        core
    }

    fn peers(&self) -> impl Iterator<Item = usize> + use<> {
        let id = self.id;
        (0..self.prs.len()).filter(move |&peer| peer != id)
    }

    fn quorum(&self) -> usize {
        self.prs.len() / 2 + 1
    }

    fn reset_election_timer(&mut self) {
        self.election_start = Instant::now();
        self.election_timeout = Duration::from_millis(labrt::rand::rng().random_range(600..800));
    }

    pub(crate) fn tick(&mut self) {
        if self.state != StateType::Leader {
            if self.election_start.elapsed() >= self.election_timeout {
                self.campaign();
            }
        } else if !self.is_quorum_active() {
            self.become_follower(self.term, None);
        } else if self.heartbeat_start.elapsed() >= HEARTBEAT_INTERVAL {
            self.broadcast_heartbeat();
        }
    }

    fn is_quorum_active(&self) -> bool {
        let is_active = |&peer: &usize| self.prs[peer].active.elapsed() < self.election_timeout;
        1 + self.peers().filter(is_active).count() >= self.quorum()
    }

    fn become_follower(&mut self, term: u64, lead: Option<usize>) {
        if self.state == StateType::Leader || lead.is_some() {
            self.reset_election_timer();
        }
        if term > self.term {
            self.term = term;
            self.vote = None;
        }
        self.state = StateType::Follower;
        self.lead = lead;
    }

    /// Adopts the term of a reply if it is newer. Returns `true` if the reply still matters.
    fn is_current(&mut self, state: StateType, sent_in: u64, reply_term: u64) -> bool {
        if reply_term > self.term {
            self.become_follower(reply_term, None);
        }
        self.state == state && self.term == sent_in
    }

    fn campaign(&mut self) {
        self.term += 1;
        self.vote = Some(self.id);
        self.state = StateType::Candidate;
        self.lead = None;
        self.votes.clear();
        self.reset_election_timer();
        let (log_term, index) = (self.log.last().term, self.log.last().index);
        for peer in self.peers() {
            let args = RequestVoteArgs { from: self.id, term: self.term, log_term, index };
            self.outbox.push((peer, Message::Vote(args)));
        }
        self.poll(self.id);
    }

    pub(crate) fn handle_vote(&mut self, m: &RequestVoteArgs) -> RequestVoteReply {
        if m.term > self.term {
            self.become_follower(m.term, None);
        }
        let can_vote = m.term == self.term && self.vote.is_none_or(|vote| vote == m.from);
        let grant = can_vote && self.log.is_up_to_date(m.log_term, m.index);
        if grant {
            self.vote = Some(m.from);
            self.reset_election_timer();
        }
        RequestVoteReply { term: self.term, reject: !grant }
    }

    pub(crate) fn handle_vote_reply(&mut self, from: usize, sent_in: u64, r: &RequestVoteReply) {
        if self.is_current(StateType::Candidate, sent_in, r.term) && !r.reject {
            self.poll(from);
        }
    }

    fn poll(&mut self, voter: usize) {
        self.votes.insert(voter);
        if self.votes.len() >= self.quorum() {
            self.state = StateType::Leader;
            self.lead = Some(self.id);
            self.prs.fill(Progress::new(self.log.last().index + 1));
            self.heartbeat_start = Instant::now();
            for peer in self.peers() {
                self.send_append(peer);
            }
        }
    }

    /// Appends a command to the leader's log, and returns its index.
    pub(crate) fn propose(&mut self, data: Vec<u8>) -> u64 {
        let index = self.log.last().index + 1;
        self.log.append(&[Entry { term: self.term, index, data: data.into() }]);
        for peer in self.peers() {
            self.send_append(peer);
        }
        self.maybe_commit();
        index
    }

    /// Sends a follower what it lacks, unless something is in flight.
    fn send_append(&mut self, to: usize) {
        let pr = &mut self.prs[to];
        if pr.is_paused() || pr.matched == self.log.last().index && pr.mode == Mode::Replicate {
            return;
        }
        let (from, term, index) = (self.id, self.term, pr.next - 1);
        let Some(log_term) = self.log.term(index) else {
            // A follower that does not answer would probably not receive the snapshot.
            if pr.active.elapsed() < 2 * HEARTBEAT_INTERVAL {
                let (log_term, index) = (self.log.entries[0].term, self.log.offset());
                pr.mode = Mode::Snapshot { index, since: Instant::now() };
                let data = self.log.snapshot.clone();
                let args = InstallSnapshotArgs { from, term, log_term, index, data };
                self.outbox.push((to, Message::Snapshot(args)));
            }
            return;
        };
        pr.inflight = Some(Instant::now());
        if pr.mode == Mode::Replicate {
            pr.next = self.log.last().index + 1;
        }
        let (entries, commit) = (self.log.after(index).to_vec(), self.log.committed);
        let args = AppendEntriesArgs { from, term, log_term, index, entries, commit };
        self.outbox.push((to, Message::Append(args)));
    }

    fn broadcast_heartbeat(&mut self) {
        self.heartbeat_start = Instant::now();
        for peer in self.peers() {
            self.send_heartbeat(peer);
        }
    }

    /// Sends the commit index, with an entry that the follower is known to have.
    fn send_heartbeat(&mut self, to: usize) {
        let matched = self.prs[to].matched;
        let (log_term, index) = self.log.term(matched).map_or((0, 0), |term| (term, matched));
        let (from, term, commit) = (self.id, self.term, self.log.committed);
        let args = AppendEntriesArgs { from, term, log_term, index, entries: Vec::new(), commit };
        self.outbox.push((to, Message::Heartbeat(args)));
    }

    fn accept(&self, index: u64) -> AppendEntriesReply {
        AppendEntriesReply { term: self.term, reject: false, index, log_term: 0 }
    }

    fn reject(&self, index: u64) -> AppendEntriesReply {
        let log_term = self.log.term(index).unwrap_or(0);
        AppendEntriesReply { term: self.term, reject: true, index, log_term }
    }

    pub(crate) fn handle_append(&mut self, m: &AppendEntriesArgs) -> AppendEntriesReply {
        if m.term < self.term {
            return self.reject(0);
        }
        self.become_follower(m.term, Some(m.from));
        // Committed entries match those of every leader.
        if m.index >= self.log.committed && self.log.term(m.index) != Some(m.log_term) {
            return self.reject(self.log.find_conflict_by_term(m.index, m.log_term));
        }
        self.log.append(&m.entries);
        let last_new = m.index + m.entries.len() as u64;
        self.log.commit_to(m.commit.min(last_new));
        self.accept(last_new.max(self.log.committed))
    }

    pub(crate) fn handle_snapshot(&mut self, m: &InstallSnapshotArgs) -> AppendEntriesReply {
        if m.term < self.term {
            return self.reject(0);
        }
        self.become_follower(m.term, Some(m.from));
        if m.index > self.log.committed {
            self.log.compact(m.index, m.log_term, m.data.clone());
            self.log.commit_to(m.index);
        }
        self.accept(self.log.committed)
    }

    /// Handles the reply to a snapshot up to `index`, or to the entries after `index`.
    pub(crate) fn handle_append_reply(
        &mut self,
        from: usize,
        sent_in: u64,
        index: u64,
        r: &AppendEntriesReply,
    ) {
        if !self.is_current(StateType::Leader, sent_in, r.term) {
            return;
        }
        let pr = &mut self.prs[from];
        pr.active = Instant::now();
        if !r.reject {
            let was_behind = pr.matched < r.index.min(self.log.committed);
            pr.update(r.index);
            // A slow follower could not use the last broadcast of the commit index.
            if !self.maybe_commit() && was_behind {
                self.send_heartbeat(from);
            }
        } else if !pr.is_stale(index) {
            let could_match = self.log.find_conflict_by_term(r.index, r.log_term);
            pr.become_probe(index.min(could_match + 1));
        }
        self.send_append(from);
    }

    /// The follower is reachable, so whatever it has not acknowledged for a while is sent again.
    pub(crate) fn handle_heartbeat_reply(&mut self, from: usize, sent_in: u64, term: u64) {
        if !self.is_current(StateType::Leader, sent_in, term) {
            return;
        }
        let pr = &mut self.prs[from];
        pr.active = Instant::now();
        match pr.mode {
            Mode::Snapshot { since, .. } if since.elapsed() >= SNAPSHOT_TIMEOUT => {
                pr.become_probe(pr.next);
            }
            _ if pr.inflight.is_none_or(|since| since.elapsed() < APPEND_TIMEOUT) => {}
            Mode::Replicate => pr.become_probe(pr.matched + 1),
            _ => pr.inflight = None,
        }
        self.send_append(from);
    }

    /// Returns `true` if the commit index has advanced.
    fn maybe_commit(&mut self) -> bool {
        let mut matched: Vec<u64> = self.peers().map(|peer| self.prs[peer].matched).collect();
        matched.push(self.log.last().index);
        matched.sort_unstable();
        let index = matched[matched.len() - self.quorum()];
        if index <= self.log.committed || self.log.term(index) != Some(self.term) {
            return false;
        }
        self.log.commit_to(index);
        self.broadcast_heartbeat();
        true
    }
}
