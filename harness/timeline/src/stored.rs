//! Loads stored runs, including runs from raftlab's first release.
//!
//! The first release and later releases both write format version 1, but their files differ. The first release used
//! other names for three lines of the report (see [`FailureReport`]). It also recorded some facts, such as pauses, only
//! as text. This module parses that text, so that the analysis finds the same violations in old and new recordings.

use std::fmt;

use labpage::Stored;
use raftapi::ServerId;
use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::derive::add_derived_states;
use crate::model::{Event, EventKind, FailureReport, Operation, Run};

/// Reads a run from the contents of a file, which is either a timeline page or a JSON export.
///
/// # Errors
///
/// Fails if the file is in neither format, has an unknown version, exceeds a limit, or is inconsistent.
#[inline] // only callers then compile the deserializer, which the lab tests do not need
pub fn run_of_file(text: &str) -> serde_json::Result<Run> {
    let stored = Stored::open(text)?;
    let mut run = stored.run()?;
    if run.version == 1 {
        let Wording { verdict } = stored.parse()?;
        migrate(&mut run, verdict.is_some_and(|verdict| verdict.observed.is_some()));
    }
    Ok(run)
}

/// Detects whether a report uses the first release's field names or the later ones.
#[derive(Deserialize)]
struct Wording {
    verdict: Option<Lines>,
}

#[derive(Deserialize)]
struct Lines {
    observed: Option<IgnoredAny>,
}

/// Fills in the facts that a version 1 recording may lack.
fn migrate(run: &mut Run, has_later_wording: bool) {
    run.operations.iter_mut().for_each(recover_effect);

    // Only runs from the first release need the steps below. The wording of the failure report shows which release
    // wrote a run, but a passing run has no report. So the steps are applied to every passing run, and change nothing
    // if it is from a later release.
    if has_later_wording {
        return;
    }
    if let Some(report) = &mut run.verdict {
        recover_subject(report, run.servers);
    }
    recover_pauses(run);
    if run.derived.is_empty() {
        add_derived_states(run);
    }
}

/// Recovers the subject of a failure from words such as `S3`, `T4` and `i7` in its text.
fn recover_subject(report: &mut FailureReport, servers: usize) {
    let subject = &mut report.subject;
    for word in report.observed.split(|c: char| !c.is_alphanumeric()) {
        let number = |prefix| word.strip_prefix(prefix)?.parse::<u64>().ok();
        if let Some(server) = server(word, servers)
            && !subject.servers.contains(&server)
        {
            subject.servers.push(server);
        }
        subject.term = number('T').or(subject.term);
        subject.index = subject.index.or(number('i'));
    }
}

/// If an operation's effect was not recorded, infers the effect from the operation's text, such as `put x "1"`.
fn recover_effect(operation: &mut Operation) {
    if operation.reads || operation.value.is_some() {
        return;
    }
    let Some((name, arguments)) = operation.call.split_once(' ') else { return };
    operation.reads = name == "get";
    operation.replaces |= name == "put";
    let value = arguments.strip_prefix(&operation.key).and_then(|rest| rest.strip_prefix(' '));
    operation.value = value.filter(|_| matches!(name, "put" | "append")).map(str::to_owned);
}

/// Adds `Paused` and `Resumed` events for the pauses that were recorded only in the text of a fault. Without these
/// events, a paused server would be blamed for its silence.
fn recover_pauses(run: &mut Run) {
    if run.events.iter().any(|event| event.what == EventKind::Paused) {
        return;
    }
    for event in std::mem::take(&mut run.events) {
        let pause = pause_in(&event, run.servers);
        run.events.push(event);
        run.events.extend(pause);
    }
}

fn pause_in(event: &Event, servers: usize) -> Option<Event> {
    let EventKind::Fault(text) = &event.what else { return None };
    let (name, what) = match text.split_once(' ')? {
        (name, "stands still") => (name, EventKind::Paused),
        (name, "goes on") => (name, EventKind::Resumed),
        _ => return None,
    };
    Some(Event { at: event.at, server: Some(server(name, servers)?), task: None, what })
}

/// Parses a name such as `S3`.
fn server(name: &str, servers: usize) -> Option<usize> {
    name.strip_prefix('S')?.parse().ok().filter(|server| *server < servers)
}

/// The fault that pauses one task of a server for a while.
///
/// A recording stores faults as text. This type is the only code that formats and parses the text of this fault.
#[derive(Debug, PartialEq, Eq)]
pub struct StoppedTask {
    /// The server that the task belongs to.
    pub server: ServerId,
    /// The point in the code at which the task is paused, such as `before raft.rs:7`.
    pub place: String,
}

impl StoppedTask {
    const PREFIX: &str = "stop a task of ";

    /// Parses the text of a fault. Returns `None` for any other kind of fault.
    pub fn parse(fault: &str) -> Option<StoppedTask> {
        let (name, place) = fault.strip_prefix(Self::PREFIX)?.split_once(", ")?;
        Some(StoppedTask { server: ServerId(server(name, usize::MAX)?), place: place.to_owned() })
    }
}

impl fmt::Display for StoppedTask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}, {}", Self::PREFIX, self.server, self.place)
    }
}

/// The fault that advances a server's clock.
///
/// A recording stores faults as text. This type is the only code that formats and parses the text of this fault.
#[derive(Debug, PartialEq, Eq)]
pub struct ClockJump(pub ServerId);

impl ClockJump {
    const PREFIX: &str = "put forward the clock of ";

    pub(crate) fn parse(fault: &str) -> Option<ClockJump> {
        Some(ClockJump(ServerId(server(fault.strip_prefix(Self::PREFIX)?, usize::MAX)?)))
    }
}

impl fmt::Display for ClockJump {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", Self::PREFIX, self.0)
    }
}

#[test]
fn a_clock_jump_is_read_as_it_was_stored() {
    let stored = "put forward the clock of S2";
    assert_eq!(ClockJump::parse(stored).unwrap().to_string(), stored);
}

#[test]
fn a_stopped_task_is_read_as_it_was_stored() {
    let stored = "stop a task of S2, before raft.rs:7";
    assert_eq!(StoppedTask::parse(stored).unwrap().to_string(), stored);
}
