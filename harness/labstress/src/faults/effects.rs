//! Counts injected faults for the coverage statistics. A fault that had no effect tested nothing, so it is not counted.
//!
//! A partition had an effect if it blocked a message. A pause had an effect if the server left a request unanswered.

use std::collections::BTreeMap;
use std::sync::Arc;

use labrpc::{NetEvent, NetEventKind};
use labtester::cluster::Cluster;
use labtester::coverage::{Coverage, Situation};
use labtester::nemesis::server;
use parking_lot::Mutex;
use raftapi::ServerId;

/// Tracks the latest network events, to decide whether a fault had an effect.
pub(crate) struct Effects {
    coverage: Arc<Coverage>,
    last: Mutex<Last>,
}

/// The sequence numbers of the most recent network events.
///
/// - `event`: the last event of any kind.
/// - `lost`: the last message lost on each link.
/// - `asked`: the last request that each server received.
/// - `sent`: the last message that each server sent.
#[derive(Default)]
struct Last {
    event: u64,
    lost: BTreeMap<(ServerId, ServerId), u64>,
    asked: BTreeMap<ServerId, u64>,
    sent: BTreeMap<ServerId, u64>,
}

impl Effects {
    pub(crate) fn new(coverage: Arc<Coverage>) -> Arc<Effects> {
        Arc::new(Effects { coverage, last: Mutex::default() })
    }

    /// Starts observing a cluster's messages. No fault is counted unless this has been called.
    pub(crate) fn watch(self: &Arc<Self>, cluster: &Cluster) {
        let seen = Arc::clone(self);
        cluster.network().observe(move |event| seen.last.lock().see(event));
    }

    /// Returns the sequence number of the latest network event. Call it when a fault begins, and pass the result as
    /// `since` when counting the fault.
    pub(crate) fn last_event(&self) -> u64 {
        self.last.lock().event
    }

    /// Counts a link fault if a message was lost after event `since` on one of the links that the fault cut.
    /// `cuts(from, to)` returns `true` for those links.
    pub(crate) fn count_cut(
        &self,
        met: Situation,
        since: u64,
        cuts: impl Fn(ServerId, ServerId) -> bool,
    ) {
        let last = self.last.lock();
        let had_effect = last.lost.iter().any(|(&(from, to), at)| *at > since && cuts(from, to));
        self.coverage.record(met, u64::from(had_effect));
    }

    /// Counts a pause of `victim` if the pause left a request unanswered. That is the case if, after the network event
    /// numbered `since`, the server received a request but sent nothing.
    pub(crate) fn count_pause(&self, met: Situation, since: u64, victim: ServerId) {
        let last = self.last.lock();
        let later = |events: &BTreeMap<_, u64>| events.get(&victim).is_some_and(|at| *at > since);
        self.coverage.record(met, u64::from(later(&last.asked) && !later(&last.sent)));
    }
}

impl Last {
    fn see(&mut self, event: &NetEvent<'_>) {
        self.event += 1;
        let ends = [event.from, event.to].map(server);
        match (event.kind, ends) {
            (NetEventKind::RequestSent, [Some(caller), _]) => self.sent.insert(caller, self.event),
            (NetEventKind::RequestDelivered, [_, Some(callee)]) => {
                self.asked.insert(callee, self.event)
            }
            (NetEventKind::ReplySent, [_, Some(callee)]) => self.sent.insert(callee, self.event),
            (NetEventKind::RequestLost | NetEventKind::NoPath, [Some(caller), Some(callee)]) => {
                self.lost.insert((caller, callee), self.event)
            }
            (NetEventKind::ReplyLost | NetEventKind::CutOff, [Some(caller), Some(callee)]) => {
                self.lost.insert((callee, caller), self.event)
            }
            _ => None,
        };
    }
}
