//! Reports about clerks and controllers that do not return. Whom they keep calling says why.

use std::collections::BTreeMap;
use std::time::Duration;

use labrpc::MessageKind;
use labrt::sim;
use labworld::Failure;
use labworld::text::{at, span};
use shardapi::{ConfigNum, GroupId, Shard};

use super::{Background, REPEATED_STEP, events_of_change, list_events};
use crate::journal::{EventKind, Journal};

/// The calls of a client in the last seconds of its wait, by group and method.
struct Traffic<'a> {
    journal: &'a Journal,
    counts: BTreeMap<(Option<GroupId>, &'static str), Count>,
}

#[derive(Default)]
struct Count {
    requests: usize,
    replies: usize,
}

impl<'a> Traffic<'a> {
    /// How far back it looks: what a client did before the faults ended says little.
    const PERIOD: Duration = Duration::from_secs(5);

    fn of(journal: &'a Journal, client: &str) -> Traffic<'a> {
        let mut counts = BTreeMap::<_, Count>::new();
        for contact in
            journal.contacts_since(client, sim::elapsed().saturating_sub(Traffic::PERIOD))
        {
            let count = counts.entry((contact.group, contact.method)).or_default();
            match contact.kind {
                MessageKind::Request => count.requests += 1,
                MessageKind::Reply => count.replies += 1,
            }
        }
        Traffic { journal, counts }
    }

    fn has_called(&self, group: GroupId) -> bool {
        self.counts.keys().any(|&(called, _)| called == Some(group))
    }

    fn has_called_a_group(&self) -> bool {
        self.counts.keys().any(|(called, _)| called.is_some())
    }

    fn describe(&self) -> String {
        let period = span(Traffic::PERIOD);
        if self.counts.is_empty() {
            return format!("In the last {period} it sent nothing.");
        }
        let mut calls = Vec::new();
        for (&(group, method), Count { requests, replies }) in &self.counts {
            let server = match group {
                None => "the store".to_owned(),
                Some(group) if self.is_shut_down(group) => format!("{group}, which is shut down"),
                Some(group) => group.to_string(),
            };
            calls.push(format!("{requests} {method} to {server} ({replies} replies)"));
        }
        format!("In the last {period} it sent {}.", calls.join(", and "))
    }

    fn is_shut_down(&self, group: GroupId) -> bool {
        let events = self.journal.events.iter().filter(|event| event.group == Some(group));
        let mut lives =
            events.filter(|it| matches!(it.kind, EventKind::Stopped | EventKind::Restarted));
        lives.next_back().is_some_and(|last| last.kind == EventKind::Stopped)
    }
}

const BLOCKED: &str = "what the last call waits for: a handler that never returns, or a lock that \
    is held across a call";

const NEVER_ARRIVED: &str = "that a change is published only after every install has succeeded, \
    and that a group compares an install's number with that of this shard alone";

/// Reports the operation that a client is waiting for.
pub(crate) fn stuck_clerk(journal: &Journal, client: &str, limit: Duration) -> Failure {
    let awaited = &journal.awaited[client];
    let key = &awaited.key;
    let shard = Shard::of(key);
    let last_visit = journal.latest_sighting(key).map(|sighting| &sighting.visit);
    let last_served = last_visit.map_or(Duration::ZERO, |visit| visit.from);
    let last_group = last_visit.and_then(|visit| journal.answered_by(visit));
    let background = Background::of(journal, key, last_served..=sim::elapsed());
    let traffic = Traffic::of(journal, client);
    let config = journal.current();
    let owner = config.owner(shard);

    let other_change =
        journal.proposals_for(config.num.next()).next().filter(|_| !journal.is_moving(shard));
    let mut aside = String::new();
    let hint = if traffic.counts.is_empty() {
        BLOCKED.to_owned()
    } else if !traffic.has_called(owner) {
        "that the clerk queries the configuration again when a group refuses it, and also when a \
         group stays silent: it may have left"
            .to_owned()
    } else if let Some(change) = other_change {
        aside = format!(
            " The change to {} is under way, and does not move this shard.",
            change.config.num
        );
        "that a move affects only its own shard: the group must go on serving the others".to_owned()
    } else if background.is_during_move && last_group != Some(owner) {
        aside += " The last operation that showed this key was answered by another group.";
        let mut hint = NEVER_ARRIVED.to_owned();
        if background.has(EventKind::Stopped) {
            hint += "; and that the controller never gives a step up, however long a group is down";
        }
        if background.has(EventKind::Interrupted) {
            hint += "; and that the keys are deleted only after the install has succeeded";
        }
        if background.has(EventKind::Resent) {
            hint = format!("{hint}; and {REPEATED_STEP}");
        }
        background.hint(&hint)
    } else if background.is_during_move && background.has(EventKind::Interrupted) {
        background.hint(&format!(
            "the order of the steps, since a controller may die after any: freeze, install, delete, \
             and only then publish; and {REPEATED_STEP}"
        ))
    } else if background.journey.is_some() {
        background.hint(REPEATED_STEP)
    } else {
        background.hint("why the owner gives no result, and which of its servers the clerk tries")
    };

    Failure::liveness("a shard is not served")
        .expected(format!("an operation ends within {} if its shard is not moving, and its group is up", span(limit)))
        .observed(format!(
            "{client} called {}({key:?}) {}, and was still waiting {}.\n{} In {} its owner is {owner}.{aside}\n{}{}",
            if awaited.is_put { "put" } else { "get" },
            at(awaited.since),
            at(sim::elapsed()),
            background.whereabouts(),
            config.num,
            traffic.describe().replacen("it sent", &format!("{client} sent"), 1),
            background.circumstances(),
        ))
        .hint(hint)
}

/// Reports a call of `change_config_to` or `recover`, which is about the change to `num`.
pub(crate) fn stuck_controller(
    journal: &Journal,
    turn: usize,
    num: ConfigNum,
    limit: Duration,
) -> Failure {
    let turn = &journal.turns[turn];
    let traffic = Traffic::of(journal, &turn.controller);
    let is_superseded = journal.published(num).is_some();
    let state = if is_superseded {
        format!(" Another controller has published {num}.")
    } else {
        String::new()
    };

    let hint = if traffic.counts.is_empty() {
        BLOCKED
    } else if is_superseded {
        "that a controller which gets no result from a group looks whether its change has been \
         published by another, and then returns"
    } else if traffic.has_called_a_group() {
        "what the group answers to a step that it has already carried out, and what the controller \
         does with that answer; and that the controller tries every server of the group"
    } else {
        "what the controller does when a put in the store returns Maybe or WrongVersion"
    };
    Failure::liveness("a controller does not return")
        .expected(format!(
            "change_config_to and recover return within {} once the groups that they still need are up",
            span(limit)
        ))
        .observed(format!(
            "{} called {} {}, and had not returned {}.{state}\n{}{}",
            turn.controller,
            turn.what,
            at(turn.from),
            at(sim::elapsed()),
            traffic.describe(),
            list_events(&events_of_change(journal, num)),
        ))
        .hint(hint)
}

/// Reports a call of `init_config` or `query`.
pub(crate) fn stuck_in_store(
    journal: &Journal,
    controller: &str,
    what: &str,
    began: Duration,
) -> Failure {
    Failure::liveness("a controller gets no result from the store")
        .expected("init_config and query need only the store, and return even if no group is up")
        .observed(format!(
            "{controller} called {what} {}, and had not returned {}. {}",
            at(began),
            at(sim::elapsed()),
            Traffic::of(journal, controller).describe(),
        ))
        .hint("which keys these methods use, what they do after Maybe, and that Labs 2 and 4D pass")
}

/// Reports a call of `Clerk::new` or `Controller::new`.
pub(crate) fn stuck_constructor(
    journal: &Journal,
    client: &str,
    what: &str,
    began: Duration,
) -> Failure {
    Failure::liveness("a constructor does not return")
        .expected(format!("{what} returns if the store is up"))
        .observed(format!(
            "{client} called {what} {}, and had not returned {}. {}",
            at(began),
            at(sim::elapsed()),
            Traffic::of(journal, client).describe(),
        ))
        .hint("what it waits for: the first controller is created while the store is still empty")
}
