//! The calls between servers before a failure, and what can be inferred from them.

use crate::messages::{Exchange, calls};
use crate::model::{Event, EventKind, Micros, Role, Run};
use crate::replay::{Replay, State};

/// A server that has sent nothing as a leader for this long is not considered a leader.
const SILENT: Micros = 1_500_000;

/// Messages are examined from this long before a failure, if it is not known when the test began to wait.
const BEFORE: Micros = 10_000_000;

/// Returns when the test began to wait for the expectation that failed at `until`.
pub(crate) fn waiting_since(run: &Run, until: Micros) -> Micros {
    let failed = run.checks.iter().rev().find(|check| !check.ok && check.from <= until);
    failed.map_or(until.saturating_sub(BEFORE), |check| check.from)
}

/// What was observed until a failure.
pub(super) struct Seen<'a> {
    pub(super) run: &'a Run,
    pub(super) events: &'a [Event],
    /// The calls between servers, in the order in which they were made.
    pub(super) calls: Vec<Exchange>,
    /// When the test began to wait for the expectation that failed.
    pub(super) from: Micros,
    /// When the run failed.
    pub(super) until: Micros,
    pub(super) up: Vec<bool>,
    pub(super) has_service: bool,
}

impl<'a> Seen<'a> {
    pub(super) fn of(run: &'a Run, until: Micros) -> Seen<'a> {
        let events = &run.events[..run.events.partition_point(|event| event.at <= until)];
        let mut calls = calls(run, until);
        calls.sort_by_key(|call| (call.sent, call.call));
        let from = waiting_since(run, until);
        let replay = Replay::after(run.servers, events);
        let up = replay.servers.iter().map(|server| server.up).collect();
        Seen { run, events, calls, from, until, up, has_service: crate::rules::has_service(run) }
    }

    pub(super) fn events_of(&self, server: usize) -> impl DoubleEndedIterator<Item = &'a Event> {
        self.events.iter().filter(move |event| event.server == Some(server))
    }

    /// Returns the server that leads at the end, and its term, judging by the requests that arrived.
    pub(super) fn leader(&self) -> Option<(usize, u64)> {
        let late = self.until.saturating_sub(SILENT);
        let heard = |call: &&Exchange| {
            call.method.leads() && call.arrived.is_some() && call.sent >= late && self.up[call.from]
        };
        let leaders = self.calls.iter().filter(heard);
        leaders.filter_map(|call| Some((call.request.term?, call.from))).max().map(|(t, s)| (s, t))
    }

    /// Returns the terms that other servers told this one: when it learned of each, the term, and the call.
    pub(super) fn learned(&self, server: usize) -> impl Iterator<Item = (Micros, u64, &Exchange)> {
        self.calls.iter().filter_map(move |call| match server {
            _ if call.from == server => Some((call.answered?, call.reply.term?, call)),
            _ if call.to == server => Some((call.arrived?, call.request.term?, call)),
            _ => None,
        })
    }

    /// Returns when this server last started.
    pub(super) fn started(&self, server: usize) -> Micros {
        let start = self.events_of(server).rfind(|event| event.what == EventKind::Started);
        start.map_or(0, |event| event.at)
    }

    /// Returns what `leader` sent to the server `to` as the leader of this term.
    pub(super) fn led(&self, leader: usize, term: u64, to: usize) -> Vec<&Exchange> {
        self.calls
            .iter()
            .filter(|call| (call.from, call.to) == (leader, to) && call.method.leads())
            .filter(|call| call.request.term == Some(term))
            .collect()
    }

    /// Returns the last command that this leader accepted in this term, at least half a second before the
    /// end: its index, and when it was accepted.
    pub(super) fn command(&self, leader: usize, term: u64) -> Option<(u64, Micros)> {
        self.events_of(leader).rev().find_map(|event| match event.what {
            EventKind::Command { index, term: of, .. }
                if of == term && event.at + 500_000 <= self.until =>
            {
                Some((index, event.at))
            }
            _ => None,
        })
    }

    /// Returns `true` if this server has been seen to lead this term, by its view or by `get_state`.
    pub(super) fn has_led(&self, server: usize, term: u64) -> bool {
        let mut state = State::default();
        self.events_of(server).any(|event| {
            if let EventKind::State(change) = &event.what {
                state.apply(change);
            }
            (state.term, state.role) == (term, Role::Leader)
        })
    }

    /// Returns when this server last saved a new snapshot.
    pub(super) fn last_snapshot_save(&self, server: usize) -> Option<Micros> {
        let is_new = |event: &&Event| {
            matches!(event.what, EventKind::Saved { snapshot: 1.., same: false, .. })
        };
        self.events_of(server).rfind(is_new).map(|event| event.at)
    }

    /// Returns when this server last saved a new snapshot, and the last index that it had applied by then.
    pub(super) fn last_snapshot(&self, server: usize) -> Option<(Micros, u64)> {
        let saved = self.last_snapshot_save(server)?;
        let mut own = self.events_of(server).rev().filter(|event| event.at <= saved);
        own.find_map(|event| match event.what {
            EventKind::Applied { index, .. } | EventKind::Installed { index, .. } => {
                Some((saved, index))
            }
            _ => None,
        })
    }

    /// Returns `false` if nothing shows what servers apply, as in a recording of real processes.
    pub(super) fn knows_applied(&self) -> bool {
        !self.has_service
            || self.events.iter().any(|event| matches!(event.what, EventKind::Applied { .. }))
    }

    /// Returns the last index that this server has applied since it last started.
    pub(super) fn applied(&self, server: usize) -> u64 {
        let last = self.events_of(server).rev().find_map(|event| match event.what {
            EventKind::Started => {
                let of_service = || self.last_snapshot(server).map(|(_, applied)| applied);
                Some(self.snapshot_of(server).or_else(of_service).unwrap_or(0))
            }
            // In Lab 4, the student's service takes the snapshots, and they are not recorded.
            EventKind::State(ref change) if self.has_service => change.applied,
            EventKind::Applied { index, .. } | EventKind::Installed { index, .. } => Some(index),
            _ => None,
        });
        last.unwrap_or(0)
    }

    /// Returns the last index of the newest snapshot that this server got from its service, or gave to it.
    pub(super) fn snapshot_of(&self, server: usize) -> Option<u64> {
        let indexes = self.events_of(server).filter_map(|event| match event.what {
            EventKind::Snapshot { index } | EventKind::Installed { index, .. } => Some(index),
            _ => None,
        });
        indexes.max()
    }

    /// Returns when the caller and the servers that had answered it were a majority, and which servers had answered.
    /// `answers` has the time and the server of each answer; a server may occur several times.
    pub(super) fn majority(
        &self,
        answers: impl Iterator<Item = (Micros, usize)>,
    ) -> Option<(Micros, Vec<usize>)> {
        let mut answers: Vec<(Micros, usize)> = answers.collect();
        answers.sort_unstable();
        let mut servers = Vec::new();
        for (at, server) in answers {
            if !servers.contains(&server) {
                servers.push(server);
            }
            if servers.len() == self.run.servers / 2 {
                servers.sort_unstable();
                return Some((at, servers));
            }
        }
        None
    }

    /// Returns the text of a reply, if it is short enough to be shown.
    pub(super) fn reply_text(&self, call: &Exchange) -> Option<&str> {
        let content = self.run.calls.get(call.call)?.reply.as_ref()?.content?;
        self.run.contents.get(content).map(String::as_str).filter(|text| text.len() <= 120)
    }
}
