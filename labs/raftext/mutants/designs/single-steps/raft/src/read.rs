//! Read indexes and leases.

use std::sync::Arc;

use labrt::time::{Duration, Instant};
use raftapi::{LogIndex, NotLeader};
use raftext::Refused;

use crate::{
    peer::Peer,
    rpc::ReadRequest,
    state::{ELECTION_TIMEOUT, Inner, NodeState},
};

impl Inner {
    /// Returns how long the lease still lasts.
    pub(crate) fn lease(&self) -> Option<Duration> {
        let length = ELECTION_TIMEOUT.div_f64(self.clock_ratio?);
        if self.state != NodeState::Leader || self.has_invited {
            return None;
        }
        let now = Instant::now();
        let starts = self.trackers.iter().filter_map(|tracker| tracker.asked_at).chain([now]);
        let start =
            starts.filter(|&at| self.majority(|tracker| tracker.asked_at >= Some(at))).max();
        length.checked_sub(now - start?).filter(|left| !left.is_zero())
    }

    fn is_confirmed_since(&self, serial: u64) -> bool {
        self.majority(|tracker| tracker.serial >= serial)
    }
}

impl Peer {
    pub(crate) fn read(self: &Arc<Self>) -> Result<LogIndex, Refused> {
        let leader = self.inner.lock().leader;
        match leader {
            Some(leader) => {
                self.ends[leader].call(&ReadRequest).ok().flatten().ok_or(Refused::Unconfirmed)
            }
            None => self.read_as_leader(),
        }
    }

    pub(crate) fn read_as_leader(self: &Arc<Self>) -> Result<LogIndex, Refused> {
        let mut inner = self.inner.lock();
        let (term, ticket) = (inner.term, inner.serial + 1);
        let deadline = Instant::now() + 2 * ELECTION_TIMEOUT;
        while inner.state == NodeState::Leader && inner.term == term && !self.killed() {
            self.ensure_own_item(&mut inner);
            if inner.lease().is_some() || inner.is_confirmed_since(ticket) {
                if inner.has_committed_own_item() {
                    return Ok(LogIndex(inner.committed));
                }
            } else if inner.read_round < ticket && inner.is_confirmed_since(inner.read_round) {
                inner.read_round = inner.serial + 1;
                self.beat(&mut inner);
            }
            if self.read_cond.wait_until(&mut inner, deadline).timed_out() {
                return Err(Refused::Unconfirmed);
            }
        }
        Err(NotLeader { leader: None }.into())
    }
}
