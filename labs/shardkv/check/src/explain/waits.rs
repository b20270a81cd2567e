//! Failure reports for clerks and controllers that do not return. Where possible, a report infers the likely cause from
//! the servers that the stuck clerk or controller has called recently.

use std::collections::BTreeSet;
use std::time::Duration;

use labrt::sim;
use labworld::text::{at, span};
use labworld::{Failure, ServerId};
use shardapi::{GroupId, Shard};

use super::whereabouts;
use crate::journal::{Contact, Journal};

/// Returns the groups that a client has called in the last few seconds, with `None` for the store.
/// Earlier calls are ignored, because they may date from before the faults ended.
fn called(journal: &Journal, client: &str) -> BTreeSet<Option<GroupId>> {
    recent(journal, client).iter().map(|contact| contact.group).collect()
}

fn recent<'a>(journal: &'a Journal, client: &str) -> &'a [Contact] {
    journal.contacts_since(client, sim::elapsed().saturating_sub(Duration::from_secs(5)))
}

const BLOCKED: &str = "what the last call waits for: a handler that never returns, or a lock that \
    is held across a call";

const WHICH_SERVERS: &str =
    "which servers the clerk tries: its last calls did not go to the owner's leader";

/// Reports a clerk operation that did not finish within `limit`. `leader_of` returns a group's latest known leader.
pub(crate) fn stuck_clerk(
    journal: &Journal,
    client: &str,
    limit: Duration,
    leader_of: impl Fn(GroupId) -> Option<ServerId>,
) -> Failure {
    let awaited = &journal.awaited[client];
    let key = &awaited.key;
    let shard = Shard::of(key);
    let called = called(journal, client);
    let config = journal.current();
    let owner = config.owner(shard);

    let is_asked = |server| {
        recent(journal, client)
            .iter()
            .any(|contact| (contact.group, contact.server) == (Some(owner), Some(server)))
    };
    let hint = if called.is_empty() {
        BLOCKED
    } else if !called.contains(&Some(owner)) {
        "when the clerk queries the configuration again: its last calls did not go to the owner"
    } else if leader_of(owner).is_some_and(|leader| !is_asked(leader)) {
        WHICH_SERVERS
    } else {
        ""
    };
    Failure::liveness("a shard is not served")
        .about(client)
        .about(&shard.to_string())
        .about(&owner.to_string())
        .expected(format!("an operation ends within {} if its shard is not moving, and its group is up", span(limit)))
        .observed(format!(
            "{client} called {}({key:?}) {}, and was still waiting {}.\n{} In {} its owner is {owner}.",
            if awaited.is_put { "put" } else { "get" },
            at(awaited.since),
            at(sim::elapsed()),
            whereabouts(journal, key, sim::elapsed()),
            config.num,
        ))
        .hint(hint)
}

/// Reports a `change_config_to` or `recover` call that did not return.
pub(crate) fn stuck_controller(journal: &Journal, turn: usize, limit: Duration) -> Failure {
    let turn = &journal.turns[turn];
    let called = called(journal, &turn.controller);
    let num = turn.num;
    let is_published = journal.published(num).is_some();
    let state = if is_published { "has" } else { "has not" };

    let hint = if called.is_empty() {
        BLOCKED
    } else if is_published && called.iter().any(Option::is_some) {
        "that a controller that gets no result from a group returns if another controller has \
         already published its change"
    } else {
        ""
    };
    Failure::liveness("a controller does not return")
        .about(&turn.controller).about(crate::picture::PUBLISHED)
        .expected(format!(
            "change_config_to and recover return within {} once the groups that they still need are up",
            span(limit)
        ))
        .observed(format!(
            "{}\nThe tester {state} seen {num} published.",
            unreturned(&turn.controller, &turn.what, turn.from),
        ))
        .hint(hint)
}

/// Reports an `init_config` or `query` call that did not return.
pub(crate) fn stuck_in_store(controller: &str, what: &str, began: Duration) -> Failure {
    Failure::liveness("a controller gets no result from the store")
        .expected("init_config and query need only the store, and return even if no group is up")
        .observed(unreturned(controller, what, began))
        .about(controller)
}

/// Reports a `Clerk::new` or `Controller::new` call that did not return.
pub(crate) fn stuck_constructor(client: &str, what: &str, began: Duration) -> Failure {
    Failure::liveness("a constructor does not return")
        .expected(format!("{what} returns if the store is up"))
        .observed(unreturned(client, what, began))
        .hint("what it waits for: the first controller is created while the store is still empty")
}

fn unreturned(client: &str, what: &str, began: Duration) -> String {
    format!("{client} called {what} {}, and had not returned {}.", at(began), at(sim::elapsed()))
}
