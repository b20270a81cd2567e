//! The calls between servers before a failure, and what can be inferred from them.

use std::collections::BTreeSet;

use raftapi::{LogIndex, ServerId, Term};

use crate::messages::{Exchange, delivered_index, exchanges, has_service, majority, running_since};
use crate::model::{Event, EventKind, Micros, Run};
use crate::replay::{Replay, State};

/// How long a leader may go without sending a request before it is no longer considered the leader.
const SILENT: Micros = 1_500_000;

/// How far back from a failure to examine messages, if it is not known when the test began to wait.
const BEFORE: Micros = 10_000_000;

/// Returns when the test began to wait for the expectation that failed at `until`.
pub(crate) fn waiting_since(run: &Run, until: Micros) -> Micros {
    let failed = run.checks.iter().rev().find(|check| !check.ok && check.from <= until);
    failed.map_or(until.saturating_sub(BEFORE), |check| check.from)
}

/// Everything that was observed up to a failure.
pub(super) struct Evidence<'a> {
    pub(super) run: &'a Run,
    pub(super) events: &'a [Event],
    /// The calls between servers, in the order in which they were made.
    pub(super) calls: Vec<Exchange>,
    /// When the test began to wait for the expectation that failed.
    pub(super) from: Micros,
    /// When the run failed.
    pub(super) until: Micros,
}

/// A server's claim to be the leader of a term, or a candidate in it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Claim {
    pub(super) term: Term,
    pub(super) server: ServerId,
}

impl Claim {
    /// Returns the sender and the term of the call's request, or `None` if the term is unknown.
    pub(super) fn of(call: &Exchange) -> Option<Claim> {
        Some(Claim { term: call.request.term()?, server: call.from })
    }
}

/// A term that a server received in a request or a reply. `at` is the message's arrival time, and `call` is the RPC
/// that the message belongs to.
#[derive(Clone, Copy)]
pub(super) struct Learned<'a> {
    pub(super) at: Micros,
    pub(super) term: Term,
    pub(super) call: &'a Exchange,
}

/// The moment at which a caller first had replies from a majority (counting itself), and the servers that replied.
pub(super) struct Quorum {
    pub(super) at: Micros,
    pub(super) others: Vec<ServerId>,
}

impl<'a> Evidence<'a> {
    pub(super) fn of(run: &'a Run, until: Micros) -> Evidence<'a> {
        let events = &run.events[..run.events.partition_point(|event| event.at <= until)];
        let mut calls = exchanges(run, until);
        calls.sort_by_key(|call| (call.sent, call.call));
        let from = waiting_since(run, until);
        Evidence { run, events, calls, from, until }
    }

    pub(super) fn servers(&self) -> impl DoubleEndedIterator<Item = ServerId> {
        (0..self.run.servers).map(ServerId)
    }

    /// Returns when a server last started or resumed, or `None` if it is down or paused.
    pub(super) fn running_since(&self, server: ServerId) -> Option<Micros> {
        running_since(self.events, server)
    }

    pub(super) fn events_of(&self, server: ServerId) -> impl DoubleEndedIterator<Item = &'a Event> {
        self.events.iter().filter(move |event| event.server == Some(server.0))
    }

    pub(super) fn calls_from(
        &self,
        server: ServerId,
    ) -> impl DoubleEndedIterator<Item = &Exchange> {
        self.calls.iter().filter(move |call| call.from == server)
    }

    pub(super) fn calls_to(&self, server: ServerId) -> impl DoubleEndedIterator<Item = &Exchange> {
        self.calls.iter().filter(move |call| call.to == server)
    }

    /// Returns the leader at the time of the failure, judging by the requests that arrived.
    pub(super) fn leader(&self) -> Option<Claim> {
        let recent = self.calls.iter().filter(|call| call.sent + SILENT >= self.until);
        let heard = recent.filter(|call| call.method.is_of_leader() && call.arrived.is_some());
        heard.filter(|call| self.running_since(call.from).is_some()).filter_map(Claim::of).max()
    }

    /// Returns the terms that this server received in requests and replies.
    pub(super) fn learned(&self, server: ServerId) -> impl Iterator<Item = Learned<'_>> {
        self.calls.iter().filter_map(move |call| match server {
            _ if call.from == server => {
                Some(Learned { at: call.answered?, term: call.reply.term()?, call })
            }
            _ if call.to == server => {
                Some(Learned { at: call.arrived?, term: call.request.term()?, call })
            }
            _ => None,
        })
    }

    /// Returns `true` if the server's view or `get_state` has shown it as the leader of this term.
    pub(super) fn has_led(&self, Claim { term, server }: Claim) -> bool {
        let mut state = State::default();
        self.events_of(server).any(|event| {
            if let EventKind::State(change) = &event.what {
                state.apply(change);
            }
            state.leads() && state.term() == term
        })
    }

    /// Returns the server's state at the failure, or `None` if it has no view.
    pub(super) fn view(&self, server: ServerId) -> Option<State> {
        let mut replay = Replay::new(self.run.servers);
        self.events_of(server).for_each(|event| replay.step(event));
        self.run.shows(server.0).then(|| replay.servers.swap_remove(server.0).memory)
    }

    /// Returns the highest index that this server has delivered to its service since it last started, if known.
    pub(super) fn applied(&self, server: ServerId) -> Option<LogIndex> {
        let is_recorded = !has_service(self.run)
            || self.events.iter().any(|event| delivered_index(event).is_some());
        let saved = |event: &Event| matches!(event.what, EventKind::Saved { snapshot: 1.., .. });
        let since_start =
            self.events_of(server).rev().take_while(|event| event.what != EventKind::Started);
        // If the server has delivered nothing since it started, its applied index is 0. The exception is a server that
        // has saved a snapshot. Its service reads the snapshot directly after a restart, so the index is unknown.
        let nothing = (is_recorded && !self.events_of(server).any(saved)).then_some(LogIndex(0));
        since_start.filter_map(delivered_index).max().map(LogIndex).or(nothing)
    }

    /// Returns the last index that this server's newest snapshot covers. This considers both the snapshots that the
    /// service created and the snapshots that the server delivered to the service.
    pub(super) fn snapshot_of(&self, server: ServerId) -> Option<LogIndex> {
        let indexes = self.events_of(server).filter_map(|event| match event.what {
            EventKind::Snapshot { index } | EventKind::Installed { index, .. } => Some(index),
            _ => None,
        });
        indexes.max().map(LogIndex)
    }

    /// Finds the moment at which a majority, counting the caller, had answered these calls. All of the calls must come
    /// from the same server. Returns `None` if too few servers answered.
    pub(super) fn quorum<'c>(&self, calls: impl Iterator<Item = &'c Exchange>) -> Option<Quorum> {
        let mut answers: Vec<_> =
            calls.filter_map(|call| Some((call.answered?, call.to))).collect();
        answers.sort_unstable();
        let mut others = BTreeSet::new();
        for (at, server) in answers {
            others.insert(server);
            if others.len() + 1 == majority(self.run) {
                return Some(Quorum { at, others: others.into_iter().collect() });
            }
        }
        None
    }
}
