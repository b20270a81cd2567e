//! A snapshot that is saved separately from the log that it shortens (Raft 7).

use crate::hints;
use crate::messages::Method;
use crate::model::{Event, EventKind, Role};
use crate::rules::Act;

use super::evidence::Seen;
use super::{Diagnosis, Hint, at};

const ONE_SAVE: Hint = Hint::new(Role::Follower, Act::Save, hints::SNAPSHOT_SAVED);
const DISCARDS: Hint = Hint::new(
    Role::Follower,
    Act::Snapshot,
    "what snapshot() saves (7): lastIncludedIndex, lastIncludedTerm, and only the entries after them",
);

/// Finds a server that crashed after it had saved the shorter log, and before it saved the new snapshot.
pub(super) fn diagnose(seen: &Seen) -> Option<Diagnosis> {
    (0..seen.run.servers)
        .find_map(|server| torn(seen, server))
        .or_else(|| never_saved(seen))
        .or_else(|| never_shortened(seen))
}

/// Finds a server that continues after a leader's snapshot when it restarts, although it has never saved that snapshot.
fn never_saved(seen: &Seen) -> Option<Diagnosis> {
    let server = *seen.run.verdict.as_ref()?.subject.servers.first()?;
    let (started, index) = (seen.started(server), seen.applied(server).checked_sub(1)?);
    let offers =
        seen.calls.iter().filter(|call| call.to == server && call.method == Method::Install);
    let arrived =
        offers.filter(|call| call.end() == index).filter_map(|call| call.arrived).min()?;
    let is_saved = seen.last_snapshot_save(server) >= Some(arrived);
    (arrived < started && !is_saved).then(|| {
        let seen = format!(
            "S{server} received a snapshot up to i{index} at {} and did not save it, but continues after it since \
             its restart at {}",
            at(arrived),
            at(started)
        );
        Diagnosis { seen, hint: ONE_SAVE }
    })
}

/// Finds a server that saves snapshots, but whose Raft state does not get shorter with any of them.
fn never_shortened(seen: &Seen) -> Option<Diagnosis> {
    let server = *seen.run.verdict.as_ref()?.subject.servers.first()?;
    let (mut before, mut found) = (0, None);
    for event in seen.events_of(server) {
        let EventKind::Saved { bytes, same, .. } = event.what else { continue };
        if !same && bytes != before {
            return None;
        }
        (before, found) = (bytes, if same { found } else { Some((at(event.at), bytes)) });
    }
    let (when, bytes) = found?;
    let seen =
        format!("S{server} saved a snapshot at {when}, but its Raft state stayed at {bytes} bytes");
    Some(Diagnosis { seen, hint: DISCARDS })
}

fn torn(seen: &Seen, server: usize) -> Option<Diagnosis> {
    let events: Vec<&Event> = seen.events_of(server).collect();
    let crash = events.iter().rposition(|event| event.what == EventKind::Crashed)?;
    let mut saves = events[..crash].iter().rev().filter_map(|event| match event.what {
        EventKind::Saved { bytes, same, .. } => Some((event.at, bytes, same)),
        _ => None,
    });
    let ((when, bytes, same), (before, longer, _)) = (saves.next()?, saves.next()?);
    if !same || bytes >= longer {
        return None;
    }
    let between = before..=when;
    let handed = events[..crash].iter().rev().find_map(|event| match event.what {
        EventKind::Snapshot { index } if between.contains(&event.at) => {
            Some((index, "its service"))
        }
        _ => None,
    });
    let sent = || {
        let last = seen.calls.iter().rfind(|call| {
            call.to == server
                && call.method == Method::Install
                && call.request.snapshot.is_some()
                && call.arrived.is_some_and(|at| between.contains(&at))
        });
        Some((last?.request.snapshot?.0, "its leader"))
    };
    let (index, whose) = handed.or_else(sent)?;
    let seen = format!(
        "S{server} received a snapshot up to i{index} from {whose}; at {} it saved a shorter Raft state \
         ({bytes} bytes instead of {longer}) without that snapshot, and crashed at {}, before the \
         next save",
        at(when),
        at(events[crash].at)
    );
    Some(Diagnosis { seen, hint: ONE_SAVE })
}
