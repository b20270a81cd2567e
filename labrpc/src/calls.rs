//! The table of calls that are waiting for a reply. The network uses it to abort calls when a server or link goes down.

use std::sync::Arc;

use labrt::oneshot;

use crate::state::Route;

/// Identifies a pending call. Slots are reused, so the call number is needed to detect a stale key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CallKey {
    slot: usize,
    number: u64,
}

/// A call whose caller is waiting for an answer.
pub(crate) struct Call {
    pub(crate) route: Arc<Route>,
    pub(crate) method: &'static str,
    /// The call's sequence number across the whole network.
    pub(crate) number: u64,
    /// The request's sequence number on its link.
    pub(crate) request: u64,
    pub(crate) phase: Phase,
    pub(crate) answer: oneshot::Sender<Answer>,
}

pub(crate) enum Answer {
    Reply(Vec<u8>),
    NoReply,
    /// The call revealed a programming error, such as a missing handler. The caller panics with this message, and the
    /// panic is reported at the source line that made the call.
    Refused(String),
}

/// How far a call has progressed. A call is aborted if its server goes down or its reply link goes down, but only while
/// the call is in the `Taken` phase.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// The request is in flight, or it was lost and its caller has not been told yet.
    Requested,
    /// The handler is running, or the reply is in flight.
    Taken,
    /// The reply is delayed, and will arrive regardless of what happens to the server or the link.
    Held,
    /// No reply will arrive; the caller is about to be told.
    Aborted,
}

/// The pending calls, stored in reusable slots.
#[derive(Default)]
pub(crate) struct Calls {
    slots: Vec<Option<Call>>,
    free: Vec<usize>,
}

impl Calls {
    pub(crate) fn insert(&mut self, call: Call) -> CallKey {
        let slot = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() - 1
        });
        let key = CallKey { slot, number: call.number };
        self.slots[slot] = Some(call);
        key
    }

    /// Returns the call, if it is still pending.
    pub(crate) fn get_mut(&mut self, key: CallKey) -> Option<&mut Call> {
        self.slots[key.slot].as_mut().filter(|call| call.number == key.number)
    }

    /// Removes and returns the call, if it is still pending.
    pub(crate) fn take(&mut self, key: CallKey) -> Option<Call> {
        self.get_mut(key)?;
        self.free.push(key.slot);
        self.slots[key.slot].take()
    }

    /// Aborts the calls whose route satisfies `concerns`, and returns their keys in slot order. Only calls in the
    /// `Taken` phase are affected, meaning that the handler is running or the reply is in flight.
    pub(crate) fn abort(&mut self, concerns: impl Fn(&Route) -> bool) -> Vec<CallKey> {
        let mut aborted = Vec::new();
        for (slot, call) in self.slots.iter_mut().enumerate() {
            if let Some(call) = call
                && call.phase == Phase::Taken
                && concerns(&call.route)
            {
                call.phase = Phase::Aborted;
                aborted.push(CallKey { slot, number: call.number });
            }
        }
        aborted
    }
}
