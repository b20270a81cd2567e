//! Summarizes what each server did and did not do before a liveness or budget failure.
//!
//! Quoting individual steps cannot show that a server sent nothing for ten seconds, or sent the same request two
//! hundred times.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use labrecord::Verdict;
use labrecord::model::{EventKind, Micros, Resource, Waiting, seconds};
use labrecord::words::list;

use super::calls::grouped;
use super::exchange::{Exchange, Outcome};
use super::{EXITED, Group, NO_TIMEOUT, Step, Subject, Weight};

/// Maximum number of servers per group that get a summary line.
const SERVERS: usize = 7;

/// Maximum number of outcomes listed per method. The most frequent come first.
const OUTCOMES: usize = 4;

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
        return Vec::new();
    }
    let all = subject.exchanges();
    // If only the end of the run was recorded, start at the first recorded call. Earlier calls are simply unknown, so
    // the summary must not claim that there were none.
    let first_call = all
        .first()
        .map_or(subject.end, |first| first.sent().next_multiple_of(1000).min(subject.end));
    let since = if subject.is_partial() { subject.since.max(first_call) } else { subject.since };
    let traffic = Traffic { subject, all, since };

    let mut lines = Vec::new();
    for client in &subject.clients {
        lines.push(format!("since {}, {client} sent {}", seconds(since), traffic.sent_by(client)));
    }
    for group in &subject.groups {
        let (up, down): (Vec<usize>, Vec<usize>) =
            group.holders.iter().partition(|server| is_up(subject, group, **server));
        let up = &up[..up.len().min(SERVERS)];
        for (names, what) in merged(group, up, |server| traffic.of_server(group, server, up)) {
            lines.push(format!("since {}, {names} {what}", seconds(since)));
        }
        for (names, places) in merged(group, up, |server| waits(group, server)) {
            lines.push(format!("on {names}, a task waits {places}"));
        }
        if !down.is_empty() {
            lines.push(format!("down: {}", list(down.iter().map(|server| group.peer(*server)))));
        }
        if !up.is_empty() && subject.verdict.kind == Verdict::Liveness {
            lines.extend(traffic.neglected_peers(group));
            lines.extend(exits(group).take(SERVERS));
        }
    }
    lines.into_iter().map(|text| Step::new(subject.end, Weight::Decisive, text)).collect()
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

struct Traffic<'a> {
    subject: &'a Subject<'a>,
    all: Vec<Exchange<'a>>,
    since: Micros,
}

impl<'a> Traffic<'a> {
    /// Returns a line that summarizes what `server` sent and received. `listed` holds all the servers that get such a
    /// line. The result is empty if it would only repeat what the other servers' lines say.
    fn of_server(&self, group: &Group<'_>, server: usize, listed: &[usize]) -> String {
        let name = group.peer(server);
        // The summary also names each RPC method that other servers called but this server did not. This assumes that
        // every server could call the same methods.
        let of_servers = self.all.iter().filter(|sent| sent.call.from < sent.group.run.servers);
        let possible: BTreeSet<&str> = of_servers.map(Exchange::method).collect();
        let used: BTreeSet<&str> = self.calls_of(&name).map(Exchange::method).collect();
        let unused = Vec::from_iter(&possible - &used).join(" or ");
        let never = if unused.is_empty() { "" } else { &format!(", and no {unused}") };
        let never = if used.is_empty() { "" } else { never };

        let arrived = self.all.iter().filter(|sent| sent.call.request.arrived >= Some(self.since));
        let received = arrived.filter(|exchange| exchange.callee() == name);
        let sent = format!("sent {}{never}", self.sent_by(&name));

        let is_counted_by_senders = received.clone().next().is_some()
            && received.clone().all(|exchange| listed.contains(&exchange.call.from));
        let is_refused = |exchange: &Exchange<'_>| match exchange.outcome() {
            Outcome::Answered(reply) => !reply.agrees,
            outcome => outcome == Outcome::Unanswered,
        };
        if !is_counted_by_senders || received.clone().any(is_refused) && used.is_empty() {
            return format!("{sent}; received {}", self.count(received));
        }
        if used.is_empty() { String::new() } else { sent }
    }

    /// Finds the sender and method with the most requests in the group, such as the leader and its heartbeats. Returns
    /// a line for each running peer to which that sender has stopped sending those requests.
    fn neglected_peers(&self, group: &Group<'_>) -> Vec<String> {
        let servers = group.run.servers;
        let between_servers = group.run.calls.iter().filter(|call| {
            call.from < servers && call.to < servers && call.request.sent <= self.subject.end
        });
        let mut counts = BTreeMap::<_, usize>::new();
        for call in between_servers.clone().filter(|call| call.request.sent > self.since) {
            *counts.entry((call.from, call.method)).or_default() += 1;
        }
        let Some(((sender, method), _)) = counts.into_iter().max_by_key(|(_, count)| *count) else {
            return Vec::new();
        };
        let sent_after = |after: Micros| {
            between_servers.clone().filter(move |call| {
                call.from == sender && call.method == method && call.request.sent > after
            })
        };

        let mut lines = Vec::new();
        for peer in (0..servers).filter(|peer| *peer != sender && is_up(self.subject, group, *peer))
        {
            // Skip servers that are never called. MapReduce workers, for example, only make calls.
            if between_servers.clone().all(|call| call.to != peer) {
                continue;
            }
            let last = sent_after(0).rfind(|call| call.to == peer);
            let after = last.map_or(self.since, |call| call.request.sent);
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

    fn calls_of(&self, caller: &str) -> impl Iterator<Item = &Exchange<'a>> {
        self.all.iter().filter(move |call| call.sent() >= self.since && call.caller() == caller)
    }

    fn sent_by(&self, caller: &str) -> String {
        let callees: BTreeSet<String> = self.calls_of(caller).map(Exchange::callee).collect();
        let to = if callees.is_empty() { "" } else { &format!(" to {}", list(callees)) };
        self.count(self.calls_of(caller)) + to
    }

    /// Counts calls by method and outcome: `9 Vote (7 answered granted:false, 2 not delivered)`.
    fn count(&self, calls: impl Iterator<Item = &'a Exchange<'a>>) -> String {
        let mut methods = Vec::new();
        for calls in grouped(calls, Exchange::method) {
            let mut outcomes = grouped(&calls, Exchange::outcome);
            outcomes.sort_by_key(|alike| Reverse(alike.len()));
            let counted = outcomes.iter().map(|alike| (alike.len(), words(alike[0].outcome())));
            let mut details: Vec<String> =
                counted.take(OUTCOMES).map(|(count, how)| format!("{count} {how}")).collect();
            details.extend((outcomes.len() > OUTCOMES).then(|| "...".to_owned()));
            if self.subject.verdict.subject.resource == Some(Resource::Bytes) {
                details.push(format!("{} bytes", calls.iter().map(Exchange::bytes).sum::<usize>()));
            }
            methods.push(format!("{} {} ({})", calls.len(), calls[0].method(), details.join(", ")));
        }
        if methods.is_empty() { "no request".to_owned() } else { list(methods) }
    }
}

fn words(outcome: Outcome) -> String {
    match outcome {
        Outcome::Answered(reply) => format!("answered {}", reply.text).trim().to_owned(),
        Outcome::Delivered(request) => format!("{} delivered", request.text).trim().to_owned(),
        Outcome::Unanswered => "not answered".to_owned(),
        Outcome::ReplyMissing => "whose reply did not arrive".to_owned(),
        Outcome::NotDelivered => "not delivered".to_owned(),
    }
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
        text.extend(is_handler(tasks[0]).then(|| format!(" in the handler of {task}")));
        text.extend(holds.first().map(|lock| format!(", holding the lock taken at {lock}")));
        text.extend((tasks.len() > 1).then(|| format!(" (with {} more)", tasks.len() - 1)));
        text
    };
    let is_alike = |a: &&Waiting, b: &&Waiting| place(&[a]) == place(&[b]);
    let places: Vec<String> = own.chunk_by(is_alike).take(PLACES).map(place).collect();
    places.join("; another ")
}
