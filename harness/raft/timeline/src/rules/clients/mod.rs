//! Rules for clients, and for servers that answer them.
//!
//! What a service does with a command is not recorded. But the answers to clients are, and the entries that each
//! server applied. A history that is not linearizable shows which operation was executed twice, or not at all; the
//! run is then searched for the step that caused this.

mod contradiction;

use std::collections::BTreeMap;

use labrecord::Verdict;

use crate::cause::Cause;
use crate::fields::plain;
use crate::model::{Call, Event, EventKind, Micros, Operation, Run};
use crate::replay::{Replay, State};

use super::{Act, Finding, Rule};

/// This many calls in a row to the same silent server are reported.
const STICKY: usize = 6;

/// Returns all violations, in no particular order.
pub(super) fn findings(run: &Run) -> Vec<Finding> {
    let Some(verdict) = run.verdict.as_ref().filter(|_| !run.operations.is_empty()) else {
        return Vec::new();
    };
    let mut clients = Clients::new(run);
    clients.check_client_ids();
    match verdict.kind {
        Verdict::Safety => clients.explain_contradiction(),
        Verdict::Liveness => {
            for open in run.operations.iter().filter(|op| op.to.is_none()) {
                clients.check_next_server(open);
            }
        }
        _ => {}
    }
    clients.found
}

/// The last reply to an operation: the server that sent it, and when.
#[derive(Clone, Copy)]
struct Answer {
    server: usize,
    left: Micros,
}

struct Clients<'a> {
    run: &'a Run,
    /// The calls of each client, in the order of their requests.
    calls: BTreeMap<usize, Vec<&'a Call>>,
    found: Vec<Finding>,
}

impl<'a> Clients<'a> {
    fn new(run: &'a Run) -> Clients<'a> {
        let mut calls: BTreeMap<usize, Vec<&Call>> = BTreeMap::new();
        for call in run.calls.iter().filter(|c| c.from >= run.servers && c.to < run.servers) {
            calls.entry(call.from).or_default().push(call);
        }
        Clients { run, calls, found: Vec::new() }
    }

    fn text(&self, content: Option<usize>) -> Option<&'a str> {
        self.run.contents.get(content?).map(String::as_str)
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

    fn answer(&self, operation: &Operation) -> Option<Answer> {
        let end = operation.to?;
        let arrived = |call: &&Call| call.reply.as_ref()?.arrived.filter(|at| *at <= end);
        let calls = self.calls_of(operation).into_iter();
        let call = calls.filter(|call| arrived(call).is_some()).max_by_key(arrived)?;
        Some(Answer { server: call.to, left: call.reply.as_ref()?.sent })
    }

    /// Adds a violation by a server, or by a client.
    fn report(&mut self, at: Micros, server: usize, act: Act, text: String) -> &mut Finding {
        let event = self.run.events.partition_point(|event| event.at <= at).saturating_sub(1);
        let before = Replay::after(self.run.servers, self.run.events.iter().take(event + 1));
        // A client has no state.
        let State { role, term, .. } =
            before.servers.get(server).cloned().unwrap_or_default().memory;
        let rule = Rule::Clients;
        let hint = Cause::usual(rule, act, role).map_or("", Cause::hint);
        let finding = Finding { at, event, server, role, act, rule, text, term, index: None, hint };
        self.found.push_mut(finding)
    }

    /// Reports a clerk that keeps asking a server that does not answer.
    fn check_next_server(&mut self, operation: &Operation) {
        let calls = self.calls_of(operation);
        let Some(last @ [first, ..]) = calls.last_chunk::<STICKY>() else { return };
        if self.run.servers > 1
            && last.iter().all(|call| call.to == first.to && call.reply.is_none())
        {
            let text = format!(
                "{} sends its last {STICKY} calls to S{}, which answers none",
                operation.client, first.to
            );
            self.report(first.request.sent, first.from, Act::Request, text)
                .cause(Cause::NextServer);
        }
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
    const NAMES: [&str; 6] = ["client", "clientid", "cid", "ckid", "clerk", "clerkid"];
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

/// Returns the index at which an event applies this operation, if it does.
fn index_of(operation: &Operation, event: &Event) -> Option<u64> {
    let EventKind::Applied { index, term, .. } = event.what else { return None };
    (event.at >= operation.from && operation.entries.contains(&(index, term))).then_some(index)
}
