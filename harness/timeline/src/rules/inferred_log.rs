//! Infers the minimum length of a server's log from the entries that the server has acknowledged and sent. If a server
//! does not implement `view`, its log cannot be observed directly.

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

    /// Updates the inferred log when the server sends or acknowledges a request. Either action proves that the server
    /// has the last entry mentioned in the request. `term` is the request's term.
    pub(super) fn learn(&mut self, message: &Message, term: Term) {
        let Message { at, way, .. } = *message;
        let Some(entry) = message.request.named().last() else { return };
        // A heartbeat names the entry at `prevLogIndex` but does not carry it. That entry does not count as sent.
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

    /// Forgets the entries that the server has only sent as a leader, and never acknowledged as a follower. A crash may
    /// lose these entries, because a leader may send entries before saving them (section 10.2.1 of Ongaro's thesis).
    pub(super) fn forget_unacknowledged(&mut self) {
        self.sent = None;
    }
}
