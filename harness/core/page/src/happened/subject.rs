//! What a failure is about: an index, a term, a budget, operations, clients or tracks, and the servers that hold them.
//!
//! A check names these in its `Failure`. What it has not named is looked up in its `observed`.

use labrecord::Verdict;
use labrecord::model::{
    Call, Event, EventKind, FailureReport, Mark, Micros, Operation, Run, Track, seconds,
};
use labrecord::words::{SUBJECT, is_client};

use super::{PARTIAL, Protocol, Step, Weight};

/// Without a recorded expectation, the test is taken to have waited for this long.
const WAIT: Micros = 2_000_000;

/// What a failure is about.
pub struct Subject<'a> {
    pub(super) run: &'a Run,
    pub(super) protocol: &'a dyn Protocol,
    /// The failure. It has the index, the term and the budget.
    pub verdict: &'a FailureReport,
    /// Since when the test has waited for it, or its first operation was under way.
    pub since: Micros,
    /// When it went wrong. A wrong answer may be noticed much later.
    pub end: Micros,
    pub(super) groups: Vec<Group<'a>>,
    /// The operation that went wrong, and then those that it contradicts.
    pub operations: Vec<&'a Operation>,
    /// Clients without recorded operations.
    pub(super) callers: Vec<&'a str>,
    pub(super) tracks: Vec<&'a Track>,
}

/// The recording of one group of servers.
pub struct Group<'a> {
    name: &'a str,
    /// The recording. It has the verdict only if this group has broken a rule.
    pub run: &'a Run,
    /// Its servers that hold the subject.
    pub holders: Vec<usize>,
    /// The time, the receiver and the call of each message that has arrived, in order.
    pub(super) arrivals: Vec<(Micros, usize, usize)>,
}

impl<'a> Subject<'a> {
    pub(super) fn of(run: &'a Run, protocol: &'a dyn Protocol) -> Option<Subject<'a>> {
        let verdict = run.verdict.as_ref()?;
        let named = named(run, verdict);
        let mut clients: Vec<&str> = named.iter().copied().filter(|it| is_client(it)).collect();
        if clients.is_empty() {
            clients.extend(words(&verdict.observed).filter(|word| is_client(word)));
        }
        if clients.is_empty() && verdict.kind == Verdict::Liveness {
            clients.extend(run.operations.iter().find(|op| op.to.is_none()).map(|op| &*op.client));
        }
        let mut tracks: Vec<&Track> =
            whole_tracks(run).filter(|it| named.contains(&&*it.name)).collect();
        if tracks.is_empty() {
            tracks.extend(whole_tracks(run).filter(|it| mentions(&verdict.observed, &it.name)));
        }

        let (operations, callers) = operations(run, verdict, &clients);
        let culprit = operations.first().filter(|op| op.mark == Some(Mark::Culprit));
        let end = culprit.and_then(|op| op.to).unwrap_or(verdict.at);
        let expected = run.checks.iter().find(|check| !check.ok).map(|check| check.from);
        let since = operations.iter().map(|op| op.from).min().or(expected);
        let since = since.unwrap_or(end.saturating_sub(WAIT));

        let groups = run.groups.iter().map(|group| (&*group.name, &group.run)).chain([("", run)]);
        let groups = groups
            .map(|(name, run)| Group::of(name, run, verdict, &operations, &callers))
            .collect();
        Some(Subject { run, protocol, verdict, since, end, groups, operations, callers, tracks })
    }

    /// Returns `true` if it is a client or an operation.
    pub fn is_about_clients(&self) -> bool {
        !self.operations.is_empty() || !self.callers.is_empty()
    }

    /// Returns `true` if this client is a part of it.
    pub(super) fn has_client(&self, name: &str) -> bool {
        self.callers.contains(&name) || self.operations.iter().any(|op| op.client == name)
    }

    /// Returns `true` if only the end of the run is recorded, so that the first state of a server is not a change.
    pub fn is_partial(&self) -> bool {
        self.run.gaps.iter().any(|gap| gap == PARTIAL)
    }

    /// Returns the events of a run up to the failure.
    pub fn events(&self, run: &'a Run) -> impl DoubleEndedIterator<Item = &'a Event> + Clone {
        let end = self.end;
        run.events.iter().filter(move |event| event.at <= end)
    }
}

/// Returns the tracks that a lab has added for the whole run.
pub(super) fn whole_tracks(run: &Run) -> impl Iterator<Item = &Track> {
    run.tracks.iter().filter(|track| track.server.is_none() && track.name != super::TRACK)
}

/// Returns the names that the check has passed to `Failure::about`.
fn named<'a>(run: &'a Run, verdict: &FailureReport) -> Vec<&'a str> {
    let recent = run.events.iter().rev().take_while(|event| event.at + 1000 > verdict.at);
    let name = |event: &'a Event| match &event.what {
        EventKind::Log { topic, text } if topic == SUBJECT => {
            text.strip_prefix(&verdict.title)?.strip_prefix(": ")
        }
        _ => None,
    };
    let mut names: Vec<&str> = recent.filter_map(name).collect();
    names.reverse();
    names
}

/// Returns the operations of these clients that matter, and the clients that have none.
fn operations<'a>(
    run: &'a Run,
    verdict: &FailureReport,
    clients: &[&'a str],
) -> (Vec<&'a Operation>, Vec<&'a str>) {
    let last = |marks: &[Mark]| {
        run.operations.iter().rfind(|op| op.mark.is_some_and(|it| marks.contains(&it)))
    };
    // The history may have a contradiction although another check has failed.
    let culprit = last(&[Mark::Culprit]).filter(|op| {
        words(&op.client).last().is_some_and(|name| mentions(&verdict.observed, name))
    });
    let mut operations = Vec::from_iter(culprit);
    if let Some(culprit) = culprit {
        let contradicted = last(&[Mark::Twice, Mark::Missing]).or(last(&[Mark::Against]));
        operations.extend(contradicted);
        operations.extend(revived(run, culprit).filter(|write| Some(*write) != contradicted));
    }

    let mut callers = Vec::new();
    for client in clients {
        let own = || run.operations.iter().rev().filter(|op| op.client == *client);
        let is_named = |op: &&Operation| {
            [&op.call, &seconds(op.from)].iter().all(|it| verdict.observed.contains(*it))
        };
        match own().find(is_named).or(own().next()) {
            Some(_) if culprit.is_some() || operations.iter().any(|op| op.client == *client) => {}
            Some(operation) => operations.push(operation),
            None if callers.contains(client) => {}
            None => callers.push(*client),
        }
    }
    // The value that an operation has found was made by the last write.
    if let ([only @ Operation { reads: true, .. }], Verdict::Safety) =
        (&operations[..], verdict.kind)
    {
        let is_before = |op: &&Operation| op.to.is_some_and(|to| to <= only.from);
        let writes = run.operations.iter().filter(|op| op.key == only.key && !op.reads);
        operations.extend(writes.filter(is_before).max_by_key(|op| op.to));
    }
    operations.truncate(3);
    callers.truncate(2);
    (operations, callers)
}

/// Returns a write that is in the log several times, if a get has seen its value after a later put.
fn revived<'a>(run: &'a Run, get: &Operation) -> Option<&'a Operation> {
    let answer = get.answer.as_ref()?;
    let writes = || run.operations.iter().filter(|op| !op.reads && op.key == get.key);
    let put = writes().rfind(|op| op.replaces && op.to.is_some_and(|to| to <= get.from))?;
    let is_seen = |value: &String| answer.contains(value.trim_matches('"'));
    writes().rfind(|op| {
        op.from < put.from && op.entries.len() > 1 && op.value.as_ref().is_some_and(is_seen)
    })
}

impl<'a> Group<'a> {
    fn of(
        name: &'a str,
        run: &'a Run,
        verdict: &FailureReport,
        operations: &[&Operation],
        callers: &[&str],
    ) -> Group<'a> {
        let mut arrivals = Vec::new();
        for (number, call) in run.calls.iter().enumerate() {
            let requests = call.request.arrived.iter().chain(&call.copies);
            arrivals.extend(requests.map(|at| (*at, call.to, number)));
            arrivals
                .extend(call.reply.as_ref().and_then(|it| Some((it.arrived?, call.from, number))));
        }
        arrivals.sort_unstable();
        let mut group = Group { name, run, holders: Vec::new(), arrivals };

        // Of several groups, only one that has broken a rule has the verdict.
        let is_blamed = run.verdict.is_some();
        let mut holders = if is_blamed { verdict.subject.servers.clone() } else { Vec::new() };
        holders.retain(|server| *server < run.servers);
        for op in operations {
            let period = op.from..=op.to.unwrap_or(run.end);
            let own = run.calls.iter().filter(|call| {
                run.peers[call.from] == op.client && period.contains(&call.request.sent)
            });
            // The last server that got the request has answered it. If none has, any may be the reason.
            let reached = own.filter(|call| call.request.arrived.is_some()).map(|call| call.to);
            holders.extend(reached.rev().take(if op.to.is_some() { 1 } else { run.servers }));
        }
        let is_unanswered = |call: &&Call| call.request.arrived.is_some() && call.reply.is_none();
        let last = run.calls.iter().rfind(|call| callers.contains(&&*run.peers[call.from]));
        holders.extend(last.filter(is_unanswered).map(|call| call.to));
        if holders.is_empty() {
            holders
                .extend((0..run.servers).filter(|n| mentions(&verdict.observed, &group.peer(*n))));
        }
        if holders.is_empty() && (is_blamed || mentions(&verdict.observed, name)) {
            holders.extend(0..run.servers);
        }
        holders.sort_unstable();
        holders.dedup();
        group.holders = holders;
        group
    }

    /// Returns `true` if this is an event of a server that holds the subject.
    pub fn holds(&self, event: &Event) -> bool {
        event.server.is_some_and(|server| self.holders.contains(&server))
    }

    /// Creates a step of this server or client.
    pub fn step(&self, peer: usize, at: Micros, weight: Weight, text: String) -> Step {
        Step { peer: self.name.is_empty().then_some(peer), ..Step::new(at, weight, text) }
    }

    /// Returns the full name of a server or client, such as `G2.S1`.
    pub fn peer(&self, peer: usize) -> String {
        let is_in_group = peer < self.run.servers && !self.name.is_empty();
        let prefix = if is_in_group { &format!("{}.", self.name) } else { "" };
        format!("{prefix}{}", self.run.peers[peer])
    }
}

/// Returns the words of a text, without quoted values. `G2.S1` is one word.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    let unquoted = text.lines().flat_map(|line| line.split('"').step_by(2));
    let words = unquoted.flat_map(|text| text.split(|c: char| !c.is_alphanumeric() && c != '.'));
    words.map(|word| word.trim_matches('.')).filter(|word| !word.is_empty())
}

/// Returns `true` if a text has this name, and not only a longer one.
pub(super) fn mentions(text: &str, name: &str) -> bool {
    text.match_indices(name).any(|(start, _)| {
        !text[..start].ends_with(char::is_alphanumeric)
            && !text[start + name.len()..].starts_with(char::is_alphanumeric)
    })
}
