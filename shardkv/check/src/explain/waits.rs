//! Reports about clerks and controllers that do not return. Whom they keep calling says why.

use std::collections::BTreeMap;
use std::time::Duration;

use labrpc::MessageKind;
use labrt::sim;
use labworld::Failure;
use labworld::text::{at, span};
use shardapi::{GroupId, Shard};

use super::{REPEATED_STEP, last_move, whereabouts, with_rivals};
use crate::journal::Journal;

/// The calls of a client in the last seconds of its wait, by group and method.
struct Traffic {
    counts: BTreeMap<(Option<GroupId>, &'static str), Count>,
}

#[derive(Default)]
struct Count {
    requests: usize,
    replies: usize,
}

impl Traffic {
    /// How far back it looks: what a client did before the faults ended says little.
    const PERIOD: Duration = Duration::from_secs(5);

    fn of(journal: &Journal, client: &str) -> Traffic {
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
        Traffic { counts }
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
            let server = group.map_or("the store".to_owned(), |group| group.to_string());
            calls.push(format!("{requests} {method} to {server} ({replies} replies)"));
        }
        format!("In the last {period} it sent {}.", calls.join(", and "))
    }
}

const BLOCKED: &str = "what the last call waits for: a handler that never returns, or a lock that \
    is held across a call";

const NEVER_ARRIVED: &str =
    "that a change is published only after every install has been carried out";

/// Reports the operation that a client is waiting for.
pub(crate) fn stuck_clerk(journal: &Journal, client: &str, limit: Duration) -> Failure {
    let awaited = &journal.awaited[client];
    let key = &awaited.key;
    let shard = Shard::of(key);
    let traffic = Traffic::of(journal, client);
    let config = journal.current();
    let owner = config.owner(shard);

    let is_bystander =
        journal.proposals_for(config.num.next()).next().is_some() && !journal.is_moving(shard);
    let hint = if traffic.counts.is_empty() {
        BLOCKED.to_owned()
    } else if !traffic.has_called(owner) {
        "that the clerk queries the configuration again if a group refuses it, or stays silent"
            .to_owned()
    } else if is_bystander {
        format!("that a move affects only its own shard\ncheck {REPEATED_STEP}")
    } else if last_move(journal, key, sim::elapsed()).is_some() {
        format!("{REPEATED_STEP}\ncheck {NEVER_ARRIVED}")
    } else {
        "why the owner gives no result, and which of its servers the clerk tries".to_owned()
    };

    Failure::liveness("a shard is not served")
        .expected(format!("an operation ends within {} if its shard is not moving, and its group is up", span(limit)))
        .observed(format!(
            "{client} called {}({key:?}) {}, and was still waiting {}. {}\n{} In {} its owner is {owner}.",
            if awaited.is_put { "put" } else { "get" },
            at(awaited.since),
            at(sim::elapsed()),
            traffic.describe(),
            whereabouts(journal, key, sim::elapsed()),
            config.num,
        ))
        .hint(with_rivals(journal, key, &hint))
}

/// Reports a call of `change_config_to` or `recover`.
pub(crate) fn stuck_controller(journal: &Journal, turn: usize, limit: Duration) -> Failure {
    let turn = &journal.turns[turn];
    let traffic = Traffic::of(journal, &turn.controller);
    let num = turn.num;
    let is_published = journal.published(num).is_some();
    let state = if is_published { "has" } else { "has not" };

    let hint = if traffic.counts.is_empty() {
        BLOCKED
    } else if is_published && traffic.has_called_a_group() {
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
            "{} called {} {}, and had not returned {}. {}\nThe tester {state} seen {num} published.",
            turn.controller,
            turn.what,
            at(turn.from),
            at(sim::elapsed()),
            traffic.describe(),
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
