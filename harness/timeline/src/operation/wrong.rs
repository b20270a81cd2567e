//! Finds the step that gave an operation a wrong result: one of its own, or one of the write that it missed.

use std::ops::RangeInclusive;
use std::slice;

use labpage::happened::{Attempt, Meaning, Step, Weight};
use labrecord::finding::Finding;
use labrecord::model::{Call, Event, EventKind, Micros, Operation, seconds};
use labrecord::words::clip;

use super::suspect;
use super::trail::{AT_ONCE, Delivery, Trail};

const OWN_RESULT: &str =
    "the clerk: it may return only what a server has answered to this very operation";
const NOT_STARTED: &str = "why the handler answers without an entry. If it takes the request for a retry, check how \
    clerks number their requests, and what the duplicate table holds and compares";
const TOO_EARLY: &str =
    "what the handler waits for: it may answer only once its own entry has been applied";
const OTHER_ENTRY: &str = "how the handler recognizes its entry: after a change of leader, its index may hold another \
    entry or be covered by a snapshot, and the request must then fail";
const OLD_REPLY: &str = "which replies confirm a read: only those to requests that were sent after the read arrived. \
    A lease, too, counts from when the request was sent";
const STALE: &str =
    "what a read waits for: this server answered before its service had received the write";
const SNAPSHOT: &str =
    "what a snapshot contains, which index it is saved with, and how it is restored";
const OLD_SNAPSHOT: &str =
    "the order of snapshots and commands: a snapshot must not replace a newer state";
const AFTER_SNAPSHOT: &str = "where the apply loop continues after a snapshot: the write is the very next entry, and \
    must be applied to the restored state";
const SECOND_COPY: &str = "the duplicate table: an earlier write was delivered again after this one, and must have no \
    effect, whatever it did the first time";
const COMPUTED_EARLY: &str = "when the result is computed: the write was delivered after this request arrived, so the \
    result must come from the state after all earlier entries, even those of the same batch";
const RETRIED: &str = "how a retry is answered: this operation had been committed before, and needs a result even as a \
    duplicate";
const NO_EFFECT: &str = "the apply loop: Raft delivered the write before this request, yet the result does not show \
    it. Was it skipped, or is an older result reused? If there is a duplicate table, what else changes it? Or check \
    the handlers: does each reply say what the apply loop did?";

pub(super) fn judge(trail: &mut Trail<'_>) -> Option<Finding> {
    let write = missed_write(trail);
    // If a write was acknowledged but never committed, the mistake is in its own steps.
    let lost = write.filter(|write| is_uncommitted(trail, write));
    if let Some(mut lost) = lost.and_then(|write| trail.other(write))
        && let Some(finding) = find_step(&mut lost, None)
    {
        trail.steps = lost.steps;
        return Some(Finding { is_conclusive: false, ..finding });
    }
    find_step(trail, write)
}

/// Returns `true` if a write has no entry, although its entry would have been recognized.
fn is_uncommitted(trail: &Trail<'_>, write: &Operation) -> bool {
    let operations = &trail.subject.run.operations;
    let overlaps =
        |op: &&Operation| op.to.is_none_or(|to| write.from <= to) && Some(op.from) <= write.to;
    // Entries are recognized by their keys and values, so concurrent writes of similar values may be confused.
    let resembles = |op: &&Operation| {
        op.key == write.key
            && op
                .value
                .as_ref()
                .zip(write.value.as_ref())
                .is_some_and(|(other, own)| shows(other, write) || shows(own, op))
    };
    write.entries.is_empty()
        && operations.iter().any(|op| !op.entries.is_empty())
        && operations.iter().filter(overlaps).filter(resembles).count() == 1
}

fn find_step<'a>(trail: &mut Trail<'a>, write: Option<&'a Operation>) -> Option<Finding> {
    let (operation, end) = (trail.operation, trail.operation.to?);
    let heard = |attempt: &Attempt| attempt.answer.as_ref()?.arrived.filter(|at| *at <= end);
    let last =
        trail.attempts.iter().filter(|own| heard(own).is_some()).max_by_key(|own| heard(own));
    let Some(last) = last.cloned() else {
        trail.say_sent(0);
        trail.say(end, format!("{} returns without having received a reply", trail.name));
        return Some(suspect(operation.client.clone(), end, OWN_RESULT));
    };
    // If a check is about another server, this operation has only revealed that server's mistake.
    let blamed = &trail.subject.verdict.subject.servers;
    (!last.is_direct || blamed.last() == Some(&last.server)).then_some(())?;

    let (server, arrived, answer) = (last.server, last.arrived?, last.answer.as_ref()?);
    let of_write = write.and_then(|write| follow_write(trail, write, &last));
    if write.is_none() {
        trail.say_sent(0);
        trail.say_reloads(server, &(arrived..=answer.at));
    }
    let first_own = trail.steps.len();
    let appended = trail.say_received(slice::from_ref(&last));
    let own = trail.say_delivered(server, answer.at);
    if write.is_some() && own.is_some() {
        trail.steps[first_own..].iter_mut().for_each(|step| step.weight = Weight::History);
    }
    let successor = trail.say_replaced(&last);
    let is_unlogged = own.is_none() && trail.appends_nothing(slice::from_ref(&last));
    let has_old_reply = successor.is_some()
        && operation.reads
        && is_unlogged
        && say_confirmation(trail, &last).is_some();
    trail.say_answer(&last);

    let peer = trail.group.peer(server);
    let sure = |rule, node, at| Some(Finding { is_conclusive: true, ..suspect(node, at, rule) });
    let sure_of_server = |rule| sure(rule, peer.clone(), answer.at);
    let meanwhile =
        || trail.events(server).filter(|event| (arrived..=answer.at).contains(&event.at));
    let has_newer_term = meanwhile().any(|event| match event.what {
        EventKind::Applied { term, .. } | EventKind::Installed { term, .. } => {
            successor.is_some_and(|won| term >= won.term)
        }
        _ => false,
    });
    let is_anothers =
        |entry: Delivery| trail.subject.run.operations.iter().any(|op| entry.is_of(op));
    let is_unawaited = appended.is_some() && meanwhile().filter_map(Delivery::of).all(is_anothers);
    // An entry of unknown origin, such as a batch, may hold an earlier attempt.
    let is_new = || {
        trail
            .deliveries(server)
            .filter(|entry| (operation.from..=arrived).contains(&entry.at))
            .all(is_anothers)
    };
    let is_skipped = is_unlogged && !operation.reads && answer.meaning != Meaning::Rejection;
    // A long result is recorded only in part.
    let result = operation.answer.as_deref().filter(|result| !result.contains("..."));
    let is_altered = write
        .zip(result)
        .is_some_and(|(write, result)| shows(&answer.text, write) && !shows(result, write));
    match own {
        _ if has_old_reply => sure_of_server(OLD_REPLY),
        // A call that returned long before the failure is only a witness.
        _ if last.is_direct
            && !operation.reads
            && end + AT_ONCE < trail.subject.verdict.at
            && successor.is_none() =>
        {
            trail.steps.clear();
            None
        }
        _ if last.is_direct || answer.meaning == Meaning::Error => None,
        _ if is_altered && operation.reads => sure(OWN_RESULT, operation.client.clone(), end),
        None if has_newer_term && !is_unlogged => sure_of_server(OTHER_ENTRY),
        None if is_unawaited => sure_of_server(TOO_EARLY),
        None if is_skipped && trail.is_whole && trail.commit().is_none() && is_new() => {
            sure_of_server(NOT_STARTED)
        }
        _ => of_write.map(|(at, rule)| suspect(peer.clone(), at, &rule)),
    }
}

/// Returns `true` if a quoted value in a result or a reply contains that of `write`.
fn shows(text: &str, write: &Operation) -> bool {
    let value = write.value.as_deref().and_then(|value| value.split('"').nth(1));
    value.is_some_and(|value| {
        text.split('"').skip(1).step_by(2).any(|quoted| quoted.contains(value))
    })
}

/// Returns the write that the wrong result contradicts.
fn missed_write<'a>(trail: &Trail<'a>) -> Option<&'a Operation> {
    let (wrong, others) = trail.subject.operations.split_first()?;
    let has = |read: &Operation, write| shows(read.answer.as_deref().unwrap_or_default(), write);
    let mut on_key = trail.subject.run.operations.iter().filter(|op| op.key == wrong.key);
    let writes = others.iter().filter(|op| op.value.is_some());
    if let Some(&write) = writes.max_by_key(|op| op.value != wrong.answer) {
        // An append that a put has since replaced is rightly missing, so follow that put.
        let is_later = |put: &&Operation| {
            let indices = put.entries.first().zip(write.entries.first());
            indices.map_or(write.to.is_some_and(|to| to <= put.from), |(put, write)| put > write)
                && put.to.is_some_and(|to| to <= wrong.from)
        };
        let put = on_key.rfind(|op| op.replaces && is_later(op)).filter(|put| !has(wrong, put));
        return put.filter(|_| !write.replaces && !has(wrong, write)).or(Some(write));
    }
    // The result contradicts a read, so take the last write that only this other read has seen.
    let witness = others.first()?;
    let mut seen = on_key.filter(|op| Some(op.from) < witness.to && has(witness, op));
    seen.clone().rfind(|op| !has(wrong, op)).or(seen.next_back())
}

/// Adds the steps by which `write` reached the server that answered. Returns the first that went wrong, with its hint.
fn follow_write<'a>(
    trail: &mut Trail<'a>,
    write: &'a Operation,
    read: &Attempt,
) -> Option<(Micros, String)> {
    let (server, arrived, answered) = (read.server, read.arrived?, read.answer.as_ref()?.at);
    let other = trail.other(write);
    let since = other
        .as_ref()
        .and_then(Trail::commit)
        .map_or(write.to.unwrap_or(write.from), |commit| commit.at);
    trail.say_reloads(server, &(since..=answered));
    let result = write.answer.as_ref().map_or_default(|answer| format!(" {answer}"));
    let returns =
        write.to.map_or_default(|to| format!(", which returns{result} at {}", seconds(to)));
    // If `observed` names another operation, say how this write is related to it.
    let named =
        trail.subject.operations.get(1).filter(|_| !trail.subject.operations.contains(&write));
    let relation = named.map(|op| {
        format!(
            "; it {} {}'s {}",
            if op.value.is_some() { "replaces" } else { "is seen by" },
            op.client,
            clip(&op.call, 24)
        )
    });
    trail.say(
        write.from,
        format!(
            "{} calls {}{returns}{}",
            write.client,
            clip(&write.call, 40),
            relation.unwrap_or_default()
        ),
    );

    let mut other = other?;
    let has_moved = !std::ptr::eq(other.group, trail.group);
    let is_touched = say_moves(trail, &(since..=answered), has_moved);
    let holder = if has_moved { other.attempts.last()?.server } else { server };
    let delivered = other.say_delivered(holder, answered);
    if has_moved {
        other.say_reloads(holder, &(since..=answered));
    }
    trail.steps.append(&mut other.steps);
    let index = other.commit().filter(|_| !has_moved && !is_touched)?.index;

    // The service's state comes from its last restart or snapshot, and the entries that it has received since.
    let is_load =
        |event: &&Event| matches!(event.what, EventKind::Started | EventKind::Installed { .. });
    let load = trail.events(server).filter(is_load).rfind(|event| event.at <= answered)?;
    let entries: Vec<_> =
        trail.deliveries(server).filter(|entry| (load.at..=answered).contains(&entry.at)).collect();
    let (base, source) = match load.what {
        EventKind::Installed { index, .. } => (index, "that Raft delivered"),
        _ => (
            entries.first().map_or(0, |first| first.index.saturating_sub(1)),
            "that it restarted from",
        ),
    };
    if let Some(copy) = entries
        .iter()
        .rev()
        .filter(|entry| entry.index > index)
        .find_map(|entry| say_copy(trail, *entry, index, server))
    {
        return Some((copy, SECOND_COPY.to_owned()));
    }
    let is_shown = trail.operation.answer.as_deref().is_some_and(|result| {
        write.value.as_ref().is_some_and(|value| result.contains(value))
            || !write.replaces && shows(result, write)
    });
    let is_installed = load.what != EventKind::Started;
    let (at, rule) = match delivered {
        _ if base >= index => {
            return Some((
                load.at,
                format!("{SNAPSHOT}: this server has the write only from the snapshot {source}"),
            ));
        }
        // The write took effect, so something else about the result is wrong, such as its version.
        Some(_) if is_shown => return None,
        Some(write) if is_installed && write.at < load.at + AT_ONCE / 10 => (load.at, OLD_SNAPSHOT),
        Some(write) if write.at >= arrived => (write.at, COMPUTED_EARLY),
        _ if trail.commit().is_some_and(|own| {
            own.index > index && (own.at < arrived || trail.operation.entries.len() > 1)
        }) =>
        {
            (arrived, RETRIED)
        }
        Some(_) if base > 0 && index == base + 1 => (load.at, AFTER_SNAPSHOT),
        Some(write) if write.at >= load.at => (write.at, NO_EFFECT),
        _ => (answered, STALE),
    };
    Some((at, rule.to_owned()))
}

/// Quotes what the lab's track says about the key between a write and a read, such as the steps that move its shard.
/// Returns `false` if it says nothing.
fn say_moves(trail: &mut Trail<'_>, period: &RangeInclusive<Micros>, has_moved: bool) -> bool {
    let markers = trail.subject.markers();
    let [first, end] =
        [period.start(), period.end()].map(|at| markers.partition_point(|marker| marker.at < *at));
    // A move loses a write at its first steps, or had begun before it. Otherwise, suspect the latest requests.
    let quoted = if has_moved {
        first.saturating_sub(2)..end.min(first + 3)
    } else {
        first.max(end.saturating_sub(2))..end
    };
    for marker in markers.get(quoted).unwrap_or_default() {
        let weight = if has_moved && marker.at > *period.start() {
            Weight::History
        } else {
            Weight::Decisive
        };
        trail.steps.push(Step { weight, ..marker.clone() }.clue());
    }
    first < end
}

/// Says so if `entry` is a second copy of a write from before index `missed`, and the wrong result is its value.
fn say_copy(trail: &mut Trail<'_>, entry: Delivery, missed: u64, server: usize) -> Option<Micros> {
    let write = trail
        .subject
        .run
        .operations
        .iter()
        .find(|op| entry.is_of(op) && op.key == trail.operation.key)?;
    (write.entries[0].0 < missed && write.value == trail.operation.answer).then_some(())?;
    let (client, call, peer) = (&write.client, clip(&write.call, 40), trail.group.peer(server));
    trail.say(
        entry.at,
        format!("Raft delivers another copy of {client}'s {call} to {peer}'s service"),
    );
    Some(entry.at)
}

/// Names the last reply that a replaced leader got before it answered a read. Returns `Some` if that reply ended the
/// read's wait, although its request is older than the read.
fn say_confirmation(trail: &mut Trail<'_>, read: &Attempt) -> Option<()> {
    let (arrived, answered) = (read.arrived?, read.answer.as_ref()?.at);
    let heard = |call: &Call| call.reply.as_ref()?.arrived.filter(|at| *at <= answered);
    let own = trail.group.run.calls.iter().filter(|call| call.from == read.server);
    let (at, call) = own.filter_map(|call| Some((heard(call)?, call))).max_by_key(|(at, _)| *at)?;
    let [peer, follower] = [call.from, call.to].map(|server| trail.group.peer(server));
    let (sent, is_old) = (seconds(call.request.sent), call.request.sent < arrived);
    let before = if is_old { ", before the read" } else { "" };
    trail.say(
        at,
        format!("{peer} gets {follower}'s reply to a request that it sent at {sent}{before}"),
    );
    (is_old && at > arrived && at + AT_ONCE > answered).then_some(())
}
