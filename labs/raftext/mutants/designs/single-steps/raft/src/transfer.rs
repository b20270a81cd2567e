//! Leadership transfer.

use std::sync::Arc;

use labrt::time::Instant;
use raftapi::{NotLeader, ServerId};
use raftext::Refused;

use crate::{
    peer::Peer,
    rpc::Invitation,
    state::{ELECTION_TIMEOUT, Inner, NodeState},
};

#[derive(Clone, Copy)]
pub(crate) struct Handover {
    heir: usize,
    began: Instant,
}

impl Peer {
    pub(crate) fn begin_handover(self: &Arc<Self>, heir: usize) -> Result<(), Refused> {
        let mut inner = self.inner.lock();
        if inner.state != NodeState::Leader {
            return Err(NotLeader { leader: inner.leader.map(ServerId) }.into());
        }
        if !inner.is_voter(heir) {
            return Err(Refused::Invalid("the target is not a voter"));
        }
        if heir != self.me && inner.handover.is_none_or(|handover| handover.heir != heir) {
            inner.handover = Some(Handover { heir, began: Instant::now() });
            self.continue_handover(&mut inner);
        }
        Ok(())
    }

    /// Called with each heartbeat, and whenever a peer has stored more.
    pub(crate) fn continue_handover(self: &Arc<Self>, inner: &mut Inner) {
        let Some(Handover { heir, began }) = inner.handover else { return };
        if began.elapsed() > ELECTION_TIMEOUT {
            inner.handover = None;
            // An invitation may still arrive, so this leader could never trust a lease again.
            if inner.has_invited && inner.clock_ratio.is_some() {
                inner.resign();
            }
        } else if inner.trackers[heir].matched == inner.last().index.0 {
            self.invite(inner, heir);
        }
    }

    pub(crate) fn invite(self: &Arc<Self>, inner: &mut Inner, heir: usize) {
        inner.has_invited = true;
        let invitation = Invitation { leader_term: inner.term };
        self.go(move |rf| {
            let _ = rf.ends[heir].call(&invitation);
        });
    }

    pub(crate) fn invitation_handler(self: &Arc<Self>, invitation: &Invitation) {
        let mut inner = self.inner.lock();
        if invitation.leader_term == inner.term && inner.is_voter(self.me) {
            self.start_election(&mut inner, true);
        }
    }
}
