//! Infers how far a server's log must reach, from the entries that it has acknowledged and sent. This is needed for
//! servers that do not implement `view`, whose logs cannot be observed.

use std::fmt;

use raftapi::{EntryId, Term};

use crate::messages::{Message, Way};
use crate::model::{Micros, seconds};

#[derive(Default)]
pub(super) struct InferredLog {
    acknowledged: Option<Held>,
    sent: Option<Held>,
}

/// An entry that a server is known to have had, with details of the message that proves it.
#[derive(Clone, Copy)]
pub(super) struct Held {
    pub(super) entry: EntryId,
    /// The term of the request that contained the entry. Only the leader of a later term may replace the entry.
    pub(super) term: Term,
    pub(super) at: Micros,
    way: Way,
}

impl fmt::Display for Held {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let did = if self.way == Way::ReplyLeaves { "acknowledged" } else { "sent" };
        write!(f, "it {did} {} at {}", self.entry, seconds(self.at))
    }
}

impl InferredLog {
    /// Returns the highest entry that the server sent or acknowledged before `time` and that must still be in its log.
    pub(super) fn last_before(&self, time: Micros) -> Option<Held> {
        let known = self.sent.into_iter().chain(self.acknowledged);
        known.filter(|held| held.at < time).max_by_key(|held| held.entry)
    }

    /// Updates the inferred log when the server sends or acknowledges a request. The server must then have the last
    /// entry that the request mentions. `term` is the request's term.
    pub(super) fn learn(&mut self, message: &Message, term: Term) {
        let Message { at, way, .. } = *message;
        let Some(entry) = message.request.named().last() else { return };
        // A heartbeat refers to its previous entry but does not carry it, so that entry does not count as sent.
        if way == Way::RequestLeaves && message.request.new_entries().next().is_none() {
            return;
        }
        let known = if way == Way::ReplyLeaves { &mut self.acknowledged } else { &mut self.sent };
        if known.is_none_or(|held| held.entry < entry) {
            *known = Some(Held { entry, term, at, way });
        }
    }

    /// Forgets the entries that the leader of `term` may replace. Called when a request from that leader arrives,
    /// whether or not the server answers it.
    pub(super) fn forget_before(&mut self, term: Term) {
        self.acknowledged.take_if(|held| held.term < term);
        self.sent.take_if(|held| held.term < term);
    }

    /// Forgets the entries that the server has sent but not acknowledged. They may be lost in a crash, because a leader
    /// may send entries before it saves them (section 10.2.1 of Ongaro's thesis).
    pub(super) fn forget_unacknowledged(&mut self) {
        self.sent = None;
    }
}
