//! Compares what is read in the messages of a server with the states that its view has shown.

use std::collections::{BTreeMap, BTreeSet};

use timeline::Run;
use timeline::fields::Entry;
use timeline::model::{EventKind, Micros, Role};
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

/// Returns the facts about each server in the states of a run, be they observed or derived, each with the time at which
/// it first held.
fn shown(run: &Run) -> BTreeMap<(usize, Fact), Micros> {
    let initial = [Fact::InTerm(0), Fact::Holds((0, 0)), Fact::Commits(0)];
    let mut facts: BTreeMap<_, _> =
        (0..run.servers).flat_map(|server| initial.map(|fact| ((server, fact), 0))).collect();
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
        for fact in new {
            facts.entry((server, fact)).or_insert(event.at);
        }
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
    let real = shown(with_view);
    let mut inferred = shown(without_view).into_keys().chain(said(without_view));
    let (server, fact) = inferred.find(|fact| !real.contains_key(fact))?;
    Some(format!("S{server}: {fact:?}"))
}

/// Returns `true` if the views confirm that a server led or applied an entry before it could know of a majority.
///
/// The rules for views miss this if a majority has already voted or stored the entry, and only the replies are still on
/// their way.
pub(super) fn lacks_majority(with_view: &Run, found: &Finding) -> bool {
    match (found.rule, found.index) {
        (Rule::Majority, _) => {
            let vote = Fact::Votes { term: found.term, candidate: found.server };
            !has_heard_from_majority(with_view, found, |fact| fact == vote)
        }
        (Rule::Stored, Some(index)) => {
            let holds = |fact| matches!(fact, Fact::Holds((held, _)) if held == index);
            !another_leader_has_committed(with_view, found, index)
                && (found.role != Role::Leader || !has_heard_from_majority(with_view, found, holds))
        }
        _ => false,
    }
}

/// Returns `true` if enough peers had replied to the accused server after their views showed such a fact. The contents
/// of the replies are ignored, so that this does not depend on the code that it checks.
fn has_heard_from_majority(run: &Run, found: &Finding, is_such: impl Fn(Fact) -> bool) -> bool {
    let has_replied = |peer, since| {
        let own = run.calls.iter().filter(|call| (call.from, call.to) == (found.server, peer));
        own.filter_map(|call| call.reply.as_ref())
            .any(|reply| reply.sent >= since && reply.arrived.is_some_and(|at| at <= found.at))
    };
    let peers: BTreeSet<usize> = shown(run)
        .into_iter()
        .filter(|&((peer, fact), since)| is_such(fact) && has_replied(peer, since))
        .map(|((peer, _), _)| peer)
        .collect();
    2 * (peers.len() + 1) > run.servers
}

fn another_leader_has_committed(run: &Run, found: &Finding, index: u64) -> bool {
    let mut replay = Replay::new(run.servers);
    run.events.iter().take_while(|event| event.at <= found.at).any(|event| {
        replay.step(event);
        let other = event.server.filter(|server| *server != found.server);
        let state = other.and_then(|server| replay.servers.get(server)).map(|own| &own.memory);
        state.is_some_and(|state| state.role == Role::Leader && state.commit >= index)
    })
}
