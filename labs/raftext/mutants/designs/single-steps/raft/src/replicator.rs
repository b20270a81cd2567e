//! The leader's side of replication.

use std::sync::Arc;

use labrt::{
    sync::{Condvar, Mutex, MutexGuard},
    time::{Duration, Instant},
};

use raftapi::{ServerId, Term};

use crate::{
    peer::Peer,
    rpc::{AppendRequest, AppendResponse, SnapshotRequest},
    state::{Inner, NodeState},
};

const HEARTBEAT_TIMEOUT: Duration = Duration::from_millis(125);
/// A snapshot without a response is sent again after this time.
const SNAPSHOT_TIMEOUT: Duration = Duration::from_millis(700);

pub(crate) struct Replicator {
    /// Exists only because a condition variable needs a mutex.
    lock: Mutex<()>,
    cond: Condvar,
}

impl Replicator {
    pub(crate) fn new() -> Replicator {
        Replicator { lock: Mutex::new(()), cond: Condvar::new() }
    }
}

/// The moment at which a request was sent.
#[derive(Clone, Copy)]
struct Sent {
    term: Term,
    serial: u64,
    at: Instant,
    last: u64,
}

impl Inner {
    fn stamp(&mut self) -> Sent {
        self.serial += 1;
        Sent { term: self.term, serial: self.serial, at: Instant::now(), last: self.last().index.0 }
    }

    fn leads(&self, term: Term) -> bool {
        self.state == NodeState::Leader && self.term == term
    }
}

impl Peer {
    /// A replicator that is just about to wait misses the signal. The next heartbeat then carries the items.
    pub(crate) fn signal_replicators(&self) {
        for replicator in &self.replicators {
            replicator.cond.notify_one();
        }
    }

    pub(crate) fn replicator(self: &Arc<Self>, peer: usize) {
        let Replicator { lock, cond } = &self.replicators[peer];
        let mut guard = lock.lock();
        while !self.killed() {
            // After a failed call, heartbeats take over until the peer responds again.
            if !self.needs_replicating(peer) || !self.replicate_one_round(peer) {
                cond.wait(&mut guard);
            }
        }
    }

    fn needs_replicating(&self, peer: usize) -> bool {
        let inner = self.inner.lock();
        if inner.state != NodeState::Leader || !inner.members.is_member(ServerId(peer)) {
            return false;
        }
        let tracker = &inner.trackers[peer];
        tracker.snapshot_sent.is_none() && tracker.matched < inner.last().index.0
    }

    /// Heartbeats do not go through the replicators, whose calls may hang for seconds.
    pub(crate) fn broadcast_heartbeat(self: &Arc<Self>, inner: &Inner) {
        if inner.state != NodeState::Leader {
            return;
        }
        inner.heartbeat_timer.reset(HEARTBEAT_TIMEOUT);
        for peer in self.others().filter(|&peer| inner.members.is_member(ServerId(peer))) {
            self.go(move |rf| {
                if rf.replicate_one_round(peer) {
                    rf.replicators[peer].cond.notify_one();
                }
            });
        }
    }

    /// Makes one call. Returns `true` if the peer has responded.
    fn replicate_one_round(self: &Arc<Self>, peer: usize) -> bool {
        let mut inner = self.inner.lock();
        if inner.state != NodeState::Leader {
            return false;
        }
        let tracker = &inner.trackers[peer];
        let (before, items) = match inner.id_at(tracker.next - 1) {
            Some(before) => (before, inner.items[inner.offset(tracker.next)..].to_vec()),
            None if tracker.snapshot_sent.is_some_and(|at| at.elapsed() < SNAPSHOT_TIMEOUT) => {
                (inner.items[0].id, Vec::new())
            }
            None => return self.send_snapshot(inner, peer),
        };
        let (leader_term, committed) = (inner.term, inner.committed);
        let request = AppendRequest { leader_term, who: self.me, before, committed, items };
        let sent = inner.stamp();
        drop(inner);

        let Ok(response) = self.ends[peer].call(&request) else { return false };
        let mut inner = self.inner.lock();
        inner.step_down_if_behind(response.follower_term);
        if inner.leads(sent.term) {
            self.handle_append_response(&mut inner, peer, &request, &response);
            self.record_response(&mut inner, peer, sent);
        }
        true
    }

    fn handle_append_response(
        self: &Arc<Self>,
        inner: &mut Inner,
        peer: usize,
        request: &AppendRequest,
        response: &AppendResponse,
    ) {
        let before = request.before.index.0;
        if response.accepted {
            self.record_match(inner, peer, before + request.items.len() as u64);
        } else if before + 1 == inner.trackers[peer].next {
            let shared =
                inner.items.iter().rfind(|item| Some(item.id.term) == response.conflict_term);
            let next = shared.map_or(response.conflict_index, |item| item.id.index.0 + 1);
            let tracker = &mut inner.trackers[peer];
            tracker.next = next.max(tracker.matched + 1);
        }
    }

    fn send_snapshot(self: &Arc<Self>, mut inner: MutexGuard<'_, Inner>, peer: usize) -> bool {
        inner.trackers[peer].snapshot_sent = Some(Instant::now());
        let (leader_term, covers) = (inner.term, inner.items[0].id);
        let members = inner.members_at(covers.index.0).1.clone();
        let state = inner.saved_snapshot();
        let request = SnapshotRequest { leader_term, who: self.me, covers, members, state };
        let sent = inner.stamp();
        drop(inner);

        let Ok(response) = self.ends[peer].call(&request) else { return false };
        let mut inner = self.inner.lock();
        inner.step_down_if_behind(response.follower_term);
        if inner.leads(sent.term) {
            self.record_match(&mut inner, peer, covers.index.0);
            self.record_response(&mut inner, peer, sent);
        }
        true
    }

    fn record_response(&self, inner: &mut Inner, peer: usize, sent: Sent) {
        let tracker = &mut inner.trackers[peer];
        tracker.responded_at = Some(Instant::now());
        tracker.serial = tracker.serial.max(sent.serial);
        tracker.asked_at = tracker.asked_at.max(Some(sent.at));
        if tracker.matched >= sent.last {
            tracker.level_at = tracker.level_at.max(Some(sent.at));
        }
        self.read_cond.notify_all();
    }

    fn record_match(self: &Arc<Self>, inner: &mut Inner, peer: usize, index: u64) {
        let tracker = &mut inner.trackers[peer];
        if index > tracker.matched {
            tracker.matched = index;
            tracker.next = tracker.next.max(index + 1);
            tracker.snapshot_sent = None;
            self.advance_commit(inner);
            self.continue_handover(inner);
        }
    }

    pub(crate) fn advance_commit(self: &Arc<Self>, inner: &mut Inner) {
        let is_stored = |index: &u64| inner.majority(|tracker| tracker.matched >= *index);
        let stored = (inner.committed + 1..=inner.last().index.0).take_while(is_stored).last();
        if let Some(index) = stored
            && inner.id_at(index).is_some_and(|id| id.term == inner.term)
        {
            inner.committed = index;
            self.apply_cond.notify_one();
            self.leave_if_removed(inner);
        }
    }
}
