//! Quotes the steps of Raft that concern a failure: leaders, votes, entries and snapshots.

use std::collections::BTreeMap;

use labrecord::model::{Change, Event, EventKind, Role};
use labrun::happened::{Focus, Group, Quote, last};

pub(crate) fn of<'a>(focus: &Focus<'a>, group: &Group<'a>) -> Vec<Quote> {
    let (mut quotes, mut events) = (Vec::new(), Vec::new());
    if group.run.verdict.is_some() || focus.is_about_clients() {
        events.extend(snapshots(focus, group));
    }
    // Other groups have worked as far as the check knows.
    if group.run.verdict.is_some() {
        quotes.extend(leaders(focus, group));
        events.extend(steps(focus, group));
    }
    quotes.extend(events.into_iter().filter_map(|event| quote(group, event)));
    quotes
}

/// Returns the last servers that were seen to lead, by their views or by `get_state`.
fn leaders(focus: &Focus<'_>, group: &Group<'_>) -> Vec<Quote> {
    let leads = |at, server, term| Quote {
        at,
        event: None,
        text: format!("{} is seen to lead T{term}", group.peer(server)),
    };
    let elected = group.run.elected.iter().filter(|elected| elected.at <= focus.end);
    let mut quotes: Vec<Quote> = elected.map(|it| leads(it.at, it.server, it.term)).collect();

    let mut terms = BTreeMap::new();
    for event in focus.events(group.run) {
        let Some((server, change)) = seen_change(group, event) else { continue };
        terms.extend(change.term.map(|term| (server, term)));
        if change.role == Some(Role::Leader) {
            quotes.extend(terms.get(&server).map(|term| leads(event.at, server, *term)));
        }
    }
    last(if focus.verdict.subject.index.is_some() { 4 } else { 2 }, quotes.into_iter())
}

/// Returns the last snapshot that a service has taken, and the last that one has received.
fn snapshots<'a>(focus: &Focus<'a>, group: &Group<'a>) -> Vec<&'a Event> {
    let events = || focus.of_servers(group);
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
    let own = || focus.of_servers(group);
    if !focus.is_about_clients() {
        events.extend(own().rfind(|event| matches!(event.what, EventKind::Applied { .. })));
        if subject.index.is_none() {
            events.extend(own().rfind(|event| matches!(event.what, EventKind::Command { .. })));
        }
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

/// Returns a change of state, unless it may have been inferred from messages.
fn seen_change<'a>(group: &Group<'_>, event: &'a Event) -> Option<(usize, &'a Change)> {
    let EventKind::State(change) = &event.what else { return None };
    Some((event.server.filter(|server| group.run.shows(*server))?, change))
}

fn quote(group: &Group<'_>, event: &Event) -> Option<Quote> {
    let server = event.server?;
    let name = group.peer(server);
    let text = match &event.what {
        EventKind::Snapshot { index } => format!("the service of {name} calls snapshot(i{index})"),
        EventKind::Installed { index, term } => {
            format!("{name} applies a snapshot up to T{term}:i{index}")
        }
        // A view does not show in which role the server has committed.
        EventKind::State(Change { role: Some(_), commit: Some(commit), .. }) => {
            format!("{name} has committed up to i{commit} by now")
        }
        other => group.prefix() + other.describe(server)?.trim_end(),
    };
    Some(group.quote(event, text))
}

#[cfg(test)]
mod tests {
    use labrecord::model::{FailureReport, Run};

    use super::*;

    /// Returns the block `happened` for these events of S0. `derived` are the servers without a view.
    fn happened(events: &[EventKind], derived: Vec<usize>) -> Option<String> {
        let event = |what| Event { at: 0, server: Some(0), task: None, what };
        let events = events.iter().cloned().map(event).collect();
        let (peers, verdict) = (vec!["S0".to_owned()], Some(FailureReport::default()));
        let run = Run { servers: 1, peers, verdict, events, derived, ..Run::default() };
        labrun::happened::of(&run, &crate::RAFT)
    }

    #[test]
    fn a_state_that_was_inferred_is_not_quoted() {
        let change = Change { term: Some(3), role: Some(Role::Leader), ..Change::default() };
        let events = [EventKind::State(change)];
        assert_eq!(happened(&events, vec![]).unwrap(), "0.000 s  S0 is seen to lead T3");
        assert_eq!(happened(&events, vec![0]), None);
    }

    #[test]
    fn events_of_one_instant_keep_their_order() {
        let applied = EventKind::Applied { index: 6, term: 1, command: "x".to_owned() };
        let lines = "0.000 s  S0 applies T1:i6 x\n0.000 s  the service of S0 calls snapshot(i6)";
        assert_eq!(happened(&[applied, EventKind::Snapshot { index: 6 }], vec![]).unwrap(), lines);
    }
}
