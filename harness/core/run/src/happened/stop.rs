//! The step at which a report suggests to stop a debugger.

use std::time::Duration;

use labrecord::model::{Run, micros};
use labrecord::{EarlierViolation, Stop};
use labworld::names;

use super::focus::{Focus, words};

/// Returns the end of the operation that a failure is about, or else the server that it names last, as it failed.
pub(crate) fn at_failure(run: &Run) -> Option<Stop> {
    let focus = Focus::of(run)?;
    let client = focus.operations.first().and_then(|it| words(&it.client).last());
    let client = client.or(focus.callers.first().copied()).filter(|it| names::is_client(it));
    let server = || {
        let group = focus.groups.iter().find(|group| !group.servers.is_empty())?;
        let blamed = group.run.verdict.as_ref().and(focus.verdict.subject.servers.last());
        Some(group.peer(*blamed.unwrap_or(&group.servers[0])))
    };
    Some(Stop::exact(client.map(str::to_owned).or_else(server)?, focus.end))
}

/// Returns the step of a violation, on the first server or client that it names.
pub(crate) fn at_violation(
    EarlierViolation { virtual_seconds, text }: &EarlierViolation,
) -> Option<Stop> {
    let name = words(text).find(|it| names::server(it).is_some() || names::is_client(it))?;
    let node = match text.strip_prefix("in group ").and_then(|rest| rest.split_once(':')) {
        Some((group, _)) if !names::is_client(name) => format!("{group}.{name}"),
        _ => name.to_owned(),
    };
    Some(Stop::exact(node, micros(Duration::from_secs_f64(*virtual_seconds))))
}
