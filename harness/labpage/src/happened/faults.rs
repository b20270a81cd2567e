//! Selects the faults that a failure report shows, and the messages that those faults affected. In a shrunk run, every
//! remaining fault is necessary for the failure.

use std::collections::BTreeMap;

use labrecord::model::{Event, EventKind, Fate, Micros, seconds};
use labrecord::words::{STALLS, clip};

use super::exchange::{Exchange, SLOW};
use super::group::REACTION;
use super::{Group, Protocol, Step, Subject, Weight};

/// If a run has at most this many faults, the report shows them all. Otherwise it shows a selection. The limit applies
/// separately to each of two categories. One is message faults, and the other is faults in servers and links.
const FEW: usize = 8;

/// The number of late messages that a report shows if the run has more than `FEW` message faults. Only messages for
/// which `Mishap::has_harmed` is `true` are eligible.
const HARMFUL: usize = 2;

/// The number of stalls that a report shows.
const LAST_STALLS: usize = 3;

/// Faults that are injected in the same millisecond share a report line. Their text is clipped to this many characters.
const LONGEST: usize = 175;

/// Returns report lines for the faults that the test injected into servers, clients and links. Faults in the same
/// millisecond share a line.
pub(super) fn injected(subject: &Subject<'_>, protocol: &dyn Protocol) -> Vec<Step> {
    let fault = |event: &Event| match &event.what {
        EventKind::Fault(text) => Some(Step::new(event.at, Weight::Fault, text.clone())),
        _ => None,
    };
    let faults: Vec<Step> = subject.events(subject.run).filter_map(fault).collect();
    let moments: Vec<&[Step]> = faults.chunk_by(|a, b| a.at / 1000 == b.at / 1000).collect();

    // For each server involved in the failure, give high priority to the last fault that paused one of its tasks. A
    // paused task resumes with stale state, and nothing else in the report would reveal that.
    let pause = |fault: &Step| Some((protocol.paused_task(&fault.text)?, fault.at));
    let last_pauses: BTreeMap<usize, Micros> = faults.iter().filter_map(pause).collect();
    let involved = &subject.verdict.subject.servers;

    let step = |together: &&[Step]| {
        let at = together[0].at;
        let is_here = |at: &Micros| together.iter().any(|fault| fault.at == *at);
        let has_pause = involved.iter().filter_map(|server| last_pauses.get(server)).any(is_here);
        let weight = if moments.len() <= FEW || has_pause {
            Weight::Fault
        } else if subject.groups.iter().any(|group| hits_a_holder(group, at)) {
            Weight::Holder
        } else {
            Weight::Context
        };
        let texts: Vec<&str> = together.iter().map(|fault| &*fault.text).collect();
        Step::new(at, weight, format!("test: {}", clip(&texts.join("; "), LONGEST)))
            .clue_if(weight != Weight::Context && last_pauses.values().any(is_here))
    };
    moments.iter().map(step).collect()
}

/// Returns report lines for the last stalls. Shrinking removes those that follow a race, but often keeps earlier ones,
/// because they shift the timing that leads to it.
pub(super) fn stalls(subject: &Subject<'_>) -> Vec<Step> {
    let tracks = subject.run.tracks.iter().filter(|track| track.name == STALLS);
    let mut stalls: Vec<_> = tracks.flat_map(|track| &track.markers).collect();
    stalls.retain(|stall| stall.at <= subject.end);
    stalls.sort_by_key(|stall| stall.at);

    let (earlier, last) = stalls.split_at(stalls.len().saturating_sub(LAST_STALLS));
    let summary = earlier.first().map(|first| {
        let text = format!("the first of {} stalls; only the timeline has them all", stalls.len());
        Step::new(first.at, Weight::Fault, text).filler()
    });
    let lines = last.iter().map(|stall| Step::new(stall.at, Weight::Fault, stall.text.clone()));
    summary.into_iter().chain(lines).collect()
}

/// Returns `true` if a server involved in the failure was affected between `at` and the end of that millisecond. A
/// server is affected when it crashes, starts, pauses or resumes, or when one of its links goes up or down.
fn hits_a_holder(group: &Group<'_>, at: Micros) -> bool {
    use EventKind::{Crashed, Link, Paused, Resumed, Started};
    let later = &group.run.events[group.run.events.partition_point(|event| event.at < at)..];
    later.iter().take_while(|event| event.at / 1000 == at / 1000).any(|event| {
        group.holds(event)
            && matches!(event.what, Crashed | Started | Paused | Resumed | Link { .. })
    })
}

/// Returns `true` if a server started at the same instant as this fault.
pub(super) fn starts_a_server(subject: &Subject<'_>, fault: &Step) -> bool {
    subject.groups.iter().any(|Group { run, .. }| {
        let later = &run.events[run.events.partition_point(|event| event.at < fault.at)..];
        let mut together = later.iter().take_while(|event| event.at == fault.at);
        together.any(|event| event.what == EventKind::Started)
    })
}

/// Returns one report line that summarizes the `faults` missing from `kept`, or `None` if none is missing.
pub(super) fn left_out(mut faults: Vec<Step>, kept: &[Step]) -> Option<Step> {
    faults.retain(|fault| !kept.iter().any(|step| step.repeats(fault)));
    let [first, .., last] = &faults[..] else { return faults.pop() };
    let until = seconds(last.at);
    let text = format!("test: more faults follow until {until}; only the timeline has them all");
    Some(Step::new(first.at, Weight::Fault, text).filler())
}

/// A message that was lost, late or duplicated.
struct Mishap<'a> {
    exchange: Exchange<'a>,
    /// The time at which the message arrived, or the time at which its call began if it never arrived.
    at: Micros,
}

/// Returns report lines for messages that were lost, late or duplicated. There may also be one line for a request whose
/// handler was slow.
pub(super) fn of_messages(subject: &Subject<'_>) -> Vec<Step> {
    let exchanges = subject.exchanges();
    let mut mishaps = Vec::new();
    for &exchange in &exchanges {
        let hit = exchange.legs().filter(|leg| matches!(leg.fate, Fate::Lost | Fate::Late));
        let times = hit.map(|leg| leg.arrived.unwrap_or(exchange.sent()));
        let copies = exchange.call.copies.iter().copied();
        mishaps.extend(times.chain(copies).map(|at| Mishap { exchange, at }));
    }
    mishaps.retain(|mishap| mishap.at <= subject.end);
    mishaps.sort_by_key(|mishap| mishap.at);

    let late = mishaps.iter().filter(|mishap| mishap.at > mishap.exchange.sent());
    let mut steps: Vec<Step> = if mishaps.len() <= FEW {
        mishaps.iter().map(Mishap::quote).collect()
    } else if subject.is_about_clients() {
        let own = late.filter(|mishap| subject.clients.contains(&&*mishap.exchange.caller()));
        own.filter(|mishap| mishap.at >= subject.since).map(Mishap::quote).collect()
    } else {
        late.rev().filter(|mishap| mishap.has_harmed()).take(HARMFUL).map(Mishap::quote).collect()
    };
    if !subject.is_about_clients() {
        steps.extend(exchanges.iter().rev().find_map(held_up));
    }
    steps
}

impl Mishap<'_> {
    fn quote(&self) -> Step {
        // A message that arrived at the wrong time gets higher priority in the report than a lost message, because the
        // mistimed arrival is more informative.
        let weight = if self.at > self.exchange.sent() { Weight::History } else { Weight::Holder };
        self.exchange.quote_arrival(self.at, weight)
    }

    /// Returns `true` if this message changed its receiver's state even though a later message had overtaken it. Such a
    /// change is usually a bug. Returns `false` if the receiver is not involved in the failure.
    fn has_harmed(&self) -> bool {
        let Exchange { group, call } = self.exchange;
        let is_reply = call.reply.as_ref().is_some_and(|reply| reply.arrived == Some(self.at));
        let receiver = if is_reply { call.from } else { call.to };
        let meanwhile = group.arrivals_at(receiver, call.request.sent, self.at - 1);
        let is_overtaken = meanwhile.map(|arrival| arrival.call).any(|other| {
            (other.from, other.to) == (call.from, call.to)
                && other.request.sent >= call.request.sent
        });
        group.holders.contains(&receiver)
            && is_overtaken
            && group.effect(receiver, call, self.at).is_some()
    }
}

/// Returns a report line if the call's handler was slow and changed its server's state just before replying. The call
/// must be between two servers, and the receiver must be involved in the failure. Otherwise returns `None`.
fn held_up(exchange: &Exchange<'_>) -> Option<Step> {
    /// The maximum time between a handler's last state change and its reply.
    const END: Micros = 50;
    let Exchange { group, call } = exchange;
    let replied = call.reply.as_ref()?.sent;
    let is_slow = call.request.arrived? + SLOW < replied;
    if !is_slow || call.from >= group.run.servers || !group.holders.contains(&call.to) {
        return None;
    }
    // A fault does not end this period, because the resumption of the handler is itself recorded as one.
    let from = replied - END;
    let change = group.change(call.to, call, from..from + REACTION)?;
    Some(exchange.quote(Weight::History).with(&format!("just before that, {change}")).clue())
}
