//! Describes what servers were not doing at a liveness or budget failure, which no single step can show: where their
//! tasks wait, which have exited, and whom they have stopped calling. It also counts the calls that used up a budget.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::path::Path;

use labrecord::Verdict;
use labrecord::finding::{Finding, Source};
use labrecord::model::{Awaited, Event, EventKind, Micros, Run, Waiting, seconds};
use labrecord::words::list;

use super::calls::grouped;
use super::exchange::Exchange;
use super::{BLOCKED, EXITED, Group, NO_TIMEOUT, Step, Subject, Weight};

/// Maximum number of lines of each kind for a group.
const LINES: usize = 3;

/// Maximum number of source locations listed for a server's waiting tasks.
const PLACES: usize = 4;

/// The things that a healthy server's idle loops wait for, in the words that `labrt` uses to describe a wait.
const IDLE: [&str; 4] =
    ["its sleep to end", "a message", "a condition variable", "one of several channel operations"];

/// A peer counts as neglected if it gets no requests from a server while that server sends at least this many requests
/// to other peers. The gap must also last for at least [`SILENCE`].
const SKIPPED: usize = 5;

/// How long a peer must go without requests to count as neglected. This is longer than any heartbeat interval.
const SILENCE: Micros = 500_000;

pub(super) fn of(subject: &Subject<'_>) -> Vec<Step> {
    if !subject.is_gradual() {
        return Vec::from_iter(frequent_calls(subject));
    }
    let all = subject.exchanges();
    // If only the end of the run was recorded, start at the first recorded call. Earlier calls are simply unknown, so
    // the summary must not claim that there were none.
    let first_call = all
        .first()
        .map_or(subject.end, |first| first.sent().next_multiple_of(1000).min(subject.end));
    let since = if subject.is_partial() { subject.since.max(first_call) } else { subject.since };

    let step = |text| Step::new(subject.end, Weight::Decisive, text);
    let mut steps = Vec::from_iter(frequent_calls(subject));
    for group in &subject.groups {
        let (up, down): (Vec<usize>, Vec<usize>) =
            group.holders.iter().partition(|server| is_up(subject, group, **server));
        // A healthy server also has calls in flight.
        let is_healthy =
            group.run.waiting.iter().filter(|wait| up.contains(&wait.server)).all(|wait| {
                wait.awaited == Some(Awaited::Reply) && wait.holds.is_empty()
                    || is_idle(group, wait)
            });
        for (names, places) in merged(group, &up, |server| waits(group, server)).iter().take(LINES)
        {
            let waits = step(format!("on {names}, a task waits {places}"));
            steps.push(if is_healthy { waits.filler() } else { waits });
        }
        if !down.is_empty() {
            let names = list(down.iter().map(|server| group.peer(*server)));
            steps.push(step(format!("down: {names}")));
        }
        if !up.is_empty() && subject.verdict.kind == Verdict::Liveness {
            let neglected = neglected_peers(subject, group, since).into_iter();
            steps.extend(neglected.chain(exits(group).take(LINES)).map(|text| step(text).clue()));
        }
    }
    steps
}

/// Counts the recorded calls by sender and method, if the run exceeded a budget.
fn frequent_calls(subject: &Subject<'_>) -> Option<Step> {
    let about = &subject.verdict.subject;
    // Calls do not explain the size of what one server holds.
    let is_size = about.resource.is_none() && !about.servers.is_empty();
    if is_size || !matches!(subject.verdict.kind, Verdict::Budget | Verdict::Stuck) {
        return None;
    }
    let mut calls = subject.exchanges();
    calls.retain(|call| call.sent() >= subject.since);
    let since = seconds(calls.first()?.sent());
    let mut kinds = grouped(&calls, |call| (call.caller(), call.method()));
    kinds.sort_by_key(|alike| Reverse(alike.len()));
    let is_cut = subject.run.gaps.iter().any(|gap| gap == super::CUT_SHORT);
    let at_least = if is_cut { "at least " } else { "" };
    let count = |alike: &Vec<Exchange<'_>>| {
        format!("{at_least}{} {} from {}", alike.len(), alike[0].method(), alike[0].caller())
    };
    let counts = kinds.iter().take(LINES).map(count).collect::<Vec<_>>().join(", ");
    let text = format!("the most frequent calls since {since}: {counts}");
    Some(Step::new(subject.end, Weight::Decisive, text).clue())
}

/// Lists the waits of the servers that were blocked when the run stalled, starting with the one that blocked first.
pub(super) fn blocked(run: &Run) -> Option<Finding> {
    const HINT: &str =
        "which task should end each of the waits below, and whether that task is waiting too";
    let verdict = run.verdict.as_ref()?;
    // If the report already names the root, it lacks only the wait of a service, whose event has a task.
    let is_known = verdict.kind == Verdict::Deadlock
        || verdict.title == labrecord::LOCKED_WAIT
        || super::blocking_lock(run).is_some();
    let (hint, most) = if is_known { ("", 1) } else { (HINT, PLACES + 1) };
    let waits = blocked_waits(run, |event| !is_known || event.task.is_some());
    let lines: Vec<&str> = waits.iter().take(most).map(|wait| &*wait.step.text).collect();
    let first = waits.first()?;
    Some(Finding::shown(Source::Lock, hint, lines.join("\n")).on(first.node.clone(), first.step.at))
}

/// Returns the same waits as steps, even if the report names their root in another way.
pub(crate) fn blocked_steps(run: &Run) -> impl Iterator<Item = Step> {
    blocked_waits(run, |_| true).into_iter().take(PLACES + 1).map(|wait| wait.step)
}

/// A wait that had not ended when the run stalled.
struct BlockedWait {
    node: String,
    step: Step,
    is_of_service: bool,
}

/// Returns the waits of the server that blocked first, and then those of the others. Each server's oldest comes first.
fn blocked_waits(run: &Run, is_wanted: impl Fn(&Event) -> bool) -> Vec<BlockedWait> {
    let has_stalled = |it: &Subject<'_>| it.verdict.kind == Verdict::Deadlock || it.is_gradual();
    let Some(subject) = Subject::of(run, &()).filter(has_stalled) else { return Vec::new() };
    let mut waits = Vec::new();
    for group in &subject.groups {
        for (event, text) in group.logged(BLOCKED).filter(|(event, _)| is_wanted(event)) {
            let Some(server) = event.server else { continue };
            let node = group.peer(server);
            let step = group.step(server, event.at, Weight::Decisive, format!("on {node}, {text}"));
            let step = Step { event: group.run.events.element_offset(event), ..step };
            waits.push(BlockedWait { node, step, is_of_service: event.task.is_some() });
        }
    }
    waits.sort_by_key(|wait| wait.step.at);
    let first = waits.first().map_or_default(|wait| wait.node.clone());
    // A deadlock with the service is complete within its server.
    let is_local = waits.iter().any(|wait| wait.node == first && wait.is_of_service);
    waits.retain(|wait| wait.node == first || !is_local);
    waits.sort_by_key(|wait| wait.node != first);
    waits
}

/// Returns one line for each background task that has exited.
fn exits(group: &Group<'_>) -> impl Iterator<Item = String> {
    group
        .logged(EXITED)
        .filter_map(|(exit, text)| Some(format!("on {}, {text}", group.peer(exit.server?))))
}

fn is_up(subject: &Subject<'_>, group: &Group<'_>, server: usize) -> bool {
    let mut own = subject.events(group.run).filter(|event| event.server == Some(server));
    let last = own.rfind(|event| matches!(event.what, EventKind::Started | EventKind::Crashed));
    last.is_none_or(|event| event.what == EventKind::Started)
}

/// Describes each server, and merges servers that have the same description. Returns a map from the list of server
/// names to their shared description.
fn merged(
    group: &Group<'_>,
    servers: &[usize],
    describe: impl Fn(usize) -> String,
) -> BTreeMap<String, String> {
    let mut sharers = BTreeMap::<String, Vec<String>>::new();
    for &server in servers {
        sharers.entry(describe(server)).or_default().push(group.peer(server));
    }
    sharers.remove("");
    let each = |names: &[String]| list(names) + if names.len() > 1 { " each" } else { "" };
    sharers.into_iter().map(|(text, names)| (each(&names), text)).collect()
}

/// Finds the sender and method with the most requests in the group, such as the leader and its heartbeats. Returns
/// a line for each running peer to which that sender has stopped sending those requests.
fn neglected_peers(subject: &Subject<'_>, group: &Group<'_>, since: Micros) -> Vec<String> {
    let servers = group.run.servers;
    let between_servers = group.run.calls.iter().filter(|call| {
        call.from < servers && call.to < servers && call.request.sent <= subject.end
    });
    let mut counts = BTreeMap::<_, usize>::new();
    for call in between_servers.clone().filter(|call| call.request.sent > since) {
        *counts.entry((call.from, call.method)).or_default() += 1;
    }
    let Some(((sender, method), _)) = counts.into_iter().max_by_key(|(_, count)| *count) else {
        let all = list((0..servers).map(|server| group.peer(server)));
        let text = format!("{all} sent each other no request after {}", seconds(since));
        return Vec::from_iter((servers > 1 && since + SILENCE < subject.end).then_some(text));
    };
    let sent_after = |after: Micros| {
        between_servers.clone().filter(move |call| {
            call.from == sender && call.method == method && call.request.sent > after
        })
    };

    let mut lines = Vec::new();
    for peer in (0..servers).filter(|peer| *peer != sender && is_up(subject, group, *peer)) {
        // Skip servers that are never called. MapReduce workers, for example, only make calls.
        if between_servers.clone().all(|call| call.to != peer) {
            continue;
        }
        let last = sent_after(0).rfind(|call| call.to == peer);
        let after = last.map_or(since, |call| call.request.sent);
        let others = sent_after(after).count();
        if others >= SKIPPED
            && let Some(call) = sent_after(after + SILENCE).next()
        {
            let method = Exchange { group, call }.method();
            let [sender, peer] = [sender, peer].map(|server| group.peer(server));
            let after = seconds(after);
            lines.push(format!(
                "{sender} sent {peer} no {method} after {after}, but {others} to other servers"
            ));
        }
    }
    lines
}

/// Returns `true` if a task appears to be an idle loop that is waiting for work. A wait without a timeout counts as
/// idle only if a task on another server is waiting at the same source line.
fn is_idle(group: &Group<'_>, wait: &Waiting) -> bool {
    if !wait.holds.is_empty() {
        return false;
    }
    let Some(what) = wait.what.strip_suffix(NO_TIMEOUT) else { return IDLE.contains(&&*wait.what) };
    let is_twin = |other: &Waiting| other.server != wait.server && other.at == wait.at;
    IDLE.contains(&what) && group.run.waiting.iter().any(is_twin)
}

/// Lists the source lines at which a server's tasks are waiting, except for idle loops.
pub(super) fn waits(group: &Group<'_>, server: usize) -> String {
    let is_handler = |wait: &Waiting| group.run.methods.contains(&wait.task);
    let mut own: Vec<&Waiting> =
        group.run.waiting.iter().filter(|wait| wait.server == server).collect();
    own.retain(|wait| is_handler(wait) || !is_idle(group, wait));
    // List the harmful waits first: a task that holds a lock blocks others, and a handler blocks its caller.
    own.sort_by_key(|wait| (wait.holds.is_empty(), !is_handler(wait), &wait.at));

    let place = |tasks: &[&Waiting]| {
        let Waiting { task, what, at, holds, .. } = tasks[0];
        let mut text = format!("for {what}");
        // Omit the location if it is an absolute path. A blocking call made by an iterator has a location inside `std`.
        text.extend((!Path::new(at).has_root()).then(|| format!(" at {at}")));
        let is_one_method = is_handler(tasks[0]) && tasks.iter().all(|other| other.task == *task);
        text.extend(is_one_method.then(|| format!(" in the handler of {task}")));
        text.extend(holds.first().map(|lock| format!(", holding the lock taken at {lock}")));
        text.extend((tasks.len() > 1).then(|| format!(" (with {} more)", tasks.len() - 1)));
        text
    };
    let is_alike =
        |a: &&Waiting, b: &&Waiting| (&a.at, &a.what, &a.holds) == (&b.at, &b.what, &b.holds);
    let places: Vec<String> = own.chunk_by(is_alike).take(PLACES).map(place).collect();
    places.join("; another ")
}
