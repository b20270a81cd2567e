//! Rules for clients, and for servers that answer them.
//!
//! What a service does with a command is not recorded. But the answers to clients are, and the entries that each
//! server applied. A history that is not linearizable shows which operation was executed twice, or not at all; the
//! run is then searched for the step that caused this.

mod contradiction;
mod slow;

use std::collections::{BTreeMap, BTreeSet};

use labrecord::Verdict;

use crate::fields::plain;
use crate::hints;
use crate::model::{Call, EventKind, Micros, Operation, Run};
use crate::replay::{Replay, State};

use super::{Act, Finding, Rule};

/// Returns all violations, in no particular order.
pub(super) fn findings(run: &Run) -> Vec<Finding> {
    let Some(verdict) = run.verdict.as_ref().filter(|_| !run.operations.is_empty()) else {
        return Vec::new();
    };
    let mut clients = Clients::new(run);
    clients.check_client_ids();
    match (verdict.kind, verdict.subject.servers.first()) {
        (Verdict::Budget, Some(&server)) => clients.report_last_save(server, verdict.at),
        (Verdict::Safety, _) => clients.explain_contradiction(),
        // Waiting makes nobody panic.
        (Verdict::Panic, _) => {}
        _ => {
            clients.check_answers();
            clients.check_clerks();
        }
    }
    clients.found
}

/// The last reply to an operation: the server that sent it, when the request arrived there, when the
/// reply left, and the call.
#[derive(Clone, Copy)]
struct Answer<'a> {
    server: usize,
    came: Micros,
    left: Micros,
    call: &'a Call,
}

struct Clients<'a> {
    run: &'a Run,
    /// The calls of each client, in the order of their requests.
    calls: BTreeMap<usize, Vec<&'a Call>>,
    /// The contents of replies after which clients asked again.
    refusals: BTreeSet<&'a str>,
    found: Vec<Finding>,
}

impl<'a> Clients<'a> {
    fn new(run: &'a Run) -> Clients<'a> {
        let mut calls: BTreeMap<usize, Vec<&Call>> = BTreeMap::new();
        for call in run.calls.iter().filter(|c| c.from >= run.servers && c.to < run.servers) {
            calls.entry(call.from).or_default().push(call);
        }
        let mut clients = Clients { run, calls, refusals: BTreeSet::new(), found: Vec::new() };
        let repeated = run.operations.iter().flat_map(|operation| {
            let mut calls = clients.calls_of(operation);
            let last = calls.pop().map(|call| call.request.sent);
            calls.retain(|call| call.reply.as_ref().is_some_and(|reply| reply.arrived <= last));
            calls
        });
        clients.refusals = repeated.filter_map(|call| clients.reply(call)).collect();
        clients
    }

    fn text(&self, content: Option<usize>) -> Option<&'a str> {
        self.run.contents.get(content?).map(String::as_str)
    }

    fn reply(&self, call: &Call) -> Option<&'a str> {
        self.text(call.reply.as_ref().filter(|reply| reply.arrived.is_some())?.content)
    }

    fn peer(&self, operation: &Operation) -> Option<usize> {
        self.run.peers.iter().position(|peer| *peer == operation.client)
    }

    /// Returns the calls of an operation.
    fn calls_of(&self, operation: &Operation) -> Vec<&'a Call> {
        let calls = self.peer(operation).and_then(|peer| self.calls.get(&peer));
        let time = operation.from..operation.to.unwrap_or(self.run.end);
        let calls = calls.into_iter().flatten().copied();
        calls.filter(|call| time.contains(&call.request.sent)).collect()
    }

    /// Returns the operation for which a client made this call.
    fn operation(&self, call: &Call) -> Option<&'a Operation> {
        let client = self.run.peers.get(call.from)?;
        let begun = self.run.operations.partition_point(|op| op.from <= call.request.sent);
        self.run.operations[..begun].iter().rfind(|op| op.client == *client)
    }

    fn answer(&self, operation: &Operation) -> Option<Answer<'a>> {
        let end = operation.to?;
        let arrived = |call: &&Call| call.reply.as_ref()?.arrived.filter(|at| *at <= end);
        let calls = self.calls_of(operation).into_iter();
        let call = calls.filter(|call| arrived(call).is_some()).max_by_key(arrived)?;
        let (came, left) = (call.request.arrived?, call.reply.as_ref()?.sent);
        Some(Answer { server: call.to, came, left, call })
    }

    /// Adds a violation by a server, or by a client.
    fn report(&mut self, at: Micros, server: usize, act: Act, text: String) -> &mut Finding {
        let event = self.run.events.partition_point(|event| event.at <= at).saturating_sub(1);
        let before = Replay::after(self.run.servers, self.run.events.iter().take(event + 1));
        // A client has no state.
        let State { role, term, .. } =
            before.servers.get(server).cloned().unwrap_or_default().memory;
        let rule = Rule::Clients;
        let hint = hints::usual(rule, act, role);
        let finding = Finding { at, event, server, role, act, rule, text, term, index: None, hint };
        self.found.push_mut(finding)
    }

    /// Reports the last save of the server whose log or snapshots exceed a limit.
    fn report_last_save(&mut self, server: usize, until: Micros) {
        let saves = self.run.events.iter().filter(|event| event.at <= until);
        let last = saves.rev().find_map(|event| match event.what {
            EventKind::Saved { bytes, snapshot, .. } if event.server == Some(server) => {
                Some((event.at, bytes, snapshot))
            }
            _ => None,
        });
        let Some((at, bytes, snapshot)) = last else { return };
        let snapshot = match snapshot {
            0 => "no snapshot".to_owned(),
            size => format!("a snapshot of {size} bytes"),
        };
        let text = format!("S{server} saves {bytes} bytes of Raft state, and {snapshot}");
        // It only shows where the limit was exceeded.
        self.report(at, server, Act::Snapshot, text).hint("").rule = Rule::Compaction;
    }

    /// Reports clients that have the same id.
    fn check_client_ids(&mut self) {
        let mut known: BTreeMap<String, usize> = BTreeMap::new();
        let doubles = self.calls.iter().filter_map(|(client, calls)| {
            calls.iter().find_map(|call| {
                let id = self.text(call.request.content).and_then(identity)?;
                let first = *known.entry(id.clone()).or_insert(*client);
                (first != *client).then_some((call.request.sent, *client, first, id))
            })
        });
        if let Some((at, client, other, id)) = doubles.min() {
            let [name, other] = [client, other].map(|peer| &self.run.peers[peer]);
            let text = format!("{name} uses the same client id as {other}: {id}");
            self.report(at, client, Act::Request, text);
        }
    }

    /// Reports a retry that differs from the first attempt, for an operation that was executed twice.
    fn check_retry(&mut self, operation: &Operation) -> Option<()> {
        let calls = self.calls_of(operation);
        let first = self.text(calls.first()?.request.content)?;
        let (retry, other) = calls.into_iter().find_map(|call| {
            Some((call, self.text(call.request.content).filter(|text| *text != first)?))
        })?;
        let Operation { client, call, .. } = operation;
        let text = format!("{client} sends “{call}” as {first}, and retries it as {other}");
        self.report(retry.request.sent, retry.from, Act::Request, text);
        Some(())
    }
}

/// Returns the client's id in a request, as it is written there: it may be too large for a JSON parser.
fn identity(text: &str) -> Option<String> {
    const NAMES: [&str; 7] = ["client", "clientid", "cid", "ckid", "clerk", "clerkid", "session"];
    let mut parts = text.split('"').peekable();
    while let Some(name) = parts.next() {
        let value = parts.peek()?.strip_prefix(':').map(|value| value.trim_end_matches([',', '}']));
        if let Some(id) =
            value.filter(|id| id.parse::<i128>().is_ok() || id.parse::<u128>().is_ok())
            && NAMES.contains(&plain(name).as_str())
        {
            return Some(id.to_owned());
        }
    }
    None
}
