//! Supports Raft designs like etcd's, in which RPCs return nothing. In these designs, a server responds to a request by
//! sending a separate RPC back.
//!
//! When a scenario delays or drops replies, the fault is meant to affect these responses. However, the tester cannot
//! tell a response from a request. The fault therefore affects everything that the responding server sends on the link.
//!
//! If a test limits the number of requests, a request and its response count as one.

use std::sync::atomic::{AtomicUsize, Ordering};

use labrpc::{Conditions, DelayRange};
use labworld::group::LinkConditions;
use raftapi::ServerId;

use crate::cluster::Cluster;
use crate::purpose::Purpose;

/// The maximum size, in bytes, of a reply that only acknowledges receipt. A real Raft reply is larger, because it must
/// hold both a term and a result.
const MERE_RECEIPT: usize = 1;

/// The sizes of the longest vote reply and the longest heartbeat reply so far. Each is stored as its size in bytes plus
/// one, so that 0 can mean that there has been no reply yet.
#[derive(Default)]
pub(crate) struct Replies([AtomicUsize; 2]);

impl Replies {
    #[inline]
    pub(crate) fn on_delivered(&self, purpose: Purpose, bytes: usize) {
        let longest = match purpose {
            Purpose::Vote => &self.0[0],
            Purpose::Append => &self.0[1],
            Purpose::Snapshot | Purpose::Other => return,
        };
        if longest.load(Ordering::Relaxed) <= bytes {
            longest.store(bytes + 1, Ordering::Relaxed);
        }
    }
}

impl Cluster {
    /// Returns `true` if the implementation appears to send its responses as separate RPCs, as etcd does.
    ///
    /// The tester infers this if all replies to vote requests, or all replies to heartbeats, have been too short to
    /// carry a result. It returns `false` until such a reply has been delivered.
    pub fn answers_are_calls(&self) -> bool {
        let mut lengths = self.replies().0.iter().map(|longest| longest.load(Ordering::Relaxed));
        lengths.any(|length| (1..=MERE_RECEIPT + 1).contains(&length))
    }

    /// Adjusts a count of requests between servers, so that it can be compared with a test's limit.
    ///
    /// If responses are [sent as separate RPCs](Self::answers_are_calls), each exchange takes two requests, so the
    /// count is halved. Otherwise it is returned unchanged.
    pub fn without_answers(&self, requests: u64) -> u64 {
        if self.answers_are_calls() { requests / 2 } else { requests }
    }

    /// Delays every reply that `from` sends to `to` by 200 to 2199 ms.
    pub fn hold_back_replies(&self, from: ServerId, to: ServerId) -> LinkConditions {
        self.delay_replies(from, to, Conditions::reliable().late_reply_delay)
    }

    /// Delays every reply that `from` sends to `to`. If the implementation sends replies as separate RPCs, all requests
    /// in that direction are delayed too.
    pub fn delay_replies(&self, from: ServerId, to: ServerId, by: DelayRange) -> LinkConditions {
        if self.answers_are_calls() {
            self.hold_back_messages_on(vec![(from, to)], by)
        } else {
            self.group().delay_replies(from, to, by)
        }
    }

    /// Drops every reply that `from` sends to `to`. If the implementation sends replies as separate RPCs, all requests
    /// in that direction are dropped too.
    pub fn lose_replies(&self, from: ServerId, to: ServerId) -> LinkConditions {
        if self.answers_are_calls() {
            self.lose_messages_on(vec![(from, to)])
        } else {
            self.group().lose_replies(from, to)
        }
    }
}
