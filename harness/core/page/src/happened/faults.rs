//! The faults of a run, with the messages and tasks that they hit. Those that shrinking has left are necessary.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::ptr;

use labrecord::model::{Call, Event, EventKind, Fate, Micros, seconds};
use labrecord::words::{clip, list};

use super::calls::SLOW;
use super::subject::mentions;
use super::{Group, Step, Subject, Weight};

/// If a run has at most this many faults of servers and links, or of messages, all of them are quoted.
const FEW: usize = 8;

/// Of more, this many late messages are quoted that have changed a holder.
const HARMFUL: usize = 2;

/// What the line of a fault begins with.
const TEST: &str = "test: ";

/// What follows a fault that is repeated.
const AGAIN: &str = "; the test does this several times, until ";

/// A call that a fault has hit, with its group and the time.
type Hit<'a> = (&'a Group<'a>, &'a Call, Micros);

pub(super) fn of(subject: &Subject<'_>) -> Vec<Step> {
    let mut steps = injected(subject);
    steps.extend(held_up(subject));
    let mut hit = Vec::new();
    for group in &subject.groups {
        hit.extend(
            group.run.calls.iter().flat_map(|call| moments(call).map(move |at| (group, call, at))),
        );
    }
    hit.retain(|(.., at)| *at <= subject.end);
    hit.sort_by_key(|(.., at)| *at);
    let mut harmful = 0;
    for &(group, call, at) in hit.iter().rev() {
        let is_reply = call.reply.as_ref().is_some_and(|it| it.arrived == Some(at));
        let receiver = if is_reply { call.from } else { call.to };
        let is_own = subject.has_client(&group.run.peers[call.from]) && at >= subject.since;
        // As a rule, a message that a later one has overtaken changes nothing.
        let has_harmed = || {
            group.holders.contains(&receiver)
                && !subject.is_about_clients()
                && group.effect(receiver, call, at).is_some()
                && group.is_overtaken(call, receiver, at)
        };
        if hit.len() <= FEW {
            steps.extend(necessary(subject, &hit, (group, call, at)));
        } else if at > call.request.sent && is_own {
            let weight = if subject.tracks.is_empty() { Weight::Life } else { Weight::Context };
            steps.push(subject.message(group, call, at, weight));
        } else if at > call.request.sent && harmful < HARMFUL && has_harmed() {
            harmful += 1;
            steps.push(subject.message(group, call, at, Weight::Life));
        }
    }
    steps
}

/// Quotes one of a few faults of messages. Of three or more lost calls on a link, the first stands for all.
fn necessary(subject: &Subject<'_>, all: &[Hit<'_>], (group, call, at): Hit<'_>) -> Option<Step> {
    let mut step = subject.message(group, call, at, Weight::Fault);
    let is_alike = |(other, it, _): &&Hit<'_>| {
        ptr::eq(*other, group) && (it.from, it.to) == (call.from, call.to) && is_lost(it)
    };
    let lost: Vec<&Hit<'_>> = all.iter().filter(is_alike).collect();
    if let ([(_, first, _), _, .., (.., last)], true) = (&lost[..], is_lost(call)) {
        let (more, until) = (lost.len() - 1, seconds(*last));
        let _ = write!(step.text, "; {more} more calls on this link lose a message until {until}");
        return ptr::eq(*first, call).then_some(step);
    }
    Some(step)
}

/// Returns the last request of another server whose handler took long on a holder, and has changed it at the end.
fn held_up(subject: &Subject<'_>) -> Option<Step> {
    /// A handler replies within this time after its last change.
    const END: Micros = 50;
    let group =
        subject.groups.iter().find(|it| it.run.verdict.is_some() && !subject.is_about_clients())?;
    let calls = group.run.calls.iter().rev();
    calls.filter(|call| call.from < group.run.servers && group.holders.contains(&call.to)).find_map(
        |call| {
            let (arrived, replied) = (call.request.arrived?, call.reply.as_ref()?.sent);
            let effect = (arrived + SLOW < replied)
                .then(|| group.effect(call.to, call, replied - END))??;
            let step = subject.message(group, call, call.request.sent, Weight::Life);
            Some(Step { text: format!("{}; just before that, {effect}", step.text), ..step })
        },
    )
}

/// Returns `true` if a message of this call was lost, and none was late or repeated.
fn is_lost(call: &Call) -> bool {
    let mut legs = call.reply.iter().chain([&call.request]);
    moments(call).count() == 1 && legs.any(|leg| leg.fate == Fate::Lost)
}

/// Returns when a call was sent if a message of it was lost, and when its late messages and copies arrived.
fn moments(Call { request, reply, copies, .. }: &Call) -> impl Iterator<Item = Micros> {
    let legs = [request].into_iter().chain(reply).filter_map(|leg| match leg.fate {
        Fate::Lost => Some(request.sent),
        Fate::Late => leg.arrived.or(Some(request.sent)),
        _ => None,
    });
    legs.chain(copies.iter().copied())
}

/// Returns what the test has done to servers, clients and links: a step for each millisecond, or for several that are alike.
fn injected(subject: &Subject<'_>) -> Vec<Step> {
    let mut all: Vec<(Micros, String)> = Vec::new();
    for event in subject.events(subject.run) {
        let (EventKind::Fault(text), at) = (&event.what, event.at) else { continue };
        // A group begins by connecting its servers.
        let is_new = |server: &str| {
            !server.starts_with('C') && !all.iter().any(|(_, it)| mentions(it, server))
        };
        if text.strip_prefix("connect ").is_some_and(is_new) {
            continue;
        }
        let text = without_links(text);
        let began =
            text.strip_prefix("ended: ").and_then(|text| all.iter_mut().rfind(|it| it.1 == text));
        match began {
            Some((_, began)) => began.extend([" until ", &seconds(at)]),
            None => all.push((at, text)),
        }
    }
    let mut steps: Vec<Step> = Vec::new();
    for faults in all.chunk_by(|a, b| a.0 / 1000 == b.0 / 1000) {
        let at = faults[0].0;
        let hit = subject.groups.iter().find_map(|group| interrupted(subject, group, at));
        let text = format!("{TEST}{}{}", clip(&joined(faults), 170), hit.unwrap_or_default());
        match steps.last_mut().filter(|it| {
            it.text.strip_prefix(&text).is_some_and(|it| it.is_empty() || it.starts_with(AGAIN))
        }) {
            Some(last) => last.text = format!("{text}{AGAIN}{}", seconds(at)),
            None => steps.push(Step::new(at, Weight::Fault, text)),
        }
    }
    if steps.len() > FEW {
        let holders = subject.groups.iter().flat_map(|it| it.holders.iter().map(|n| it.peer(*n)));
        let holders: Vec<String> = holders.collect();
        for Step { weight, text, .. } in &mut steps {
            let is_severe =
                ["crash", "start", "connect", "pause"].iter().any(|it| text.contains(it));
            let hits = text.contains("partition")
                || (is_severe && holders.iter().any(|it| mentions(text, it)));
            *weight = if hits { Weight::Holder } else { Weight::Context };
        }
    }
    steps
}

/// Joins faults as in `crash S0 and S1, restart and connect S0`.
fn joined(faults: &[(Micros, String)]) -> String {
    let mut actions: Vec<(String, String)> = Vec::new();
    for (_, text) in faults {
        let (verb, object) = text.rsplit_once(' ').unwrap_or_default();
        match actions.last_mut() {
            Some(last) if verb == "connect" && last.0 == "restart" && last.1 == object => {
                last.0 += " and connect";
            }
            _ if ["crash", "restart", "connect", "disconnect"].contains(&verb) => {
                actions.push((verb.to_owned(), object.to_owned()));
            }
            _ => actions.push((String::new(), text.clone())),
        }
    }
    let alike = actions.chunk_by(|a, b| a.0 == b.0 && !a.0.is_empty());
    let words =
        alike.map(|it| format!("{} {}", it[0].0, list(it.iter().map(|(_, object)| object))));
    words.map(|text| text.trim().to_owned()).collect::<Vec<_>>().join(", ")
}

/// Says links in words, and replaces a long list by their number, and the servers between which they are.
fn without_links(text: &str) -> String {
    let (links, others): (Vec<&str>, Vec<&str>) =
        text.split(' ').partition(|word| word.contains('>'));
    if !text.contains("on the links") {
        return text.to_owned();
    } else if links.len() <= 4 {
        let each = list(links.iter().map(|link| format!("from {}", link.replace('>', " to "))));
        return others.join(" ").replace("on the links", &each);
    }
    let servers: BTreeSet<&str> = links.iter().flat_map(|link| link.split('>')).collect();
    let hub = servers.iter().find(|server| links.iter().all(|link| mentions(link, server)));
    let place =
        hub.map_or_else(|| format!("among {}", list(&servers)), |hub| format!("from or to {hub}"));
    others.join(" ").replace("the links", &format!("{} links {place}", links.len()))
}

/// Says what a server was doing that has crashed or was paused in this millisecond: a request of the subject, or a span.
fn interrupted(subject: &Subject<'_>, group: &Group<'_>, at: Micros) -> Option<String> {
    let events = &group.run.events[group.run.events.partition_point(|event| event.at < at)..];
    let stops = |event: &&Event| matches!(event.what, EventKind::Crashed | EventKind::Paused);
    let stop = events.iter().take_while(|event| event.at / 1000 == at / 1000).find(stops)?;
    let (server, name) = (stop.server?, group.peer(stop.server?));

    let tracks = group.run.tracks.iter().filter(|track| track.server == Some(server));
    let mut spans = tracks.flat_map(|track| &track.spans);
    if let Some(span) = spans.find(|it| it.from < at && it.to.is_none_or(|to| to >= at)) {
        return Some(format!(" ({name} at that time: {})", span.label));
    }
    let arrived = &group.arrivals[..group.arrivals.partition_point(|it| it.0 <= stop.at)];
    let recent = arrived.iter().rev().take_while(|it| it.0 + 1_000_000 > at);
    let mut calls = recent.map(|it| &group.run.calls[it.2]).filter(|call| call.to == server);
    let open = calls.find(|call| {
        subject.has_client(&group.run.peers[call.from])
            && call.reply.as_ref().is_none_or(|reply| reply.sent > stop.at)
    })?;
    Some(format!(" ({name} has not answered {})", group.peer(open.from)))
}

/// Returns a step that stands for the faults which are not among these steps, if there are any.
pub(super) fn left_out(subject: &Subject<'_>, kept: &[Step]) -> Option<Step> {
    let mut others = injected(subject);
    others.retain(|fault| !kept.iter().any(|step| step.at == fault.at && step.text == fault.text));
    let [first, .., last] = &others[..] else { return others.pop() };
    let text = format!(
        "{TEST}more faults follow until {}; only the timeline has them all",
        seconds(last.at)
    );
    Some(Step { text, ..first.clone() })
}
