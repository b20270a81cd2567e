//! Finds the step at which an operation got stuck.

use labpage::happened::{Attempt, Meaning};
use labrecord::finding::Finding;
use labrecord::model::{EventKind, Micros, Role};

use super::suspect;
use super::trail::Trail;
use crate::messages::{delivered_index, exchanges};

/// A commit takes at most this long, and any timeout is longer.
const ROUND_TRIP: Micros = 80_000;

const SILENT_CLERK: &str =
    "the clerk: what it waits for before it sends the request again, or returns";
const LOST_CLERK: &str = "which server the clerk tries next: whatever the error, timeout or redirect, it must \
    eventually try every server";
const DEAF_CLERK: &str =
    "how the clerk treats this reply: it got an answer, but sent the request again";
const NOT_STARTED: &str = "what the handler does instead of calling start. Only an executed request may skip it: a \
    retry needs a new entry, since the earlier one may be lost, or from an earlier term and so never committed";
const RETRIED: &str = "how the handler answers a retry of an operation that its service has already received: it must \
    return the result, and not wait for it or repeat an earlier error";
const IGNORED: &str = "how the handler treats a retry: it must return the result if the operation has been executed, \
    and otherwise call start again";
const NOT_REFUSED: &str =
    "what the handler waits for on a server that does not lead: it must send the client away";
const NOT_RELEASED: &str = "what ends a handler's wait once its server has lost leadership: its index may get another \
    entry, be covered by a snapshot, or stay empty";
const NOT_RECEIVED: &str = "the apply loop: it has stopped taking committed entries from the apply channel. If it is \
    waiting on that channel, check Raft's applier";
const NOT_WOKEN: &str = "how the result gets from the apply loop to the handler, and what the handler makes of it. The \
    loop must skip no entry, and each must wake its request, even a duplicate, or before the handler waits";

pub(super) fn judge(trail: &mut Trail<'_>) -> Option<Finding> {
    let finding = find_step(trail)?;
    // Lab 6's reads bypass the log, so the usual steps do not apply to them.
    trail.group.run.extensions.is_empty().then_some(Finding { is_omission: true, ..finding })
}

fn find_step(trail: &mut Trail<'_>) -> Option<Finding> {
    let (client, attempts) = (trail.operation.client.clone(), trail.attempts.clone());
    let end = trail.operation.to.unwrap_or(trail.subject.end);
    let (Some(first), Some(last)) = (attempts.first(), attempts.last()) else {
        trail.say(end, format!("no request has been sent for {}", trail.name));
        return Some(suspect(client, trail.operation.from, SILENT_CLERK));
    };
    // Faults may explain the beginning of the wait, so look for whatever took up a third of it, or was still going on.
    let long = (end - first.sent) / 3;

    let next_calls = attempts.iter().skip(1).map(|next| next.sent).chain([end]);
    let mut slow = attempts.iter().zip(next_calls).filter(|(own, next)| {
        let until = own.answer.as_ref().map_or(*next, |answer| answer.at.min(*next));
        own.arrived.is_some_and(|arrived| arrived + long < until) && until + long > end
    });
    if let Some((held, _)) = slow.next() {
        trail.say_sent(0);
        return on_server(trail, std::slice::from_ref(held), end - long);
    }
    if let Some(heard) =
        last.answer.as_ref().and_then(|answer| answer.arrived).filter(|at| at + long < end)
    {
        trail.say_sent(0);
        trail.say_answer(last);
        trail.say(end, format!("{client} got that reply, and has not sent the request again"));
        return Some(suspect(client, heard, SILENT_CLERK));
    }

    let leader = trail.leader_at(end).filter(|won| won.at + long < end)?;
    (trail.last.servers[leader.server].memory.role == Role::Leader).then_some(())?;
    let mut own = attempts.clone();
    own.retain(|attempt| attempt.server == leader.server && attempt.sent >= leader.at);
    if own.last().is_none_or(|attempt| attempt.sent + long < end) {
        trail.say_leads(leader);
        trail.say_sent(own.last().map_or(leader.at, |attempt| attempt.sent + 1));
        attempts
            .iter()
            .rfind(|attempt| attempt.answer.is_some() && attempt.sent >= leader.at)
            .inspect(|last| trail.say_answer(last));
        trail.say(
            end,
            format!(
                "none of these requests went to the leader {}",
                trail.group.peer(leader.server)
            ),
        );
        return Some(suspect(client, last.sent, LOST_CLERK));
    }
    trail.say_sent(0);
    own.retain(|attempt| attempt.arrived.is_some());
    // If only the first attempts got an entry, what matters is that the later ones did not.
    let recent = own.partition_point(|attempt| attempt.sent + long < end);
    let is_ignored = trail.appends_nothing(&own[recent..]) && !trail.appends_nothing(&own);
    on_server(trail, &own[if is_ignored { recent } else { 0 }..], end - long)
}

/// Follows the attempts that one server received. Whatever was due by the time `overdue` should have happened.
fn on_server(trail: &mut Trail<'_>, attempts: &[Attempt], overdue: Micros) -> Option<Finding> {
    let last = attempts.iter().rfind(|attempt| attempt.answer.is_some()).or(attempts.last())?;
    let (server, arrived, end) = (last.server, last.arrived?, trail.subject.end);
    let peer = trail.group.peer(server);
    let appended = trail.say_received(attempts);
    let delivered = trail.say_delivered(server, end);
    let successor = trail.say_replaced(last);
    // If Raft did its part, a service that has completed nothing since it was loaded may have been loaded wrongly.
    let since = if delivered.is_some() { last_served(trail, server).min(arrived) } else { arrived };
    trail.say_reloads(server, &(since..=end));
    trail.say_answer(last);
    let is_leader = trail.reign(server, arrived).is_some();
    let has_progressed = trail.deliveries(server).any(|entry| Some(entry.at) > attempts[0].arrived);

    let is_final = last.answer.as_ref().is_some_and(|answer| {
        matches!(answer.meaning, Meaning::Success | Meaning::Rejection) && answer.arrived.is_some()
    });
    let is_prompt = last.answer.as_ref().is_some_and(|answer| answer.at < arrived + ROUND_TRIP);
    let (at, rule) = if is_final && attempts.len() > 2 {
        return Some(suspect(
            trail.operation.client.clone(),
            last.answer.as_ref()?.arrived?,
            DEAF_CLERK,
        ));
    } else if is_prompt && !trail.subject.run.groups.is_empty() {
        // The group may be right to refuse a shard.
        return None;
    } else if let Some(since) = say_backlog(trail, server, overdue) {
        (since, NOT_RECEIVED)
    } else if let Some(own) = delivered.filter(|own| own.at < overdue || attempts.len() > 1) {
        if Some(own.at) < attempts[0].arrived { (arrived, RETRIED) } else { (own.at, NOT_WOKEN) }
    } else if successor.is_some() {
        (arrived, NOT_RELEASED)
    } else if !is_leader {
        (arrived, NOT_REFUSED)
    } else if trail.appends_nothing(attempts) {
        (arrived, if trail.is_whole { NOT_STARTED } else { IGNORED })
    } else if !has_progressed {
        trail.say(end, format!("{peer}'s Raft has delivered no entry since then"));
        return None;
    } else {
        (appended?, NOT_WOKEN)
    };
    let waits = trail.group.waits(server);
    if !waits.is_empty() {
        trail.say(end, format!("on {peer}, a task waits {waits}"));
    }
    Some(suspect(peer, at, rule))
}

/// Returns when a server last completed one of the run's recent operations, or else when the first of those began.
fn last_served(trail: &Trail<'_>, server: usize) -> Micros {
    let operations = &trail.subject.run.operations;
    let recent = &operations[operations.len().saturating_sub(20)..];
    let served = recent.iter().rev().find_map(|operation| {
        let (end, (group, attempts)) = (operation.to?, trail.subject.attempts(operation)?);
        (std::ptr::eq(group, trail.group) && attempts.last()?.server == server).then_some(end)
    });
    served.or(recent.first().map(|first| first.from)).unwrap_or(0)
}

/// Says so if a service has not received entries that its own Raft had committed by the time `overdue`. Returns when it
/// received its last message.
fn say_backlog(trail: &mut Trail<'_>, server: usize, overdue: Micros) -> Option<Micros> {
    let last = trail
        .events(server)
        .rfind(|event| event.what == EventKind::Started || delivered_index(event).is_some())?;
    let (at, received) = (last.at, delivered_index(last));
    let sent = exchanges(trail.group.run, overdue)
        .into_iter()
        .filter(|call| call.from.0 == server && call.sent > at);
    let commits: Vec<u64> = sent.filter_map(|call| call.request.commit).collect();
    // A restarted service has whatever its snapshot covers, which is at most the first commit index.
    let (has, committed) = (received.or(commits.first().copied())?, *commits.last()?);
    let is_recorded = !trail.subject.is_partial()
        || trail.deliveries(server).next().is_some()
        || commits[0] < committed;
    (has < committed && is_recorded).then(|| {
        let peer = trail.group.peer(server);
        let text = format!(
            "{peer} has committed up to i{committed}, but its service has not received that entry"
        );
        trail.say(trail.subject.end, text);
        at
    })
}
