//! Quotes calls, with the names that the servers have given to their methods and fields.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use labrecord::Verdict;
use labrecord::model::{Call, Fate, Leg, Micros, seconds};

use super::focus::{Focus, Group};
use super::{Line, content};

/// A message that takes longer than this is quoted with the time of its arrival.
const SLOW: Micros = 50_000;

/// A late message is quoted if it arrives within this time before the failure.
const RECENT: Micros = 2_000_000;

/// A call, with the group that has recorded it.
#[derive(Clone, Copy)]
struct Seen<'a> {
    group: &'a Group<'a>,
    call: &'a Call,
}

pub(super) fn of(focus: &Focus<'_>) -> Vec<Line> {
    let end = focus.end;
    let mut all = Vec::new();
    for group in &focus.groups {
        let calls = group
            .run
            .calls
            .iter()
            .filter(|call| call.request.sent <= end && !is_in_flight(call, end));
        all.extend(calls.map(|call| Seen { group, call }));
    }
    all.sort_by_key(|seen| seen.call.request.sent);

    let mut chosen = of_clients(focus, &all);
    if !focus.is_about_clients() {
        chosen.extend(of_servers(focus, &all, 3));
    } else if focus.verdict.kind == Verdict::Liveness && focus.run.groups.is_empty() {
        chosen.extend(of_servers(focus, &all, 1));
    }
    chosen.into_iter().map(|seen| seen.line(&all, end)).collect()
}

/// Returns the last calls of each operation and client in the focus.
fn of_clients<'a>(focus: &Focus<'_>, all: &[Seen<'a>]) -> Vec<Seen<'a>> {
    let end = focus.end;
    let operations = focus.operations.iter();
    let operations = operations.map(|op| (&*op.client, op.from..op.to.unwrap_or(end + 1), 3));
    // A track says in fewer words what they have done.
    let count = if focus.tracks().next().is_some() { 2 } else { 5 };
    let callers = focus.callers.iter().map(|caller| (*caller, 0..end + 1, count));

    let mut chosen = Vec::new();
    for (client, period, count) in operations.chain(callers) {
        let own = || all.iter().copied().filter(|seen| seen.caller() == client);
        let during = own().filter(|seen| period.contains(&seen.call.request.sent));
        // The client cannot know whether such a request has had an effect.
        chosen.extend(during.clone().find(|seen| seen.is_unanswered()));
        chosen.extend(last_of_each(count, during, Seen::exchange));
        // An earlier request of the client may have arrived meanwhile.
        chosen.extend(own().rfind(|seen| seen.late_arrivals().any(|at| period.contains(&at))));
    }
    // If the operation before was sent more than once, a server may still have a copy.
    if let Some(previous) = focus.previous_operation() {
        let period = previous.from..previous.to.unwrap_or(end);
        let arrived = all.iter().copied().filter(|seen| {
            let request = &seen.call.request;
            seen.caller() == previous.client
                && period.contains(&request.sent)
                && request.arrived.is_some()
        });
        let mut arrived = arrived.rev();
        if let Some(last) = arrived.next() {
            let retried = arrived.find(|seen| seen.call.to == last.call.to);
            chosen.extend(retried.or(Some(last).filter(|last| !last.call.copies.is_empty())));
        }
    }
    chosen
}

/// Returns calls from or to the servers in the focus: the last ones of up to `count` methods and links, and the last
/// that was late.
fn of_servers<'a>(focus: &Focus<'_>, all: &[Seen<'a>], count: usize) -> Vec<Seen<'a>> {
    let end = focus.end;
    let is_concerned = |Seen { group, call }: &Seen<'_>| {
        let is_of_client = call.from >= group.run.servers;
        (group.servers.contains(&call.from) || group.servers.contains(&call.to))
            && (group.run.verdict.is_some() || focus.tracks().next().is_none())
            && call.request.arrived.is_some_and(|at| at <= end)
            && !(is_of_client && focus.is_about_clients())
    };
    let concerned = || all.iter().copied().filter(is_concerned);

    let mut chosen = last_of_each(count, concerned(), |seen| (seen.caller(), seen.call.to));
    chosen.extend(last_of_each(count, concerned(), Seen::method));
    let late = concerned().filter_map(|seen| {
        let at = seen.late_arrivals().filter(|at| *at <= end && at + RECENT > end).max()?;
        Some((at, seen))
    });
    chosen.extend(late.max_by_key(|(at, _)| *at).map(|(_, seen)| seen));
    chosen
}

/// Returns the last call of each kind, for at most `count` kinds.
fn last_of_each<'a, Kind: Ord>(
    count: usize,
    calls: impl DoubleEndedIterator<Item = Seen<'a>>,
    kind: impl Fn(Seen<'a>) -> Kind,
) -> Vec<Seen<'a>> {
    let mut kinds = BTreeSet::new();
    calls.rev().filter(|seen| kinds.insert(kind(*seen))).take(count).collect()
}

impl<'a> Seen<'a> {
    fn caller(self) -> &'a str {
        &self.group.run.peers[self.call.from]
    }

    fn method(self) -> &'a str {
        let method = &self.group.run.methods[self.call.method];
        method.rsplit('.').next().unwrap_or(method)
    }

    fn content(self, leg: &Leg) -> &'a str {
        leg.content.map_or("", |content| &self.group.run.contents[content])
    }

    fn is_unanswered(self) -> bool {
        let Call { request, reply, .. } = self.call;
        request.arrived.is_some() && reply.as_ref().is_none_or(|reply| reply.arrived.is_none())
    }

    /// Returns what was asked and answered, and whether each arrived.
    fn exchange(self) -> impl Ord {
        let leg = |leg: &Leg| (self.content(leg), leg.arrived.is_some(), leg.fate == Fate::Lost);
        (self.method(), leg(&self.call.request), self.call.reply.as_ref().map(leg))
    }

    /// Returns when copies of the request arrived, and a request or reply that was slow.
    fn late_arrivals(self) -> impl Iterator<Item = Micros> {
        let Call { request, reply, copies, .. } = self.call;
        [request].into_iter().chain(reply).filter_map(late_arrival).chain(copies.iter().copied())
    }

    /// Describes the call, as far as it has got by the `end`.
    fn line(self, all: &[Seen<'a>], end: Micros) -> Line {
        let Seen { group, call: Call { from, to, request, reply, copies, .. } } = self;
        let short = |leg| content::short(self.content(leg));
        let (from, to) = (group.peer(*from), group.peer(*to));
        let mut text = format!("{from} to {to}: {} {}", self.method(), short(request));
        text.push_str(&fate(request));
        if let Some(at) = copies.iter().rfind(|at| **at <= end) {
            let _ = write!(text, " (arrives again at {})", seconds(*at));
        }

        match (reply, request.arrived) {
            (Some(reply), arrived) => {
                text.push_str("; reply ");
                if arrived.is_some_and(|at| at + SLOW < reply.sent) {
                    let _ = write!(text, "at {} ", seconds(reply.sent));
                }
                text.extend([short(reply), fate(reply)]);
            }
            (None, Some(_)) => text.push_str("; no reply"),
            (None, None) => {}
        }

        let alike: Vec<&Seen<'_>> = all.iter().filter(|other| self.repeats(**other)).collect();
        if let [first, _, _, ..] = alike[..] {
            let since = seconds(first.call.request.sent);
            let _ = write!(text, "; {} such calls since {since}", alike.len());
        }
        Line { at: request.sent, text }
    }

    /// Returns `true` if `other` is this call, or an earlier one on its link that looks the same.
    fn repeats(self, other: Seen<'a>) -> bool {
        let identity = |call: &Call| (call.from, call.to, call.request.content, call.request.bytes);
        // The rest of a long message is not recorded.
        let is_whole = !self.content(&self.call.request).ends_with(" ...");
        is_whole
            && std::ptr::eq(self.group, other.group)
            && identity(self.call) == identity(other.call)
            && other.call.request.sent <= self.call.request.sent
            && self.exchange() == other.exchange()
    }
}

/// Returns `true` if the run has ended before a call that was just made could arrive.
fn is_in_flight(Call { request, .. }: &Call, end: Micros) -> bool {
    request.arrived.is_none() && request.fate == Fate::Usual && request.sent + SLOW > end
}

fn late_arrival(leg: &Leg) -> Option<Micros> {
    leg.arrived.filter(|at| leg.sent + SLOW < *at || leg.fate == Fate::Late)
}

/// Says what happened to a message, unless it simply arrived.
fn fate(leg: &Leg) -> String {
    match (late_arrival(leg), leg.arrived, leg.fate) {
        (Some(at), ..) => format!(" (arrives at {})", seconds(at)),
        (None, Some(_), _) => String::new(),
        (None, None, Fate::Lost) => " (lost)".to_owned(),
        (None, None, Fate::NoPath) => " (no connection)".to_owned(),
        (None, None, _) => " (has not arrived)".to_owned(),
    }
}
