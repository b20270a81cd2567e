//! Finds the exact points at which a debugger can show the steps that an analysis has named.

use std::collections::BTreeMap;

use labrecord::finding::{Finding, Source};
use labrecord::model::{EventKind, Micros, Run};
use labrecord::words::is_client;
use labrecord::{Stop, Verdict};

use super::Subject;
use super::exchange::Exchange;

/// The maximum time that the tester takes to observe a server's decision. The delay is a few scheduling steps.
const REACTION: Micros = 100;

/// The data needed to choose where a debugger should stop. It is collected from a run's recording.
pub struct Stops {
    at_failure: Option<Stop>,
    /// The server that the failure is about, or else the one that last heard from the client that it is about.
    pub server: Option<Stop>,
    verdict: Verdict,
    /// The times at which requests and replies reached each node.
    arrivals: BTreeMap<String, Vec<Micros>>,
}

impl Stops {
    /// Reads a run's recording, and collects the facts needed to choose where a debugger should stop. Returns `None` if
    /// the run passed.
    pub fn of(run: &Run) -> Option<Stops> {
        let subject = Subject::of(run, &())?;
        let mut arrivals = BTreeMap::<_, Vec<_>>::new();
        for group in &subject.groups {
            for arrival in &group.arrivals {
                arrivals.entry(group.peer(arrival.receiver)).or_default().push(arrival.at);
            }
        }
        let at_failure = at_failure(&subject);
        let server = match &at_failure {
            Some(Stop { node, .. }) if is_client(node) => last_server_of(&subject, node),
            _ => furthest_behind(&subject).or(at_failure.clone()),
        };
        Some(Stops { at_failure, server, verdict: subject.verdict.kind, arrivals })
    }

    /// Adds a stop at the failure itself, and moves each stop back to the message that may have caused its step. If the
    /// run panicked, the only stop is the panic.
    pub fn place(&self, findings: &mut Vec<Finding>) {
        findings.push(Finding { stop: self.at_failure.clone(), ..Finding::default() });
        for found in findings {
            if self.verdict == Verdict::Panic {
                found.stop.clone_from(&self.at_failure);
            } else if found.source != Source::Exit {
                found.stop = found.stop.take().map(|stop| self.at_cause(stop));
            }
        }
    }

    fn at_cause(&self, Stop { node, at }: Stop) -> Stop {
        let recently = at.saturating_sub(REACTION)..at;
        let arrivals = self.arrivals.get(&node).into_iter().flatten();
        let first = arrivals.filter(|arrival| recently.contains(arrival)).min();
        Stop { node, at: first.map_or(recently.start, |arrival| arrival + 1) }
    }
}

/// Returns a debugger stop at the time of the failure. If the failure concerns a client, the stop is on that client.
/// Otherwise, it is on the last server that the failure names.
fn at_failure(subject: &Subject<'_>) -> Option<Stop> {
    let server = || {
        let group = subject.groups.iter().find(|group| !group.holders.is_empty())?;
        let blamed = group.run.verdict.as_ref().and(subject.verdict.subject.servers.last());
        Some(group.peer(*blamed.or(group.holders.first())?))
    };
    let client = subject.clients.first().map(ToString::to_string);
    Some(Stop { node: client.or_else(server)?, at: subject.end })
}

/// Returns the last server that a request of `client` has reached, at the time of its reply. If there is no reply, the
/// time is that of the failure.
fn last_server_of(subject: &Subject<'_>, client: &str) -> Option<Stop> {
    let exchanges = subject.exchanges();
    let Exchange { group, call } = exchanges.iter().rfind(|Exchange { group, call }| {
        group.run.peers[call.from] == client && call.request.arrived.is_some()
    })?;
    let at = call.reply.as_ref().map_or(subject.end, |reply| reply.sent.min(subject.end));
    Some(Stop { node: group.peer(call.to), at })
}

/// Returns the server that has applied the least, of those that a liveness failure names. Such a failure often names the
/// leader too, for comparison.
fn furthest_behind(subject: &Subject<'_>) -> Option<Stop> {
    let group = subject.blamed().filter(|_| subject.verdict.kind == Verdict::Liveness)?;
    let applied = |server: &&usize| {
        let own = subject.events(group.run).filter(|event| event.server == Some(**server));
        own.rev().find_map(|event| match event.what {
            EventKind::Applied { index, .. } | EventKind::Installed { index, .. } => Some(index),
            _ => None,
        })
    };
    // Of equal servers, this picks the one that is named last.
    let server = subject.verdict.subject.servers.iter().rev().min_by_key(applied)?;
    Some(Stop { node: group.peer(*server), at: subject.end })
}
