//! Commands that take long, though they are applied in the end.

use crate::hints;
use crate::messages::Method;
use crate::model::{Event, EventKind, Micros, Role};
use crate::rules::Act;

use super::evidence::Seen;
use super::{Diagnosis, Hint, span};

/// Number of commands that are examined, from the last one back.
const LAST: usize = 100;

/// A command takes a few round trips. One that takes longer than this waits for something.
const SLOW: Micros = 300_000;

const SENT: Hint = Hint::new(Role::Leader, Act::Request, hints::SENDS_IMMEDIATELY);
const HELD: Hint = Hint::new(
    Role::Leader,
    Act::Progress,
    "what delays the acknowledgements of a majority: entries that wait for earlier ones, \
     rejections, or requests that wait for each other",
);
const APPLIED: Hint = Hint::new(
    Role::Leader,
    Act::Apply,
    "what happens when a majority has acknowledged an entry (5.3): it is committed and \
     applied immediately, not when a polling loop wakes up the next time",
);

/// Reports how long commands took, and where that time went, if they were slow.
pub(super) fn diagnose(seen: &Seen) -> Option<Diagnosis> {
    let commands = seen.run.events.iter().rev().filter_map(|event| match event.what {
        EventKind::Command { index, term, .. } => times_of(seen, event, (index, term)),
        _ => None,
    });
    let times: Vec<[Micros; 3]> = commands.take(LAST).collect();
    let count = times.len() as u64;
    let parts = [0, 1, 2].map(|part| times.iter().map(|t| t[part]).sum::<u64>() / count.max(1));
    let all = parts.iter().sum();
    if count == 0 || all < SLOW {
        return None;
    }
    let [sent, held, applied] = parts;
    let hint = match sent.max(held).max(applied) {
        most if most == sent => SENT,
        most if most == held => HELD,
        _ => APPLIED,
    };
    let [all, sent, held, applied] = [all, sent, held, applied].map(span);
    let seen = format!(
        "the last {count} commands took {all} on average, from start() until the leader applied them: {sent} \
         until they were sent, then {held} until a majority had acknowledged them, then {applied} until they \
         were applied"
    );
    Some(Diagnosis { seen, hint })
}

/// Returns how long it took until the leader sent a command that it accepted at `start`, then until a majority had
/// acknowledged it, and then until the leader applied it; `None` if it never did.
fn times_of(seen: &Seen, start: &Event, (index, term): (u64, u64)) -> Option<[Micros; 3]> {
    let began = start.at;
    let later = &seen.run.events[seen.run.events.partition_point(|event| event.at < began)..];
    let applied = later.iter().find(|event| {
        event.server == start.server
            && matches!(event.what, EventKind::Applied { index: i, term: t, .. } if (i, t) == (index, term))
    })?;
    let first = seen.calls.partition_point(|call| call.sent < began);
    let until = seen.calls.partition_point(|call| call.sent <= applied.at);
    let calls = seen.calls[first..until].iter().filter(|call| {
        Some(call.from) == start.server
            && call.method == Method::Append
            && call.request.term == Some(term)
            && call.request.prev.is_some_and(|(prev, _)| prev < index)
            && call.end() >= index
    });
    let sent = calls.clone().next()?.sent;
    let (held, _) = seen.majority(calls.filter_map(|call| Some((call.answered?, call.to))))?;
    let held = held.min(applied.at);
    Some([sent - began, held - sent, applied.at - held])
}
