//! A snapshot that is saved separately from the log that it shortens (Raft 7).

use raftapi::{LogIndex, ServerId};

use super::evidence::Evidence;
use super::{Diagnosis, Hint};
use crate::fields::Method;
use crate::finding::Act;
use crate::hints;
use crate::model::{EventKind, Micros, Role, seconds};

const ONE_SAVE: Hint = Hint::new(Role::Follower, Act::Save, hints::SNAPSHOT_SAVED);
const DISCARDS: Hint = Hint::new(
    Role::Follower,
    Act::Snapshot,
    "what snapshot() saves (7): lastIncludedIndex, lastIncludedTerm, and only the entries after \
     them",
);

struct Save {
    at: Micros,
    /// The size of the Raft state.
    bytes: usize,
    has_new_snapshot: bool,
}

pub(super) fn diagnose(evidence: &Evidence) -> Option<Diagnosis> {
    evidence.servers().find_map(|server| torn_save(evidence, server)).or_else(|| {
        let server = ServerId(*evidence.run.verdict.as_ref()?.subject.servers.first()?);
        never_saved(evidence, server).or_else(|| never_shortened(evidence, server))
    })
}

/// Returns the saves among the first events of a server.
fn saves(evidence: &Evidence, server: ServerId, events: usize) -> Vec<Save> {
    let saves = evidence.events_of(server).take(events).filter_map(|event| match event.what {
        EventKind::Saved { bytes, same, .. } => {
            Some(Save { at: event.at, bytes, has_new_snapshot: !same })
        }
        _ => None,
    });
    saves.collect()
}

/// Finds a server that continues after a leader's snapshot when it restarts, although it has never saved that snapshot.
fn never_saved(evidence: &Evidence, server: ServerId) -> Option<Diagnosis> {
    let started = evidence.started(server);
    let index = LogIndex(evidence.applied(server).0.checked_sub(1)?);
    let offers = evidence.calls_to(server).filter(|call| call.method == Method::Install);
    let arrived =
        offers.filter(|it| it.request.reach() == index).filter_map(|it| it.arrived).min()?;
    if arrived >= started || evidence.last_snapshot_save(server) >= Some(arrived) {
        return None;
    }
    Some(ONE_SAVE.because(format!(
        "{server} received a snapshot up to {index} at {} and did not save it, but continues \
         after it since its restart at {}",
        seconds(arrived),
        seconds(started)
    )))
}

/// Finds a server that saves snapshots, but whose Raft state does not get shorter with any of them.
fn never_shortened(evidence: &Evidence, server: ServerId) -> Option<Diagnosis> {
    let saves = saves(evidence, server, usize::MAX);
    let Save { at, bytes, .. } = saves.iter().rfind(|save| save.has_new_snapshot)?;
    let sizes_before = [0].into_iter().chain(saves.iter().map(|save| save.bytes));
    if saves.iter().zip(sizes_before).any(|(it, before)| it.has_new_snapshot && it.bytes != before)
    {
        return None;
    }
    let when = seconds(*at);
    let text =
        format!("{server} saved a snapshot at {when}, but its Raft state stayed at {bytes} bytes");
    Some(DISCARDS.because(text))
}

/// Finds a server that crashed after it had saved the shorter log, and before it saved the new snapshot.
fn torn_save(evidence: &Evidence, server: ServerId) -> Option<Diagnosis> {
    let events: Vec<_> = evidence.events_of(server).collect();
    let crash = events.iter().rposition(|event| event.what == EventKind::Crashed)?;
    let [.., before, last] = &saves(evidence, server, crash)[..] else { return None };
    if last.has_new_snapshot || last.bytes >= before.bytes {
        return None;
    }
    let between = before.at..=last.at;
    let own = events[..crash].iter().rev().find_map(|event| match event.what {
        EventKind::Snapshot { index } if between.contains(&event.at) => Some(LogIndex(index)),
        _ => None,
    });
    let calls = evidence.calls_to(server).rev().filter(|call| call.method == Method::Install);
    let mut arrived = calls.filter(|call| call.arrived.is_some_and(|at| between.contains(&at)));
    let (index, whose) = match own {
        Some(index) => (index, "its service"),
        None => (arrived.find_map(|call| call.request.snapshot())?.index, "its leader"),
    };
    Some(ONE_SAVE.because(format!(
        "{server} received a snapshot up to {index} from {whose}; at {} it saved a shorter Raft \
         state ({} bytes instead of {}) without that snapshot, and crashed at {}, before the next \
         save",
        seconds(last.at),
        last.bytes,
        before.bytes,
        seconds(events[crash].at)
    )))
}
