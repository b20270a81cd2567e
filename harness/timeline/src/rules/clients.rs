//! Rules for clients, and for servers that answer them.
//!
//! A report already quotes an operation's attempts and log entries. These rules find three bugs that the quoted history
//! cannot show: two clients that share an id, a retry that is executed a second time, and a server that answers without
//! waiting for a majority.

use std::collections::{BTreeMap, BTreeSet};

use labrecord::Verdict;

use super::{Act, Finding, Rule};
use crate::cause::Cause;
use crate::fields::plain;
use crate::messages::majority;
use crate::model::{Call, Event, EventKind, Leg, Mark, Micros, Operation, Run, seconds};
use crate::replay::{Replay, State};

/// Returns all violations, in no particular order.
pub(super) fn findings(run: &Run) -> Vec<Finding> {
    let Some(verdict) = run.verdict.as_ref().filter(|_| !run.operations.is_empty()) else {
        return Vec::new();
    };
    let read = (verdict.kind == Verdict::Safety).then(|| unconfirmed_read(run));
    shared_id(run).into_iter().chain(read.flatten()).chain(executed_twice(run)).collect()
}

/// Builds a finding for a server or a client.
fn finding(run: &Run, at: Micros, server: usize, act: Act, text: String) -> Finding {
    let event = run.events.partition_point(|event| event.at <= at).saturating_sub(1);
    let mut replay = Replay::new(run.servers);
    run.events.iter().take(event + 1).for_each(|event| replay.step(event));
    // A client has no Raft state, so it gets the default role and term.
    let State { role, term, .. } = replay.servers.get(server).cloned().unwrap_or_default().memory;
    let rule = Rule::Clients;
    let cause = Cause::usual(rule, act, role);
    Finding { at, event, server, role, act, rule, text, term, index: None, cause }
}

/// Returns the calls that a client made during an operation.
fn attempts<'a>(run: &'a Run, operation: &'a Operation) -> impl Iterator<Item = &'a Call> {
    let during = operation.from..=operation.to.unwrap_or(Micros::MAX);
    let own = run.calls.iter().filter(|call| run.peers[call.from] == operation.client);
    own.filter(move |call| during.contains(&call.request.sent))
}

/// Returns the call whose reply ended an operation.
fn answering_call<'a>(run: &'a Run, operation: &'a Operation) -> Option<&'a Call> {
    let arrived =
        |call: &&Call| call.reply.as_ref()?.arrived.filter(|at| Some(*at) <= operation.to);
    attempts(run, operation).filter(|call| arrived(call).is_some()).max_by_key(arrived)
}

/// Finds a write that must have been executed twice, judging by the value that `get` returned.
///
/// Such a write appears in the log more than once, with a put between its first and last copies. The put overwrote the
/// first copy, so the get can only have seen the write's value if a later copy was executed too.
fn revived_write<'a>(run: &'a Run, get: &Operation) -> Option<&'a Operation> {
    let answer = get.answer.as_deref()?.trim_matches('"');
    let value = |op: &'a Operation| op.value.as_deref().unwrap_or_default().trim_matches('"');
    let writes = || {
        run.operations.iter().filter(|op| op.key == get.key && !op.reads && !op.entries.is_empty())
    };
    writes().find(|write| {
        let [first, .., last] = write.entries[..] else { return false };
        let mut puts =
            writes().filter(|put| put.replaces && first < put.entries[0] && put.entries[0] < last);
        if write.replaces {
            return answer == value(write) && puts.next().is_some();
        }
        puts.any(|put| answer.strip_prefix(value(put)) == Some(value(write)))
    })
}

/// Reports a server that executed the same write twice, once for each of two log entries. The evidence is the server's
/// answer to a get.
fn executed_twice(run: &Run) -> Option<Finding> {
    let marked = |mark| run.operations.iter().find(|op| op.mark == Some(mark));
    let get = marked(Mark::Culprit)?;
    let write = marked(Mark::Twice).or_else(|| revived_write(run, get))?;
    let answer = answering_call(run, get)?;
    let (server, answered) = (answer.to, answer.reply.as_ref()?.sent);
    let index_of = |event: &Event| match event.what {
        EventKind::Applied { index, term, .. } if write.entries.contains(&(index, term)) => {
            Some(index)
        }
        _ => None,
    };
    let first_index = run.events.iter().filter_map(index_of).min()?;

    let own =
        run.events.iter().filter(|event| event.server == Some(server) && event.at <= answered);
    let mut backwards = own.rev();
    let second = backwards.find(|event| index_of(event) > Some(first_index))?;
    // Find out how the first of the write's two log entries took effect on this server: either the server loaded a
    // snapshot that covers the entry, or it applied the entry.
    let (first, step, cause) = backwards.find_map(|event| match event.what {
        EventKind::Started => {
            Some((event, "restarted from a snapshot with", Cause::DuplicatesInSnapshot))
        }
        EventKind::Installed { .. } => {
            Some((event, "restored a snapshot with", Cause::DuplicatesInSnapshot))
        }
        _ => {
            (index_of(event) == Some(first_index)).then_some((event, "applied", Cause::Duplicates))
        }
    })?;
    let text = format!(
        "S{server} {step} {}'s “{}” (i{first_index}) at {}, then applied it again (i{}) at {}",
        write.client,
        write.call,
        seconds(first.at),
        index_of(second)?,
        seconds(second.at)
    );
    let mut found = finding(run, second.at, server, Act::Execute, text);
    found.cause(cause);

    // If the clerk changed the request between attempts, no server could have recognized the retry, so blame the clerk.
    // A long value is recorded only in part.
    let value: &str = &write.value.as_deref()?.chars().take(20).collect::<String>();
    let requests = attempts(run, write)
        .filter(|call| Some(call.request.sent) != write.to)
        .filter_map(|call| run.contents.get(call.request.content?));
    let versions: BTreeSet<&String> = requests.filter(|text| text.contains(value)).collect();
    if versions.len() > 1 {
        found.text.push_str("; the clerk changed the request between attempts");
        found.cause(Cause::ClientIds);
    }
    Some(found)
}

/// Reports a server that returned a wrong answer to a get, and did not hear from a majority before it answered.
fn unconfirmed_read(run: &Run) -> Option<Finding> {
    let marked = |mark| run.operations.iter().find(|op| op.mark == Some(mark));
    // If the get's result shows that a write took effect twice, the bug is not a stale read, so report nothing.
    let get = marked(Mark::Culprit).filter(|op| op.reads && marked(Mark::Twice).is_none())?;
    let Operation { client, call, from, .. } = get;
    let answer = answering_call(run, get)?;
    let (server, left) = (answer.to, answer.reply.as_ref()?.sent);

    let is_meanwhile = |leg: &Leg| leg.arrived.is_some_and(|at| (*from..=left).contains(&at));
    let mut heard = BTreeSet::from([server]);
    for call in run.calls.iter().filter(|call| call.from.max(call.to) < run.servers) {
        if call.from == server && call.reply.as_ref().is_some_and(is_meanwhile) {
            heard.insert(call.to);
        } else if call.to == server && is_meanwhile(&call.request) {
            heard.insert(call.from);
        }
    }
    // Report nothing if the run uses a Raft extension. The server may then hold a lease, or a membership change may
    // have made the majority smaller.
    if heard.len() >= majority(run) || !run.extensions.is_empty() {
        return None;
    }
    let text = format!(
        "S{server} answers “{call}” of {client} without having heard from a majority since that \
         operation began"
    );
    Some(finding(run, left, server, Act::Answer, text))
}

/// Finds the first client that uses another client's id.
fn shared_id(run: &Run) -> Option<Finding> {
    let mut known: BTreeMap<String, usize> = BTreeMap::new();
    let mut calls =
        run.calls.iter().filter(|call| call.from >= run.servers && call.to < run.servers);
    calls.find_map(|call| {
        let id = identity(run.contents.get(call.request.content?)?)?;
        let first = Some(*known.entry(id.clone()).or_insert(call.from))
            .filter(|owner| *owner != call.from)?;
        let [name, other] = [call.from, first].map(|peer| &run.peers[peer]);
        let text = format!("{name} uses the same client id as {other}: {id}");
        Some(finding(run, call.request.sent, call.from, Act::Request, text))
    })
}

/// Extracts the client id from a request. The id is returned as text, because it may be too large a number for the JSON
/// parser.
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
