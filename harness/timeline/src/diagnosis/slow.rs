//! Diagnoses runs in which commands are applied eventually, but too slowly.

use raftapi::{EntryId, ServerId};

use super::evidence::Evidence;
use super::{Diagnosis, span};
use crate::cause::Cause;
use crate::fields::{Method, entry_id};
use crate::finding::Act;
use crate::model::{EventKind, Micros, Role};

/// How many of the most recent commands are examined.
const LAST: usize = 100;

/// The average latency at which commands count as slow. A command needs only a few round trips, so one that takes this
/// long must be waiting for something else.
const SLOW: Micros = 300_000;

/// A command's latency, split into phases.
struct Phases {
    /// The time from the call to `start` until the leader first sent the command.
    sending: Micros,
    /// The time from first sending the command until a majority had acknowledged it.
    replicating: Micros,
    /// The time from the majority's acknowledgement until the leader applied the command.
    applying: Micros,
}

/// If recent commands were slow, reports their average latency and how much of it each phase took.
pub(super) fn diagnose(evidence: &Evidence) -> Option<Diagnosis> {
    let commands = evidence.run.events.iter().rev().filter_map(|event| match event.what {
        EventKind::Command { index, term, .. } => {
            phases(evidence, ServerId(event.server?), event.at, entry_id((index, term)))
        }
        _ => None,
    });
    let commands: Vec<Phases> = commands.take(LAST).collect();
    let count = commands.len() as u64;
    let average =
        |of: fn(&Phases) -> Micros| commands.iter().map(of).sum::<u64>().checked_div(count);
    let sending = average(|phases| phases.sending)?;
    let replicating = average(|phases| phases.replicating)?;
    let applying = average(|phases| phases.applying)?;
    let all = sending + replicating + applying;
    let (act, cause) = match sending.max(replicating).max(applying) {
        _ if all < SLOW => return None,
        most if most == sending => (Act::Request, Cause::SendsImmediately),
        most if most == replicating => (Act::Progress, Cause::SlowAcknowledgements),
        _ => (Act::Apply, Cause::AppliesImmediately),
    };
    let [all, sending, replicating, applying] = [all, sending, replicating, applying].map(span);
    Some(cause.shown_by(
        Role::Leader,
        act,
        format!(
            "{count} recent commands took {all} on average, from start() until the leader applied \
         them: {sending} until they were sent, then {replicating} until a majority had \
         acknowledged them, then {applying} until they were applied"
        ),
    ))
}

/// Splits a command's latency into phases. `began` is the time when the leader accepted the command. Returns `None` if
/// the leader never applied the command.
fn phases(evidence: &Evidence, leader: ServerId, began: Micros, entry: EntryId) -> Option<Phases> {
    let events = &evidence.run.events;
    let later = events[events.partition_point(|event| event.at < began)..].iter();
    let applied = later.filter(|event| event.server == Some(leader.0)).find(|event| {
        matches!(event.what, EventKind::Applied { index, term, .. } if entry_id((index, term)) == entry)
    })?.at;
    let first = evidence.calls.partition_point(|call| call.sent < began);
    let until = evidence.calls.partition_point(|call| call.sent <= applied);
    let calls = evidence.calls[first..until].iter().filter(|call| {
        (call.from, call.method, call.request.term()) == (leader, Method::Append, Some(entry.term))
            && call.prev_index().is_some_and(|prev| prev < entry.index)
            && call.request.reach() >= entry.index
    });
    let sent = calls.clone().next()?.sent;
    let stored = evidence.quorum(calls.filter(|call| call.was_accepted()))?.at.min(applied);
    Some(Phases { sending: sent - began, replicating: stored - sent, applying: applied - stored })
}
