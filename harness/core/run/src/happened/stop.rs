//! The step at which a report suggests to stop a debugger.

use std::collections::BTreeMap;
use std::time::Duration;

use labrecord::model::{Micros, Run, micros};
use labrecord::{EarlierViolation, Record, Stop, Verdict};
use labworld::names;

use super::focus::{Focus, words};

/// The tester sees what a server has decided some steps later, but within this time.
const REACTION: Micros = 200;

/// What a recording says about where to stop.
pub(crate) struct Stops {
    at_failure: Option<Stop>,
    /// When requests and replies have reached each node.
    arrivals: BTreeMap<String, Vec<Micros>>,
}

impl Stops {
    pub(crate) fn of(run: &Run) -> Option<Stops> {
        let focus = Focus::of(run)?;
        let mut arrivals = BTreeMap::<_, Vec<_>>::new();
        for group in &focus.groups {
            for call in &group.run.calls {
                let replied = call.reply.as_ref().and_then(|reply| reply.arrived);
                arrivals.entry(group.peer(call.from)).or_default().extend(replied);
                let requested = call.request.arrived.iter().chain(&call.copies);
                arrivals.entry(group.peer(call.to)).or_default().extend(requested);
            }
        }
        Some(Stops { at_failure: at_failure(&focus), arrivals })
    }

    /// Returns a stop just before the earlier violation, or else the failure: if a message has caused it, at its arrival.
    pub(crate) fn best(self, record: &Record) -> Option<Stop> {
        let Stop { node, at } = match record.earlier.as_ref().and_then(at_violation) {
            Some(stop) => stop,
            None if record.verdict == Verdict::Panic => return self.at_failure,
            None => self.at_failure?,
        };
        let recently = at.saturating_sub(REACTION)..at;
        let arrivals = self.arrivals.get(&node).into_iter().flatten();
        let arrival = arrivals.filter(|it| recently.contains(it)).max();
        Some(Stop { node, at: arrival.map_or(recently.start, |arrival| arrival + 1) })
    }
}

/// Returns the end of the operation that a failure is about, or else the server that it names last, as it failed.
fn at_failure(focus: &Focus<'_>) -> Option<Stop> {
    let client = focus.operations.first().and_then(|it| words(&it.client).last());
    let client = client.or(focus.callers.first().copied()).filter(|it| names::is_client(it));
    let server = || {
        let group = focus.groups.iter().find(|group| !group.servers.is_empty())?;
        let blamed = group.run.verdict.as_ref().and(focus.verdict.subject.servers.last());
        Some(group.peer(*blamed.unwrap_or(&group.servers[0])))
    };
    Some(Stop { node: client.map(str::to_owned).or_else(server)?, at: focus.end })
}

/// Returns the step of a violation, on the first server or client that it names.
fn at_violation(EarlierViolation { virtual_seconds, text }: &EarlierViolation) -> Option<Stop> {
    let name = words(text).find(|it| names::server(it).is_some() || names::is_client(it))?;
    let node = match text.strip_prefix("in group ").and_then(|rest| rest.split_once(':')) {
        Some((group, _)) if !names::is_client(name) => format!("{group}.{name}"),
        _ => name.to_owned(),
    };
    Some(Stop { node, at: micros(Duration::from_secs_f64(*virtual_seconds)) })
}
