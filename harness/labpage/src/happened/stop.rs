//! Finds the exact points at which a debugger can show the steps that an analysis has named.

use std::collections::BTreeMap;

use labrecord::finding::{Finding, Source};
use labrecord::model::{EventKind, Fate, Micros, Role, Run};
use labrecord::{Stop, Verdict};

use super::{Group, Subject, content};

/// The maximum time that the tester takes to observe a server's decision. The delay is a few scheduling steps.
const REACTION: Micros = 100;

/// The data needed to choose where a debugger should stop. It is collected from a run's recording.
pub struct Stops {
    at_failure: Option<Stop>,
    /// The server that the failed check points at, if any.
    pub server: Option<Stop>,
    /// The keys by which a server may know the fields, peers, clients and keys that the failure concerns.
    pub keys: Vec<String>,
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
        let mut keys = keys_of_clients(&subject);
        let server = subject.blamed().and_then(|group| {
            let named = &subject.verdict.subject.servers;
            let leader = leader(&subject, group);
            keys.extend(
                leader.iter().flat_map(|_| ["commit_index", "last_applied"]).map(String::from),
            );
            let (server, at) = leader.unwrap_or((*named.last()?, subject.end));
            for &peer in named.iter().filter(|peer| **peer != server) {
                let last = group.run.calls.iter().rfind(|it| (it.from, it.to) == (server, peer));
                if last.is_none_or(|call| call.request.fate != Fate::NoPath) {
                    keys.extend([format!("S{peer}"), peer.to_string()]);
                }
            }
            Some(Stop { node: group.peer(server), at })
        });
        let at_failure = at_failure(&subject, server.as_ref());
        Some(Stops { at_failure, server, keys, verdict: subject.verdict.kind, arrivals })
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

/// Returns where a debugger stops if no analysis names a step: on the client that the failure concerns, or else on
/// `server`, or else on any server that is involved.
fn at_failure(subject: &Subject<'_>, server: Option<&Stop>) -> Option<Stop> {
    let stop = |node| Stop { node, at: subject.end };
    let any = subject.groups.iter().find_map(|group| Some(group.peer(*group.holders.first()?)));
    let client = subject.clients.first().map(ToString::to_string);
    client.map(stop).or(server.cloned()).or(any.map(stop))
}

/// Returns the keys of the failed operations, and the values in their clients' last requests, such as a client's id.
fn keys_of_clients(subject: &Subject<'_>) -> Vec<String> {
    let all = subject.exchanges();
    let last = |client: &&str| all.iter().rfind(|exchange| exchange.caller() == *client);
    let requests = subject.clients.iter().filter_map(last).map(|it| it.content(&it.call.request));
    let values = requests.flat_map(content::values);
    values.chain(subject.operations.iter().map(|op| &*op.key)).map(str::to_owned).collect()
}

/// If an entry was not applied in time, returns the latest leader, and when it last led. A follower usually lags because
/// of what its leader believes about it.
fn leader(subject: &Subject<'_>, group: &Group<'_>) -> Option<(usize, Micros)> {
    subject.verdict.subject.index.filter(|_| subject.verdict.kind == Verdict::Liveness)?;
    let (mut terms, mut latest) = (BTreeMap::new(), None);
    for event in group.run.events.iter().filter(|event| event.at <= subject.end) {
        let EventKind::State(change) = &event.what else { continue };
        let (server, term) = (event.server?, terms.entry(event.server).or_insert(0));
        *term = change.term.unwrap_or(*term);
        if change.role == Some(Role::Leader) {
            latest = latest.max(Some((*term, server, subject.end)));
        } else if let Some((_, leader, until)) = &mut latest
            && (*leader == server && change.role.is_some())
        {
            *until = event.at.saturating_sub(REACTION).min(*until);
        }
    }
    latest.map(|(_, server, until)| (server, until))
}
