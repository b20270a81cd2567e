//! Finds the *subject* of a failure: the things that the failed check named. These can be a log index, a term, a
//! resource budget, clients and their operations, or timeline tracks.

use std::ops::Range;

use labrecord::Verdict;
use labrecord::model::{Event, EventKind, FailureReport, Mark, Micros, Operation, Run, Track};
use labrecord::words::{SCENARIO, STALLS, SUBJECT, is_client};

use super::exchange::Exchange;
use super::{Group, PARTIAL, Protocol, Step, Weight, events};

/// How long the test is assumed to have waited before it failed, if the recording does not show when the wait began.
const WAIT: Micros = 2_000_000;

/// A run ends at most this long after a check detects a problem.
const NOTICED: Micros = 1_000;

/// The things that a failure is about, such as a log index, a term or a client operation.
pub struct Subject<'a> {
    /// The whole recording.
    pub run: &'a Run,
    /// The failure report, which names the index, term or budget.
    pub verdict: &'a FailureReport,
    /// The start of the period that is relevant to the failure. This is when the earliest of `operations` began, or
    /// when the test began to wait.
    pub since: Micros,
    /// The end of the period that is relevant to the failure. If an operation returned a wrong answer, the period ends
    /// there, because the test may notice the answer much later. Otherwise the period ends when the test failed.
    pub end: Micros,
    pub(super) groups: Vec<Group<'a>>,
    /// The client operation that went wrong, followed by the operations that it contradicts. Empty if the failure is
    /// not about an operation.
    pub operations: Vec<&'a Operation>,
    /// The clients that made the `operations`, and any others that the failed check named.
    pub(super) clients: Vec<&'a str>,
    /// The timeline tracks that the failed check named.
    pub(super) tracks: Vec<&'a Track>,
    /// The names of all the clients, tracks and groups that the failed check mentioned.
    pub(super) names: Vec<&'a str>,
}

impl<'a> Subject<'a> {
    pub(super) fn of(run: &'a Run, protocol: &'a dyn Protocol) -> Option<Subject<'a>> {
        let verdict = run.verdict.as_ref()?;
        let names = names(run, verdict);
        let tracks = whole_tracks(run).filter(|track| names.contains(&&*track.name)).collect();
        let operations = operations(run, verdict, &names);
        let mut clients = Vec::new();
        for name in operations.iter().map(|op| &*op.client).chain(names.iter().copied()) {
            if is_client(name) && !clients.contains(&name) {
                clients.push(name);
            }
        }

        // A server can mishandle an operation long after it has returned, for example when it replays its log.
        let is_about_answer =
            verdict.subject.servers.is_empty() || names.iter().any(|name| is_client(name));
        let culprit =
            operations.first().filter(|op| is_about_answer && op.mark == Some(Mark::Culprit));
        let end = culprit.and_then(|op| op.to).unwrap_or(verdict.at);
        let expected = run.checks.iter().find(|check| !check.ok).map(|check| check.from);
        let called = operations.iter().map(|op| op.from).min();
        let since = match verdict.kind {
            // A budget is used up gradually, so start where the failed check began, or at the beginning of the run.
            Verdict::Budget => expected.unwrap_or(0),
            _ => called.or(expected).unwrap_or(end.saturating_sub(WAIT)),
        };

        let groups = Vec::new();
        let mut subject =
            Subject { run, verdict, since, end, groups, operations, clients, tracks, names };
        for group in &run.groups {
            subject.groups.push(Group::new(&group.name, &group.run, protocol, &subject));
        }
        subject.groups.push(Group::new("", run, protocol, &subject));
        Some(subject)
    }

    /// Returns the group of servers whose check failed, if there is one.
    pub fn blamed(&self) -> Option<&Group<'a>> {
        self.groups.iter().find(|group| group.run.verdict.is_some() && group.run.servers > 0)
    }

    /// Returns `true` if the failure is about a client or a client's operation.
    pub fn is_about_clients(&self) -> bool {
        !self.clients.is_empty()
    }

    /// Returns the periods in which `client`'s calls are relevant to the failure. There is one period for each of the
    /// client's operations in `self.operations`. If there is no such operation, the whole run is relevant.
    pub(super) fn periods_of(&self, client: &str) -> Vec<Range<Micros>> {
        let own = self.operations.iter().filter(|op| op.client == client);
        let mut periods: Vec<_> = own.map(|op| op.from..op.to.unwrap_or(Micros::MAX)).collect();
        if periods.is_empty() {
            periods.push(0..Micros::MAX);
        }
        periods
    }

    /// Returns `true` for a liveness or budget failure, which has no single step as its cause.
    pub(super) fn is_gradual(&self) -> bool {
        matches!(self.verdict.kind, Verdict::Liveness | Verdict::Budget)
    }

    /// Returns `true` if only the end of the run was recorded. In that case, a server's first recorded state is not a
    /// state change.
    pub fn is_partial(&self) -> bool {
        self.run.gaps.iter().any(|gap| gap == PARTIAL)
    }

    /// Returns the steps on the tracks that the failed check named, in order.
    pub fn markers(&self) -> Vec<Step> {
        let marked = self.tracks.iter().filter(|track| !track.markers.is_empty());
        let mut steps: Vec<_> =
            marked.flat_map(|track| events::entries(track, Weight::Decisive, true)).collect();
        steps.sort_by_key(|step| step.at);
        steps
    }

    /// Returns the events of a run up to the failure.
    pub fn events(&self, run: &'a Run) -> impl DoubleEndedIterator<Item = &'a Event> + Clone {
        let end = self.end;
        run.events.iter().filter(move |event| event.at <= end)
    }

    /// Returns the calls of all groups up to the failure, in the order in which they were sent.
    pub(super) fn exchanges(&self) -> Vec<Exchange<'_>> {
        let mut all = Vec::new();
        for group in &self.groups {
            all.extend(group.run.calls.iter().map(|call| Exchange { group, call }));
        }
        all.retain(|exchange| exchange.sent() <= self.end);
        all.sort_by_key(Exchange::sent);
        all
    }
}

/// Returns the timeline tracks that a lab has added and that are not specific to one server.
pub(super) fn whole_tracks(run: &Run) -> impl Iterator<Item = &Track> {
    let own = [super::TRACK, SCENARIO, STALLS];
    run.tracks.iter().filter(move |track| track.server.is_none() && !own.contains(&&*track.name))
}

/// Returns the names that the failed check passed to `Failure::about`. Ignores names that were logged long before the
/// verdict. Those names belong to failures that were constructed but never raised.
fn names<'a>(run: &'a Run, verdict: &FailureReport) -> Vec<&'a str> {
    let name = |event: &'a Event| match &event.what {
        EventKind::Log { topic, text } if topic == SUBJECT => Some(&**text),
        _ => None,
    };
    run.events.iter().filter(|event| event.at + NOTICED > verdict.at).filter_map(name).collect()
}

/// Returns the operation that went wrong, followed by those that it contradicts.
fn operations<'a>(run: &'a Run, verdict: &FailureReport, names: &[&str]) -> Vec<&'a Operation> {
    // The failed check may be about the servers, even though the client history also contains a contradiction. So blame
    // an operation only if the failure names its client. If the failure names no index, term or client, any operation
    // may be blamed.
    let may_be_any = verdict.subject.index.is_none()
        && verdict.subject.term.is_none()
        && !names.iter().any(|name| is_client(name));
    let is_named = |op: &&Operation| names.contains(&&*op.client);
    let marked = |mark| run.operations.iter().rfind(|op| op.mark == Some(mark));

    if verdict.kind == Verdict::Safety
        && let Some(culprit) = marked(Mark::Culprit).filter(|op| may_be_any || is_named(op))
    {
        let contradicted = [Mark::Twice, Mark::Missing, Mark::Against].into_iter().find_map(marked);
        let revived = revived(run, culprit).filter(|write| Some(*write) != contradicted);
        return [culprit].into_iter().chain(contradicted).chain(revived).collect();
    }

    // A check may have timed out while waiting for an operation, and marked that operation as the culprit.
    if let Some(pending) = marked(Mark::Culprit).filter(|op| op.to.is_none() && may_be_any) {
        return vec![pending];
    }

    // If the failure names no client, suspect the operations that are pending or have just returned. Blame a suspect
    // only if it is the only one.
    let is_suspect = |op: &&Operation| match op.to {
        None => verdict.kind == Verdict::Liveness && run.extensions.is_empty(),
        // A check of sizes may use an operation just to make the servers save.
        Some(_) if verdict.kind == Verdict::Budget && !names.is_empty() => false,
        Some(to) => to + NOTICED > verdict.at,
    };
    let suspects: Vec<&Operation> = run.operations.iter().filter(is_suspect).collect();
    let unnamed = match suspects[..] {
        [only] if may_be_any && verdict.subject.servers.is_empty() => Some(only),
        _ => None,
    };
    let named = names.iter().find_map(|name| run.operations.iter().rfind(|op| op.client == *name));
    let Some(wrong) = named.or(unnamed) else { return Vec::new() };

    // If a read went wrong, also list the last write before it. The read should have returned that write's value.
    // If the check names the writer, its report is about that client's write.
    let is_before = |op: &&Operation| op.to.is_some_and(|to| to <= wrong.from);
    let writes = run.operations.iter().filter(|op| op.key == wrong.key && !op.reads);
    let last_write = writes
        .filter(is_before)
        .max_by_key(|op| (op.client != wrong.client && is_named(op), op.to));
    let is_wrong_read = wrong.reads && verdict.kind == Verdict::Safety;
    [wrong].into_iter().chain(last_write.filter(|_| is_wrong_read)).collect()
}

/// Finds a write whose value came back after a later put had replaced it. Such a write appears in the log more than
/// once, and its value appears in the answer to `get`.
fn revived<'a>(run: &'a Run, get: &Operation) -> Option<&'a Operation> {
    let answer = get.answer.as_ref()?;
    let writes = || run.operations.iter().filter(|op| !op.reads && op.key == get.key);
    let put = writes().rfind(|op| op.replaces && op.to.is_some_and(|to| to <= get.from))?;
    let is_seen = |value: &String| answer.contains(value.trim_matches('"'));
    writes().rfind(|op| {
        op.from < put.from && op.entries.len() > 1 && op.value.as_ref().is_some_and(is_seen)
    })
}
