//! Infers which replies mean success and which mean failure. The inference relies on the servers' behaviour, not on the
//! names of the replies' fields.
//!
//! The *shape* of a reply consists of its flags and enum variants. The outcome of some calls is evident. For example,
//! if a follower applies an entry that only one request carried, it must have accepted that request. Likewise, a
//! request from an old term must have been refused. All replies with the same shape are then taken to have the same
//! outcome. If a shape has evidence for both outcomes, its meaning stays unknown.

use std::collections::{BTreeMap, BTreeSet};

use raftapi::{EntryId, LogIndex, ServerId, Term};
use serde_json::Value;

use crate::fields::{Method, entry_id, parse};
use crate::messages::{Exchange, Way, majority, messages};
use crate::model::{EventKind, Run};

/// Infers whether each call to `method` succeeded (`true`) or was refused (`false`). The result is keyed by
/// [`Exchange::call`], and omits the calls whose outcome cannot be inferred.
pub(crate) fn learn(run: &Run, exchanges: &[Exchange], method: Method) -> BTreeMap<usize, bool> {
    let calls = || exchanges.iter().filter(|call| call.method == method);
    let shapes: BTreeMap<usize, String> = calls()
        .filter_map(|call| Some((call.call, shape(&parse(call.reply_text(run)?)?))))
        .collect();
    let (yes, mut no) = match method {
        Method::Vote => (decisive_votes(run, exchanges), requests_to_rivals(exchanges)),
        _ => (sole_deliveries(run, exchanges), requests_beyond_the_log(run, exchanges)),
    };
    no.extend(calls().filter(|call| call.reply.term > call.request.term));

    let shapes_of = |calls: Vec<&Exchange>| -> BTreeSet<&String> {
        calls.iter().filter_map(|call| shapes.get(&call.call)).collect()
    };
    let (yes, no) = (shapes_of(yes), shapes_of(no));
    // `yes` and `no` hold the reply shapes of known successes and known failures. Give up if one set contains the
    // other. The replies may then be encoding the outcome in a number, and shapes ignore numbers.
    if yes.is_subset(&no) || no.is_subset(&yes) {
        return BTreeMap::new();
    }
    let known = shapes.iter().filter(|(_, shape)| yes.contains(shape) != no.contains(shape));
    known.map(|(call, shape)| (*call, yes.contains(shape))).collect()
}

/// Returns the *shape* of a reply: the list of its flags and enum variants. If the reply has no flags or variants, the
/// shape instead records which fields are `None`.
fn shape(reply: &Value) -> String {
    let tags = tags(reply);
    match reply {
        Value::Object(fields) if tags.is_empty() => {
            fields.values().map(|value| if value.is_null() { '-' } else { '+' }).collect()
        }
        _ => tags.join(" "),
    }
}

fn tags(value: &Value) -> Vec<String> {
    match value {
        Value::Bool(_) | Value::String(_) => vec![value.to_string()],
        Value::Object(fields) => {
            // serde writes a variant with fields as an object with one key.
            let variant = fields.keys().filter(|_| fields.len() == 1).cloned();
            variant.chain(fields.values().flat_map(tags)).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the requests that must have been accepted, because each was the only possible source of an entry that the
/// follower applied.
fn sole_deliveries<'a>(run: &Run, exchanges: &'a [Exchange]) -> Vec<&'a Exchange> {
    let mut deliveries: BTreeMap<(ServerId, EntryId), Vec<&Exchange>> = BTreeMap::new();
    let mut led = BTreeSet::new();
    let mut unreadable = BTreeSet::new();
    for call in exchanges.iter().filter(|call| call.method == Method::Append) {
        led.insert((call.from, call.request.term()));
        if call.request.end().is_none() {
            unreadable.insert(call.to);
        }
        for entry in call.request.new_entries().filter(|_| call.arrived.is_some()) {
            deliveries.entry((call.to, entry)).or_default().push(call);
        }
    }
    let sole = run.events.iter().filter_map(|event| {
        let EventKind::Applied { index, term, .. } = event.what else { return None };
        let server = ServerId(event.server?);
        let calls = deliveries.get(&(server, entry_id((index, term))))?;
        let has_other_source = calls.len() > 1
            || !run.calls[calls[0].call].copies.is_empty()
            || led.contains(&(server, Some(Term(term))))
            || unreadable.contains(&server);
        (!has_other_source).then_some(calls[0])
    });
    sole.collect()
}

/// Returns the requests that must have been rejected because the follower lacked the entry at `prevLogIndex`. The
/// follower lacked that entry if it had neither received nor created it before replying.
fn requests_beyond_the_log<'a>(run: &Run, exchanges: &'a [Exchange]) -> Vec<&'a Exchange> {
    let mut led = BTreeSet::new();
    let mut received = BTreeSet::new();
    // A server may hold entries that `received` does not list, because they came in a snapshot or were not recorded.
    // For each server, this is the highest index that such an entry could have.
    let mut covered: BTreeMap<ServerId, LogIndex> = BTreeMap::new();
    let mut beyond = BTreeSet::new();
    for message in messages(run, exchanges).iter().filter(|message| message.method.is_of_leader()) {
        let server = message.server;
        let request = &message.request;
        let covered = covered.entry(server).or_default();
        match message.way {
            Way::RequestLeaves => led.extend(request.term().map(|term| (server, term))),
            Way::RequestArrives if request.end().is_none() => {
                *covered = request.reach().max(*covered);
            }
            Way::RequestArrives => {
                received.extend(request.new_entries().map(|entry| (server, entry)));
            }
            Way::ReplyLeaves => {
                let Some(prev) = request.prev().filter(|prev| prev.index > *covered) else {
                    continue;
                };
                if !received.contains(&(server, prev)) && !led.contains(&(server, prev.term)) {
                    beyond.insert(message.call);
                }
            }
            Way::ReplyArrives => {}
        }
    }
    exchanges.iter().filter(|call| beyond.contains(&call.call)).collect()
}

/// Returns the vote requests that must have been granted. If a candidate won with just enough replies for a majority,
/// each of those replies granted a vote.
fn decisive_votes<'a>(run: &Run, exchanges: &'a [Exchange]) -> Vec<&'a Exchange> {
    let mut elected = BTreeMap::new();
    for call in exchanges.iter().filter(|call| call.method.is_of_leader()) {
        elected.entry((call.from, call.request.term)).or_insert(call.sent);
    }
    let mut replies: BTreeMap<_, Vec<&Exchange>> = BTreeMap::new();
    for call in exchanges.iter().filter(|call| call.method == Method::Vote) {
        let campaign = (call.from, call.request.term);
        if call.answered.is_some_and(|at| Some(&at) <= elected.get(&campaign)) {
            replies.entry(campaign).or_default().push(call);
        }
    }
    replies.into_values().filter(|calls| calls.len() + 1 == majority(run)).flatten().collect()
}

/// Returns the vote requests whose receiver also campaigned in the same term. Such a receiver voted for itself, so it
/// must have refused the request.
fn requests_to_rivals(exchanges: &[Exchange]) -> Vec<&Exchange> {
    let votes = || exchanges.iter().filter(|call| call.method == Method::Vote);
    let candidates: BTreeSet<_> = votes().map(|call| (call.from, call.request.term)).collect();
    votes().filter(|call| candidates.contains(&(call.to, call.request.term))).collect()
}
