//! Quotes faults, operations of clients, and tracks.

use std::collections::BTreeMap;

use labrecord::model::{Event, EventKind, Micros, Operation, Track, seconds};
use labrecord::words::clip;

use super::focus::{Focus, Group};
use super::{Line, Quote, last};

pub(super) fn of(focus: &Focus<'_>) -> Vec<Line> {
    let mut lines = faults(focus);
    lines.extend(operations(focus));
    lines.extend(tracks(focus));
    lines
}

/// Returns the last faults, and the last crashes of two servers if they are not among those.
fn faults(focus: &Focus<'_>) -> Vec<Line> {
    let all = focus.events(focus.run).filter_map(|event| match &event.what {
        // A run begins by starting and connecting its servers.
        EventKind::Fault(text) if event.at >= 1000 && focus.is_concerned_by(text) => {
            Some(Line { at: event.at, text: text.clone() })
        }
        _ => None,
    });
    let all: Vec<Line> = all.collect();
    let together = all.chunk_by(|a, b| a.at / 1000 == b.at / 1000).map(|faults| {
        let texts: Vec<&str> = faults.iter().map(|fault| &*fault.text).collect();
        Line { at: faults[0].at, text: format!("test: {}", clip(&texts.join(", "), 280)) }
    });
    let mut lines = last(4, together.clone());
    let since = lines.first().map_or(Micros::MAX, |line| line.at);
    lines.extend(last(2, together.filter(|line| Some(line.at) <= focus.earlier_end())));

    let mut crashes = Vec::new();
    for group in &focus.groups {
        let all = focus.of_servers(group).filter(|event| event.what == EventKind::Crashed);
        let latest: BTreeMap<_, _> = all.map(|crash| (crash.server, (crash, group))).collect();
        crashes.extend(latest.into_values());
    }
    crashes.sort_by_key(|(crash, _)| crash.at);
    for (crash, group) in
        last(2, crashes.into_iter()).into_iter().filter(|(crash, _)| crash.at < since)
    {
        let start = focus.of_servers(group).find(|event| {
            event.what == EventKind::Started && event.server == crash.server && event.at >= crash.at
        });
        let restart = start.map(|start| format!(", and restarts at {}", seconds(start.at)));
        let name = crash.server.map(|server| group.peer(server)).unwrap_or_default();
        let text = format!("{name} crashes{}", restart.unwrap_or_default());
        lines.push(Line { at: crash.at, text });
    }
    lines
}

/// Returns the operations in the focus, the last writes to the key of the first, and what its client did before.
fn operations(focus: &Focus<'_>) -> Vec<Line> {
    let Some(first) = focus.operations.first() else { return Vec::new() };
    let all = || focus.run.operations.iter();
    let end = first.to.unwrap_or(focus.end);
    let mut shown = focus.operations.clone();
    shown.extend(focus.previous_operation());
    shown.extend(last(2, all().filter(|op| op.key == first.key && !op.reads && op.from <= end)));

    let line = |Operation { client, call, answer, from, to, .. }: &Operation| {
        let outcome = match (answer, to) {
            (Some(answer), Some(to)) => format!("returns {answer} at {}", seconds(*to)),
            (None, Some(to)) => format!("returns at {}", seconds(*to)),
            (_, None) => "has no result".to_owned(),
        };
        Line { at: *from, text: format!("{client}: {call} {outcome}") }
    };
    shown.into_iter().map(line).collect()
}

/// Returns the last entries of the tracks that the check has named, and of those of its servers.
fn tracks(focus: &Focus<'_>) -> Vec<Line> {
    let mut named: Vec<Line> = focus.tracks().flat_map(|track| entries(focus, track)).collect();
    named.sort_by_key(|line| line.at);
    // Of entries that say the same, the last one is enough.
    let latest: BTreeMap<String, Micros> =
        named.iter().map(|line| (line.text.clone(), line.at)).collect();
    named.retain(|line| latest[&line.text] == line.at);
    let mut lines = last(8, named.into_iter());

    let servers = last(2, focus.verdict.subject.servers.iter());
    for track in &focus.run.tracks {
        if track.server.is_some_and(|server| servers.contains(&&server)) {
            lines.extend(last(2, entries(focus, track).into_iter()));
        }
    }
    lines
}

/// Returns the markers of a track; if it has none, its last spans.
fn entries(focus: &Focus<'_>, track: &Track) -> Vec<Line> {
    let server = track.server.map(|server| format!(" of S{server}")).unwrap_or_default();
    let line = |at, text: &str| Line { at, text: format!("[{}{server}] {text}", track.name) };
    let mut lines: Vec<Line> = track.markers.iter().map(|it| line(it.at, &it.text)).collect();
    if lines.is_empty() {
        for span in &track.spans {
            let until = span.to.map(|to| format!(", until {}", seconds(to))).unwrap_or_default();
            lines.push(line(span.from, &format!("{}{until}", span.label)));
        }
    }
    lines.retain(|line| line.at <= focus.end);
    if track.markers.is_empty() { last(3, lines.into_iter()) } else { lines }
}

/// Returns the last lines that the servers of a group have logged, if the failure is theirs.
pub(super) fn logged(focus: &Focus<'_>, group: &Group<'_>) -> Vec<Quote> {
    if group.run.verdict.is_none() || focus.is_about_clients() {
        return Vec::new();
    }
    let quote = |event: &Event| {
        let EventKind::Log { topic, text } = &event.what else { return None };
        let name = group.peer(event.server?);
        Some(group.quote(event, format!("logged on {name}: [{topic}] {}", clip(text, 90))))
    };
    last(2, focus.of_servers(group).filter_map(quote))
}
