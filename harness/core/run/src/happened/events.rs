//! Quotes faults, operations of clients, tracks, and what servers did.

use std::collections::BTreeMap;

use labrecord::model::{Change, Event, EventKind, Micros, Operation, Role, Track, seconds};

use super::content::clip;
use super::focus::{Focus, Group};
use super::{Line, last};

pub(super) fn of(focus: &Focus<'_>) -> Vec<Line> {
    let mut lines = faults(focus);
    lines.extend(operations(focus));
    lines.extend(tracks(focus));
    for group in focus.groups.iter().filter(|group| !group.servers.is_empty()) {
        let mut events = Vec::new();
        if group.run.verdict.is_some() || focus.is_about_clients() {
            events.extend(snapshots(focus, group));
        }
        // Other groups have worked as far as the check knows.
        if group.run.verdict.is_some() {
            lines.extend(leaders(focus, group));
            events.extend(steps(focus, group));
        }
        // Several can have the same time.
        events.sort_by_key(|event| group.run.events.element_offset(event));
        lines.extend(events.into_iter().filter_map(|event| quote(group, event)));
    }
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
        let all = own(focus, group).filter(|event| event.what == EventKind::Crashed);
        let latest: BTreeMap<_, _> = all.map(|crash| (crash.server, (crash, group))).collect();
        crashes.extend(latest.into_values());
    }
    crashes.sort_by_key(|(crash, _)| crash.at);
    for (crash, group) in
        last(2, crashes.into_iter()).into_iter().filter(|(crash, _)| crash.at < since)
    {
        let start = own(focus, group).find(|event| {
            event.what == EventKind::Started && event.server == crash.server && event.at >= crash.at
        });
        let restart = start.map(|start| format!(", and restarts at {}", seconds(start.at)));
        lines.extend(
            quote(group, crash)
                .map(|line| Line { text: line.text + &restart.unwrap_or_default(), ..line }),
        );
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

/// Returns the last servers that were seen to lead, by their views or by `get_state`.
fn leaders(focus: &Focus<'_>, group: &Group<'_>) -> Vec<Line> {
    let leads = |at, server, term| Line {
        at,
        text: format!("{} is seen to lead T{term}", group.peer(server)),
    };
    let elected = group.run.elected.iter().filter(|elected| elected.at <= focus.end);
    let mut lines: Vec<Line> = elected.map(|it| leads(it.at, it.server, it.term)).collect();

    let mut terms = BTreeMap::new();
    for event in focus.events(group.run) {
        let Some((server, change)) = seen_change(group, event) else { continue };
        terms.extend(change.term.map(|term| (server, term)));
        if change.role == Some(Role::Leader) {
            lines.extend(terms.get(&server).map(|term| leads(event.at, server, *term)));
        }
    }
    last(if focus.verdict.subject.index.is_some() { 4 } else { 2 }, lines.into_iter())
}

/// Returns the last snapshot that a service has taken, and the last that one has received.
fn snapshots<'a>(focus: &Focus<'a>, group: &Group<'a>) -> Vec<&'a Event> {
    let events = || own(focus, group);
    let taken = events().rfind(|event| matches!(event.what, EventKind::Snapshot { .. }));
    let received = || events().filter(|event| matches!(event.what, EventKind::Installed { .. }));
    let before = received().rfind(|event| Some(event.at) <= focus.earlier_end());
    [taken, before, received().next_back()].into_iter().flatten().collect()
}

/// Returns what happened to the index or in the term of the failure, and the last steps of its servers.
fn steps<'a>(focus: &Focus<'a>, group: &Group<'a>) -> Vec<&'a Event> {
    let subject = &focus.verdict.subject;
    let mut events = match (subject.index, subject.term) {
        (Some(index), _) => at_index(focus, group, index),
        (None, Some(term)) => votes(focus, group, term),
        (None, None) => Vec::new(),
    };
    let own = || own(focus, group);
    if !focus.is_about_clients() {
        events.extend(own().rfind(|event| matches!(event.what, EventKind::Applied { .. })));
        if subject.index.is_none() {
            events.extend(own().rfind(|event| matches!(event.what, EventKind::Command { .. })));
        }
        events.extend(last(2, own().filter(|event| matches!(event.what, EventKind::Log { .. }))));
    }
    events
}

/// Returns, for each of the last entries at an index, when it was accepted and when it was first applied; and when a
/// view first showed the index as committed.
fn at_index<'a>(focus: &Focus<'a>, group: &Group<'a>, wanted: u64) -> Vec<&'a Event> {
    let mut found: Vec<&Event> = Vec::new();
    for event in focus.events(group.run) {
        if let EventKind::Command { index, .. } | EventKind::Applied { index, .. } = event.what
            && index == wanted
            && !found.iter().any(|known| known.what == event.what)
        {
            found.push(event);
        }
    }
    let commit = focus.events(group.run).find(|event| {
        seen_change(group, event).is_some_and(|(_, change)| change.commit >= Some(wanted))
    });
    commit.into_iter().chain(last(4, found.into_iter())).collect()
}

/// Returns the last votes that views have shown in a term.
fn votes<'a>(focus: &Focus<'a>, group: &Group<'a>, wanted: u64) -> Vec<&'a Event> {
    let mut terms = BTreeMap::new();
    let mut votes = Vec::new();
    for event in focus.events(group.run) {
        let Some((server, change)) = seen_change(group, event) else { continue };
        terms.extend(change.term.map(|term| (server, term)));
        if change.vote >= Some(0) && terms.get(&server) == Some(&wanted) {
            votes.push(event);
        }
    }
    last(5, votes.into_iter())
}

/// Returns the events of the servers that are concerned.
fn own<'a>(focus: &Focus<'a>, group: &Group<'a>) -> impl DoubleEndedIterator<Item = &'a Event> {
    let is_own =
        |event: &&Event| event.server.is_some_and(|server| group.servers.contains(&server));
    focus.events(group.run).filter(is_own)
}

/// Returns a change of state, unless it may have been inferred from messages.
fn seen_change<'a>(group: &Group<'_>, event: &'a Event) -> Option<(usize, &'a Change)> {
    let EventKind::State(change) = &event.what else { return None };
    Some((event.server.filter(|server| group.run.shows(*server))?, change))
}

fn quote(group: &Group<'_>, event: &Event) -> Option<Line> {
    let server = event.server?;
    let name = group.peer(server);
    let text = match &event.what {
        EventKind::Snapshot { index } => format!("the service of {name} calls snapshot(i{index})"),
        EventKind::Installed { index, term } => {
            format!("{name} applies a snapshot up to T{term}:i{index}")
        }
        EventKind::Log { topic, text } => format!("logged on {name}: [{topic}] {}", clip(text, 90)),
        // A view does not show in which role the server has committed.
        EventKind::State(Change { role: Some(_), commit: Some(commit), .. }) => {
            format!("{name} has committed up to i{commit} by now")
        }
        other => group.prefix() + other.describe(server)?.trim_end(),
    };
    Some(Line { at: event.at, text })
}
