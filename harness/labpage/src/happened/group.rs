//! Indexes the recording of one group of servers. The index is used to find the message that caused each step, and the
//! servers that are involved in the failure (the *holders*).

use std::collections::BTreeSet;
use std::ops::{Range, RangeInclusive};
use std::ptr;

use labrecord::model::{Call, Event, EventKind, Micros, Run, seconds};

use super::exchange::Exchange;
use super::{Protocol, Step, Subject, Weight};

/// The maximum delay from a message's arrival to a step that it may have caused.
pub(super) const REACTION: Micros = 1_000;

/// The interval within which messages count as arriving together. Such messages may be handled in any order, and the
/// server's state is observed only after it has handled them all.
const TOGETHER: Micros = 100;

/// The maximum number of messages to quote as possible causes of a step. If there are more, none is quoted.
const MOST_CAUSES: usize = 3;

/// How long a request's handler may be delayed. A step is not attributed to a request that arrived longer ago.
const HELD_UP: Micros = 2_000_000;

/// The recording of one group of servers.
pub struct Group<'a> {
    pub(super) name: &'a str,
    /// The group's recording. Its `verdict` is set only if this group broke a rule.
    pub run: &'a Run,
    /// The indices of this group's servers that are involved in the failure. Usually, a server is involved if it was
    /// named by the failed check, or received a request from an involved client.
    pub holders: BTreeSet<usize>,
    pub(super) protocol: &'a dyn Protocol,
    /// The time at which an operation returned the wrong answer. If no answer was wrong, this is the time at which the
    /// test failed. Copied from `Subject::end`.
    pub(super) end: Micros,
    /// Every message arrival in the recording, sorted by time.
    pub(super) arrivals: Vec<Arrival<'a>>,
    /// The methods that were answered at least once. Any other method may be a one-way message, which expects no reply.
    pub(super) answered_methods: BTreeSet<usize>,
}

/// The arrival of a request, a duplicate request or a reply.
#[derive(Clone, Copy)]
pub(super) struct Arrival<'a> {
    pub(super) at: Micros,
    pub(super) receiver: usize,
    pub(super) call: &'a Call,
}

impl<'a> Group<'a> {
    pub(super) fn new(
        name: &'a str,
        run: &'a Run,
        protocol: &'a dyn Protocol,
        subject: &Subject<'_>,
    ) -> Group<'a> {
        let mut arrivals = Vec::new();
        let mut answered_methods = BTreeSet::new();
        for call in &run.calls {
            let requests = call.request.arrived.iter().chain(&call.copies);
            arrivals.extend(requests.map(|&at| Arrival { at, receiver: call.to, call }));
            if let Some(reply) = &call.reply {
                arrivals.extend(reply.arrived.map(|at| Arrival { at, receiver: call.from, call }));
                answered_methods.insert(call.method);
            }
        }
        arrivals.sort_by_key(|arrival| arrival.at);
        let holders = holders(run, subject);
        Group { name, run, holders, protocol, end: subject.end, arrivals, answered_methods }
    }

    /// Returns `true` if `event` happened on one of the `holders`.
    pub fn holds(&self, event: &Event) -> bool {
        event.server.is_some_and(|server| self.holders.contains(&server))
    }

    /// Returns the events that the recorder logged under this topic, each with its text.
    pub(super) fn logged(&self, wanted: &'a str) -> impl Iterator<Item = (&'a Event, &'a str)> {
        self.run.events.iter().filter_map(move |event| match &event.what {
            EventKind::Log { topic, text } if topic == wanted => Some((event, &**text)),
            _ => None,
        })
    }

    /// Lists the source lines at which a server's tasks are waiting, except for idle loops.
    pub fn waits(&self, server: usize) -> String {
        super::activity::waits(self, server)
    }

    /// Names a server's last restart and the last snapshot that its service got, within a period.
    pub fn reloads(&self, server: usize, period: &RangeInclusive<Micros>) -> Vec<Step> {
        let own = self.run.events.iter().filter(|event| event.server == Some(server));
        let born = own.clone().find(|event| event.what == EventKind::Started).map(|first| first.at);
        let (peer, mut steps) = (self.peer(server), Vec::new());
        for event in own.rev().filter(|event| period.contains(&event.at) && event.at <= self.end) {
            let text = match event.what {
                EventKind::Started if Some(event.at) > born => format!("{peer} restarts"),
                EventKind::Installed { index, .. } if steps.is_empty() => {
                    format!("Raft delivers a snapshot up to i{index} to {peer}'s service")
                }
                _ => continue,
            };
            steps.push(Step::new(event.at, Weight::Decisive, text));
            if event.what == EventKind::Started {
                break;
            }
        }
        steps
    }

    /// Creates a step taken by `peer`, which is a server or a client.
    pub fn step(&self, peer: usize, at: Micros, weight: Weight, text: String) -> Step {
        Step { group: self.name.to_owned(), peer: Some(peer), ..Step::new(at, weight, text) }
    }

    /// Returns the full name of a server or client, such as `G2.S1`.
    pub fn peer(&self, peer: usize) -> String {
        let is_in_group = peer < self.run.servers && !self.name.is_empty();
        let prefix = if is_in_group { &format!("{}.", self.name) } else { "" };
        format!("{prefix}{}", self.run.peers[peer])
    }

    /// Quotes a call whose request or reply arrived at time `at`.
    pub fn message(&self, call: &Call, at: Micros, weight: Weight) -> Step {
        Exchange { group: self, call }.quote_arrival(at, weight)
    }

    /// Quotes the messages that `server` was handling when it took a step at time `at`.
    pub fn causes(&self, server: usize, at: Micros, weight: Weight) -> Vec<Step> {
        let handled = self.handled(server, at);
        if handled.len() > MOST_CAUSES {
            return Vec::new();
        }
        let quote = |cause: &Arrival<'_>| {
            let step = self.message(cause.call, cause.at, weight);
            // The report normally lists a call at the time it was sent. On a slow network, other steps happen while the
            // message is in flight. Unless the delay was short, add the message's arrival time too.
            if step.at + 2 * REACTION > cause.at {
                return step;
            }
            let part = if cause.call.to == server { "request" } else { "reply" };
            step.with(&format!("{} gets the {part} at {}", self.peer(server), seconds(cause.at)))
        };
        handled.iter().rev().map(quote).collect()
    }

    /// Returns the messages that reached a server or client between these times, latest first.
    pub(super) fn arrivals_at(
        &self,
        receiver: usize,
        from: Micros,
        to: Micros,
    ) -> impl Iterator<Item = Arrival<'a>> {
        let before = &self.arrivals[..self.arrivals.partition_point(|arrival| arrival.at <= to)];
        let within = before.iter().rev().take_while(move |arrival| arrival.at >= from);
        within.copied().filter(move |arrival| arrival.receiver == receiver)
    }

    /// Returns the messages that `server` may have been handling at time `at`: the last one to arrive, any that arrived
    /// together with it, and any earlier request whose delayed handler replies at `at`.
    fn handled(&self, server: usize, at: Micros) -> Vec<Arrival<'a>> {
        let last = self.arrivals_at(server, at.saturating_sub(REACTION), at).next();
        let is_handled = |arrival: &Arrival<'_>| {
            let is_recent = last.is_some_and(|last| arrival.at + TOGETHER > last.at);
            let own_reply = arrival.call.reply.as_ref().filter(|_| arrival.call.to == server);
            is_recent || own_reply.is_some_and(|reply| reply.sent.abs_diff(at) <= 2)
        };
        self.arrivals_at(server, at.saturating_sub(HELD_UP), at).filter(is_handled).collect()
    }

    /// Describes the effect of a message of `call` that arrived at `server` at time `at`.
    pub(super) fn effect(&self, server: usize, call: &Call, at: Micros) -> Option<String> {
        // After a fault, such as a clock jump, a change may be due to that fault instead.
        let later = &self.run.events[self.run.events.partition_point(|event| event.at <= at)..];
        let mut soon = later.iter().take_while(|event| event.at < at + REACTION);
        let fault = soon.find(|event| matches!(event.what, EventKind::Fault(_)));
        self.change(server, call, at..fault.map_or(at + REACTION, |fault| fault.at))
    }

    /// Describes how `server` changed during `period`, while it handled `call`. The description gives a change in the
    /// server's state if one was observed. Otherwise it gives a change in the size of the saved state.
    ///
    /// Returns `None` if the server may also have been handling another call. The recording then does not show which
    /// call caused the change.
    pub(super) fn change(
        &self,
        server: usize,
        call: &Call,
        period: Range<Micros>,
    ) -> Option<String> {
        let events = &self.run.events;
        let (before, after) =
            events.split_at(events.partition_point(|event| event.at < period.start));
        let is_alone = |event: &&Event| {
            let handled = self.handled(server, event.at);
            !handled.is_empty() && handled.iter().all(|arrival| ptr::eq(arrival.call, call))
        };
        let soon = after.iter().take_while(|event| event.at < period.end);
        let own = soon.filter(|event| event.server == Some(server)).take_while(is_alone);

        let mut states = own.clone().filter(|event| matches!(event.what, EventKind::State(_)));
        // Report a state change only if the server implements `view`. Without `view`, its state is merely inferred.
        if self.run.shows(server)
            && let Some(change) = states.find_map(|event| event.what.describe(server))
        {
            return Some(change);
        }
        let saved = |event: &Event| match event.what {
            EventKind::Saved { bytes, .. } if event.server == Some(server) => Some(bytes),
            _ => None,
        };
        let new = own.filter_map(saved).last()?;
        let old = before.iter().rev().find_map(saved)?;
        (new != old).then(|| format!("its saved state goes from {old} to {new} bytes"))
    }
}

/// Returns the servers in a group that are involved in the failure: those that the failed check named, and those that
/// received requests from the clients involved.
fn holders(run: &Run, subject: &Subject<'_>) -> BTreeSet<usize> {
    let mut holders = BTreeSet::new();
    for client in &subject.clients {
        for period in subject.periods_of(client) {
            let reached = run.calls.iter().rev().filter(|call| {
                run.peers[call.from] == *client
                    && period.contains(&call.request.sent)
                    && call.request.arrived >= Some(subject.since)
            });
            // Normally take only the last server that the client reached, because that server answered. After a
            // liveness or budget failure, there may be no answer. Any server that the client reached may then be at
            // fault.
            let count = if subject.is_gradual() { usize::MAX } else { 1 };
            holders.extend(reached.take(count).map(|call| call.to));
        }
    }
    // If the run has several groups of servers, `verdict` is set only for a group that broke a rule.
    if let Some(verdict) = &run.verdict {
        holders.extend(&verdict.subject.servers);
        if holders.is_empty() {
            holders.extend(0..run.servers);
        }
    }
    holders.retain(|server| *server < run.servers);
    holders
}
