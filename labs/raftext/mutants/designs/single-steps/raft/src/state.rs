//! What the main lock protects, and the handlers of requests.

use std::{collections::BTreeSet, sync::Arc};

use labgob::Bytes;
use labrt::time::{Duration, Instant, Timer};
use raftapi::{ApplyMsg, EntryId, Persister, SnapshotWrite, Term};
use raftext::{Configuration, Options};
use rand::RngExt;

use crate::rpc::{
    AppendRequest, AppendResponse, Item, Op, SnapshotRequest, SnapshotResponse, VoteRequest,
    VoteResponse,
};
use crate::transfer::Handover;

/// The shortest one.
pub(crate) const ELECTION_TIMEOUT: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum NodeState {
    Follower,
    PreCandidate,
    Candidate,
    Leader,
}

/// What a leader knows about a peer.
#[derive(Clone, Default)]
pub(crate) struct Tracker {
    pub(crate) next: u64,
    pub(crate) matched: u64,
    /// When the peer was sent a snapshot that it has not acknowledged yet.
    pub(crate) snapshot_sent: Option<Instant>,
    pub(crate) responded_at: Option<Instant>,
    /// The number of the latest request that the peer has responded to, and when it was sent.
    pub(crate) serial: u64,
    pub(crate) asked_at: Option<Instant>,
    /// When the leader's log was last no longer than the peer's is now.
    pub(crate) level_at: Option<Instant>,
}

pub(crate) struct Inner {
    pub(crate) me: usize,
    persister: Arc<Persister>,
    pub(crate) state: NodeState,
    pub(crate) term: Term,
    pub(crate) ballot: Option<usize>,
    /// The first item is a dummy, with the id of the last one in the snapshot, and its configuration.
    pub(crate) items: Vec<Item>,
    pub(crate) committed: u64,
    pub(crate) delivered: u64,
    /// A leader's snapshot that the applier has yet to deliver.
    pub(crate) pending_snapshot: Option<ApplyMsg>,
    /// The last configuration in `items`, and its index.
    pub(crate) members: Configuration,
    pub(crate) members_index: u64,
    /// The leader that this server follows, and when it last heard from any; at first, its own start.
    pub(crate) leader: Option<usize>,
    pub(crate) last_heard: Instant,
    /// Counts the rounds of pre-votes.
    pub(crate) attempt: u64,
    pub(crate) granted: BTreeSet<usize>,
    /// When the leader last checked its quorum.
    pub(crate) checked_at: Instant,
    pub(crate) handover: Option<Handover>,
    /// The leader has sent an invitation in this term.
    pub(crate) has_invited: bool,
    pub(crate) clock_ratio: Option<f64>,
    /// The number of the last request sent, and of the first of the last broadcast for reads.
    pub(crate) serial: u64,
    pub(crate) read_round: u64,
    pub(crate) trackers: Vec<Tracker>,
    pub(crate) election_timer: Timer,
    pub(crate) heartbeat_timer: Timer,
}

pub(crate) fn randomized_election_timeout() -> Duration {
    labrt::rand::rng().random_range(ELECTION_TIMEOUT..2 * ELECTION_TIMEOUT)
}

impl Inner {
    pub(crate) fn new(me: usize, persister: Arc<Persister>, options: Options) -> Inner {
        let saved = persister.read_raft_state();
        let (term, ballot, items): (Term, Option<usize>, Vec<Item>) = if saved.is_empty() {
            (Term(0), None, vec![Item { id: EntryId::default(), op: Op::Members(options.initial) }])
        } else {
            labgob::from_bytes(&saved).expect("the persisted state is valid")
        };
        let mut inner = Inner {
            me,
            persister,
            state: NodeState::Follower,
            term,
            ballot,
            committed: items[0].id.index.0,
            delivered: items[0].id.index.0,
            items,
            pending_snapshot: None,
            members: Configuration::default(),
            members_index: 0,
            leader: None,
            last_heard: Instant::now(),
            attempt: 0,
            granted: BTreeSet::new(),
            checked_at: Instant::now(),
            handover: None,
            has_invited: false,
            clock_ratio: options.max_clock_ratio,
            serial: 0,
            read_round: 0,
            trackers: Vec::new(),
            election_timer: Timer::new(randomized_election_timeout()),
            heartbeat_timer: Timer::stopped(),
        };
        inner.refresh_members();
        inner
    }

    pub(crate) fn persist(&self, snapshot: SnapshotWrite) {
        self.persister.save(labgob::to_bytes(&(self.term, self.ballot, &self.items)), snapshot);
    }

    pub(crate) fn saved_snapshot(&self) -> Bytes {
        self.persister.read_snapshot().into()
    }

    pub(crate) fn first_index(&self) -> u64 {
        self.items[0].id.index.0
    }

    pub(crate) fn last(&self) -> EntryId {
        self.items[self.items.len() - 1].id
    }

    pub(crate) fn offset(&self, index: u64) -> usize {
        (index - self.first_index()) as usize
    }

    pub(crate) fn id_at(&self, index: u64) -> Option<EntryId> {
        self.items.get(index.checked_sub(self.first_index())? as usize).map(|item| item.id)
    }

    fn contains(&self, id: EntryId) -> bool {
        self.id_at(id.index.0) == Some(id)
    }

    /// Replaces the items up to `covers` with a snapshot.
    pub(crate) fn shrink(&mut self, covers: EntryId, members: Configuration, snapshot: Vec<u8>) {
        let end =
            if self.contains(covers) { self.offset(covers.index.0) + 1 } else { self.items.len() };
        self.items.splice(..end, [Item { id: covers, op: Op::Members(members) }]);
        self.refresh_members();
        self.persist(SnapshotWrite::Replace(snapshot));
    }

    pub(crate) fn step_down_if_behind(&mut self, term: Term) {
        if term <= self.term {
            return;
        }
        if self.state == NodeState::Leader {
            self.resign();
        }
        self.leader = None;
        (self.state, self.term, self.ballot) = (NodeState::Follower, term, None);
        self.persist(SnapshotWrite::Keep);
    }

    pub(crate) fn resign(&mut self) {
        self.state = NodeState::Follower;
        self.handover = None;
        self.heartbeat_timer.stop();
        self.election_timer.reset(randomized_election_timeout());
    }

    fn follow(&mut self, leader: usize) {
        self.state = NodeState::Follower;
        self.leader = Some(leader);
        self.last_heard = Instant::now();
        self.election_timer.reset(randomized_election_timeout());
    }

    pub(crate) fn request_vote_handler(&mut self, request: &VoteRequest) -> VoteResponse {
        if self.protects_leader() && !request.invited {
            return VoteResponse { voter_term: self.term, agreed: false };
        }
        self.step_down_if_behind(request.candidate_term);
        let is_taken = self.ballot.is_some_and(|who| who != request.who);
        if request.candidate_term < self.term || is_taken || request.newest < self.last() {
            return VoteResponse { voter_term: self.term, agreed: false };
        }
        self.ballot = Some(request.who);
        self.persist(SnapshotWrite::Keep);
        self.election_timer.reset(randomized_election_timeout());
        VoteResponse { voter_term: self.term, agreed: true }
    }

    pub(crate) fn append_entries_handler(&mut self, request: &AppendRequest) -> AppendResponse {
        self.step_down_if_behind(request.leader_term);
        let mut response = AppendResponse { follower_term: self.term, ..Default::default() };
        if request.leader_term < self.term {
            return response;
        }
        self.follow(request.who);

        let before = request.before.index.0;
        if before < self.first_index() {
            response.conflict_index = self.first_index() + 1;
            return response;
        }
        let Some(own) = self.id_at(before) else {
            response.conflict_index = self.last().index.0 + 1;
            return response;
        };
        if own != request.before {
            let first = self.items[1..].iter().find(|item| item.id.term == own.term);
            response.conflict_term = Some(own.term);
            response.conflict_index = first.map_or(before, |item| item.id.index.0);
            return response;
        }

        if let Some(new) = request.items.iter().position(|item| !self.contains(item.id)) {
            self.items.truncate(self.offset(request.items[new].id.index.0));
            self.items.extend_from_slice(&request.items[new..]);
            self.refresh_members();
            self.persist(SnapshotWrite::Keep);
        }
        let verified = before + request.items.len() as u64;
        self.committed = self.committed.max(request.committed.min(verified));
        response.accepted = true;
        response
    }

    pub(crate) fn install_snapshot_handler(
        &mut self,
        request: &SnapshotRequest,
    ) -> SnapshotResponse {
        self.step_down_if_behind(request.leader_term);
        let response = SnapshotResponse { follower_term: self.term };
        if request.leader_term < self.term {
            return response;
        }
        self.follow(request.who);
        let EntryId { term, index } = request.covers;
        if index.0 > self.committed {
            self.shrink(request.covers, request.members.clone(), request.state.to_vec());
            (self.committed, self.delivered) = (index.0, index.0);
            let data = request.state.to_vec();
            self.pending_snapshot = Some(ApplyMsg::Snapshot { index, term, data });
        }
        response
    }
}
