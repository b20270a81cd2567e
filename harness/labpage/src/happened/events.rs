//! Selects the steps to quote from client operations, timeline tracks, and the log output of the servers involved.

use std::collections::BTreeMap;

use labrecord::Verdict;
use labrecord::model::{Event, EventKind, Operation, Run, Track, seconds};
use labrecord::words::{STALLS, SUBJECT, clip};

use super::subject::whole_tracks;
use super::{BLOCKED, EXITED, FULL, Group, Step, Subject, UNAPPLIED, Weight};

/// The last `RECENT` steps of a timeline track count as recent. Older steps may get the lowest priority in the report.
const RECENT: usize = 11;

/// This many of the recent steps get the highest priority.
const LAST: usize = 4;

/// If a failure names no timeline track, the report quotes from all tracks. It does so only if the run has at most this
/// many tracks.
const FEW_TRACKS: usize = 4;

pub(super) fn of(subject: &Subject<'_>) -> Vec<Step> {
    let mut steps = operations(subject);
    steps.extend(tracks(subject));
    for group in &subject.groups {
        let unsent =
            group.logged(FULL).filter(|(event, _)| group.holds(event) && event.at <= subject.end);
        // One line for each place in the code, so that a channel that is often full does not hide another.
        let last: BTreeMap<_, _> = unsent.map(|(event, text)| (text, event)).collect();
        steps.extend(last.into_iter().filter_map(|(text, event)| {
            let text = format!("on {}, {text}", group.peer(event.server?));
            Some(group.step(event.server?, event.at, Weight::History, text).clue())
        }));
    }
    if !subject.is_about_clients() && subject.tracks.is_empty() {
        for group in &subject.groups {
            let own = subject.events(group.run).rev().filter(|event| group.holds(event));
            steps.extend(own.filter_map(|event| logged(group, event)).take(2));
        }
    }
    steps
}

fn operations(subject: &Subject<'_>) -> Vec<Step> {
    let Subject { run, operations, .. } = subject;
    // The failed check has already described these.
    let mut steps: Vec<Step> =
        operations.iter().map(|op| quote(run, op, Weight::Decisive).filler()).collect();
    let Some(wrong) = operations.first() else { return steps };

    let earlier = || run.operations.iter().rev().filter(|op| op.from < wrong.from);
    let previous = earlier().find(|op| op.client == wrong.client);
    let writes = earlier().filter(|op| op.key == wrong.key && !op.reads).take(2);
    // If no operation is known to contradict a wrong one, the last writes to its key are the suspects.
    let are_suspects = subject.verdict.kind == Verdict::Safety && operations.len() == 1;
    let write = |op| quote(run, op, Weight::Holder).clue_if(are_suspects);
    steps.extend(writes.filter(|op| Some(*op) != previous).map(write));
    if let Some(previous) = previous {
        // If the client's previous operation was still running, that overlap is a likely cause of the wrong answer. Two
        // operations that wait in the same place in the solution can receive each other's results.
        steps.push(if previous.to.is_none_or(|to| to > wrong.from) {
            let remark =
                format!("it had not returned when the one of {} began", seconds(wrong.from));
            quote(run, previous, Weight::Decisive).with(&remark).clue()
        } else {
            quote(run, previous, Weight::Holder)
        });
    }
    steps
}

pub(super) fn quote(run: &Run, operation: &Operation, weight: Weight) -> Step {
    let Operation { client, call, answer, from, to, .. } = operation;
    let outcome = match (answer, to) {
        (Some(answer), Some(to)) => format!("returns {answer} at {}", seconds(*to)),
        (None, Some(to)) => format!("returns at {}", seconds(*to)),
        (_, None) => "has no result".to_owned(),
    };
    let peer = run.peers.iter().position(|peer| peer == client);
    let operation = run.operations.element_offset(operation);
    Step { peer, operation, ..Step::new(*from, weight, format!("{client}: {call} {outcome}")) }
}

fn tracks(subject: &Subject<'_>) -> Vec<Step> {
    let mut steps = Vec::new();
    for track in &subject.tracks {
        let mut own = entries(track, Weight::History, true);
        // Give old steps the lowest priority, `Context`. There are two cases:
        // - A wrong answer contradicts other operations. Steps before the earliest operation involved did no harm.
        // - For any other failure, steps long before the end of the track were probably harmless.
        let older = match subject.operations[..] {
            [_, _, ..] => 0..own.partition_point(|step| step.at < subject.since),
            _ => 1..own.len().saturating_sub(RECENT),
        };
        for step in own.get_mut(older).unwrap_or_default() {
            step.weight = Weight::Context;
        }
        // The last changes to what the failure is about come before any fault.
        let last = own
            .iter_mut()
            .rev()
            .filter(|step| step.at <= subject.end && step.weight == Weight::History);
        last.take(LAST).for_each(|step| step.weight = Weight::Decisive);
        steps.extend(own);
    }
    if subject.tracks.is_empty() && whole_tracks(subject.run).count() <= FEW_TRACKS {
        for track in whole_tracks(subject.run) {
            steps.extend(entries(track, Weight::History, false).into_iter().rev().take(4));
        }
    }
    let weight = if subject.tracks.is_empty() { Weight::Holder } else { Weight::Context };
    for track in subject.run.tracks.iter().filter(|track| track.name != STALLS) {
        if track.server.is_some_and(|server| subject.verdict.subject.servers.contains(&server)) {
            steps.extend(entries(track, weight, false).into_iter().rev().take(2));
        }
    }
    steps
}

/// Returns one line for the gaps that `quoted` leaves in the subject's tracks. Without it, a step that did not fit would
/// look like one that never happened.
pub(super) fn left_out(subject: &Subject<'_>, quoted: &[Step]) -> Option<Step> {
    let is_missing = |step: &Step| !quoted.iter().any(|known| known.repeats(step));
    let told = subject.markers().into_iter().skip_while(is_missing);
    let mut missing: Vec<_> =
        told.filter(|step| step.at <= subject.end && is_missing(step)).collect();
    let [first, .., last] = &missing[..] else { return missing.pop() };
    let text =
        format!("(steps are left out from here to {}; the timeline has them)", seconds(last.at));
    Some(Step::new(first.at, Weight::History, text).filler())
}

/// Returns a step for each of a track's markers, or for each span if it has no markers. If several markers have the
/// same text, only the first two are kept. The markers of a track that the failure is about do not repeat its name.
pub(super) fn entries(track: &Track, weight: Weight, is_subject: bool) -> Vec<Step> {
    let server = track.server.map_or_default(|server| format!(" of S{server}"));
    let name = if is_subject && !track.markers.is_empty() {
        ""
    } else {
        &format!("[{}{server}] ", track.name)
    };
    let step = |at, text: &str| Step::new(at, weight, format!("{name}{text}"));
    let mut steps: Vec<Step> = Vec::new();
    for next in track.markers.iter().map(|marker| step(marker.at, &marker.text)) {
        if steps.iter().filter(|known| known.text == next.text).count() < 2 {
            steps.push(next);
        }
    }
    for span in track.spans.iter().filter(|_| track.markers.is_empty()) {
        let until = span.to.map_or_default(|to| format!(", until {}", seconds(to)));
        steps.push(step(span.from, &format!("{}{until}", span.label)));
    }
    steps.sort_by_key(|step| step.at);
    steps
}

/// Quotes a line from a server's log output. Returns `None` for other events, and for the harness's own topics.
fn logged(group: &Group<'_>, event: &Event) -> Option<Step> {
    let EventKind::Log { topic, text } = &event.what else { return None };
    let text = format!("logged on {}: [{topic}] {}", group.peer(event.server?), clip(text, 90));
    (![SUBJECT, BLOCKED, EXITED, FULL, UNAPPLIED, "process"].contains(&&**topic))
        .then_some(Step::new(event.at, Weight::Context, text))
}
