//! Compares what is read in the messages of a server with the states that its view has shown.

use std::collections::BTreeSet;

use timeline::Run;
use timeline::fields::Entry;
use timeline::model::{EventKind, Role};
use timeline::replay::{Replay, Server};
use timeline::rules::{Finding, Rule};

/// Something that was true of a server at some time. It is not observed while its lock is held, so times do not count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fact {
    InTerm(u64),
    Leads(u64),
    Votes { term: u64, candidate: usize },
    Holds(Entry),
    Commits(u64),
}

/// Returns the facts about each server in the states of a run, be they observed or derived.
fn shown(run: &Run) -> BTreeSet<(usize, Fact)> {
    let initial = [Fact::InTerm(0), Fact::Holds((0, 0)), Fact::Commits(0)];
    let mut facts: BTreeSet<_> =
        (0..run.servers).flat_map(|server| initial.map(|fact| (server, fact))).collect();
    let mut replay = Replay::new(run.servers);
    for event in &run.events {
        let Some(server) = event.server.filter(|server| *server < run.servers) else { continue };
        let committed = replay.servers[server].memory.commit;
        replay.step(event);
        let (change, state) = match (&event.what, &replay.servers[server]) {
            (EventKind::State(change), now) => (change, &now.memory),
            (EventKind::Saved { disk: Some(change), .. }, Server { disk: Some(disk), .. }) => {
                (change, disk)
            }
            _ => continue,
        };
        let term = state.term;
        let mut new = vec![Fact::InTerm(term), Fact::Holds(state.base)];
        new.extend((committed..=state.commit).map(Fact::Commits));
        new.extend((state.role == Role::Leader).then_some(Fact::Leads(term)));
        new.extend(state.vote.map(|candidate| Fact::Votes { term, candidate }));
        if let Some((kept, terms)) = &change.log {
            new.extend((kept + 1..).zip(terms.iter().copied()).map(Fact::Holds));
        }
        facts.extend(new.into_iter().map(|fact| (server, fact)));
    }
    facts
}

/// Returns the facts that the requests of a run state about their senders.
fn said(run: &Run) -> BTreeSet<(usize, Fact)> {
    let mut facts = BTreeSet::new();
    for (call, [request, _]) in timeline::readings(run) {
        let named = request.prev.or(request.last).or(request.snapshot);
        let mut new: Vec<Fact> = named.map(Fact::Holds).into_iter().collect();
        new.extend(request.commit.map(Fact::Commits));
        if let (Some((prev, _)), Some(terms)) = (request.prev, &request.entries) {
            new.extend((prev + 1..).zip(terms.iter().copied()).map(Fact::Holds));
        }
        facts.extend(new.into_iter().map(|fact| (run.calls[call].from, fact)));
    }
    facts
}

/// Returns the first fact that is inferred without a view, and that the view has never shown.
pub(super) fn first_false(with_view: &Run, without_view: &Run) -> Option<String> {
    let inferred = &shown(without_view) | &said(without_view);
    let (server, fact) = *inferred.difference(&shown(with_view)).next()?;
    Some(format!("S{server}: {fact:?}"))
}

/// Returns `true` if a follower is said to apply an entry too early, and no other view had shown it as committed.
pub(super) fn applies_uncommitted(with_view: &Run, found: &Finding) -> bool {
    let mut before = with_view.events.iter().take_while(|event| event.at <= found.at);
    found.rule == Rule::Stored
        && found.role != Role::Leader
        && !before.any(|event| {
            event.server != Some(found.server)
                && matches!(&event.what, EventKind::State(it) if it.commit >= found.index)
        })
}
