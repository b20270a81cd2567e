//! Failure reports for incorrect results, and for data that should have been deleted.

use std::collections::BTreeSet;

use kvapi::Version;
use kvcheck::{History, Mistake, Operation};
use labrt::sim;
use labworld::Failure;
use labworld::text::at;
use shardapi::{GroupId, Shard};

use super::{last_move, whereabouts};
use crate::journal::{Journal, Sighting, Visit};

const BY_THE_OWNER: &str = "a get or put returns the answer of the group that owns the key's shard";

/// Reports a get that returned an older version than an earlier, completed operation had seen.
pub(crate) fn went_back(
    journal: &Journal,
    key: &str,
    before: &Sighting,
    after: &Sighting,
) -> Failure {
    let first = journal.answered_by(&before.visit);
    let second = journal.answered_by(&after.visit);
    let journey = last_move(journal, key, after.visit.to);
    let mut moves = journal.journeys(Shard::of(key));
    moves.retain(|journey| {
        journey.proposed <= after.visit.to
            && journey.published.is_none_or(|at| at >= before.visit.to)
    });
    let is_route = |from, to| {
        journey
            .as_ref()
            .is_some_and(|journey| (Some(journey.step.from), Some(journey.step.to)) == (from, to))
    };
    let title = if is_route(second, first) || is_by_former_owner(journal, key, &after.visit) {
        "a group answers for a shard that it has given away"
    } else if is_route(first, second) || (after.version == Version::ABSENT && !moves.is_empty()) {
        "a write was lost in a move"
    } else {
        "a key went back to an older version"
    };

    let operation = if before.is_put { "a put of" } else { "a get of" };
    let found = match after.version {
        Version::ABSENT => "found no key".to_owned(),
        version => format!("found {version}"),
    };
    let place = match &moves[..] {
        [first, _, ..] => format!(
            "{key:?} is in {}, which was moved {} times in between, first by {}.",
            Shard::of(key),
            moves.len(),
            first.num
        ),
        _ => whereabouts(journal, key, after.visit.to),
    };
    Failure::safety(title)
        .about(&after.visit.client)
        .about(&before.visit.client)
        .expected("an operation sees every write that returned before it, wherever its shard is")
        .observed(format!(
            "{operation} {} showed {key:?} at {} ({}); then a get by {} {found} ({}).\n{}",
            before.visit.client,
            before.version,
            ending(journal, &before.visit),
            after.visit.client,
            ending(journal, &after.visit),
            place,
        ))
        .about(&Shard::of(key).to_string())
}

/// Returns `true` if an operation's last reply came from a group that had given up the shard before
/// the operation began.
fn is_by_former_owner(journal: &Journal, key: &str, visit: &Visit) -> bool {
    let shard = Shard::of(key);
    journal.answered_by(visit).is_some_and(|group| {
        !journal.owners_since(shard, visit.from).contains(&group)
            && journal.journeys(shard).iter().any(|journey| journey.step.from == group)
    })
}

/// Describes when an operation returned, and which group replied last.
fn ending(journal: &Journal, visit: &Visit) -> String {
    match journal.answered_by(visit) {
        Some(group) => format!("{}, after a reply from {group}", at(visit.to)),
        None => format!("{}, without a reply from any group", at(visit.to)),
    }
}

/// Extends the report of a linearizability violation with the key's shard and that shard's last move.
pub(crate) fn violation(
    journal: &Journal,
    failure: Failure,
    history: &History,
    mistake: &Mistake,
) -> Failure {
    let key = &history[mistake.culprit].op.key;
    let mut lines = vec![failure.observed.clone()];
    let involved = mistake.witness.into_iter().chain([mistake.culprit]).map(|id| &history[id]);
    let visits = involved.filter(|operation| operation.returned.is_some()).map(visit_of);
    let source = |visit: Visit| format!("{} returned {}.", visit.client, ending(journal, &visit));
    let sources: Vec<_> = visits.map(source).collect();
    lines.push(sources.join(" "));
    let end = visit_of(&history[mistake.culprit]).to;
    lines.push(whereabouts(journal, key, end));
    failure.observed(lines.join("\n")).about(&Shard::of(key).to_string())
}

fn visit_of(operation: &Operation) -> Visit {
    // Do not simplify this to `map_or_else(sim::elapsed, ..)`. Solutions may not call `sim::elapsed`, and
    // `labrt::guard` cannot see who made such an indirect call. This code can run inside a solution's call to the
    // store, so the guard would blame the solution and fail the run.
    let to = match &operation.returned {
        Some(returned) => returned.at.time,
        None => sim::elapsed(),
    };
    Visit { client: operation.client.to_string(), from: operation.called.time, to }
}

/// Reports an operation that got no reply from any possible owner of its shard.
pub(crate) fn not_served_by_owner(
    journal: &Journal,
    key: &str,
    visit: &Visit,
    owners: &BTreeSet<GroupId>,
) -> Failure {
    let title = if is_by_former_owner(journal, key, visit) {
        "a group answers for a shard that it has given away"
    } else {
        "a key is not served by its shard's group"
    };
    let owners: Vec<String> = owners.iter().map(ToString::to_string).collect();

    Failure::safety(title)
        .expected(BY_THE_OWNER)
        .observed(format!(
            "{} called {}({key:?}) {}, and it returned {}. No reply came from {}.\n{}",
            visit.client,
            if journal.awaited[&visit.client].is_put { "put" } else { "get" },
            at(visit.from),
            ending(journal, visit),
            owners.join(" or "),
            whereabouts(journal, key, visit.to),
        ))
        .about(&Shard::of(key).to_string())
}

/// Reports a get whose value cannot have come from the shard's owner. The value has `length` bytes, but the owner's
/// longest reply had only `longest` bytes.
pub(crate) fn value_from_elsewhere(
    journal: &Journal,
    key: &str,
    visit: &Visit,
    length: usize,
    longest: usize,
) -> Failure {
    Failure::safety("a value does not come from its shard's group")
        .expected(BY_THE_OWNER)
        .observed(format!(
            "{}'s first get of {key:?} returned {length} random letters {}, but the longest reply \
             of the owner had {longest} bytes.\n{}",
            visit.client,
            at(visit.to),
            whereabouts(journal, key, visit.to),
        ))
        .about(&Shard::of(key).to_string())
}

/// Reports a get that returned while the owner of its shard was down.
pub(crate) fn answered_in_outage(journal: &Journal, client: &str, shard: Shard) -> Failure {
    let get = &journal.awaited[client];
    let visit = Visit { client: client.to_owned(), from: get.since, to: sim::elapsed() };

    let source = match journal.answered_by(&visit) {
        Some(group) => format!("The last reply came from {group}."),
        None => "No group had replied.".to_owned(),
    };
    Failure::safety("a get ends although its group is down")
        .expected("only the owner of a shard answers for it, and a clerk waits for that answer")
        .observed(format!(
            "{client} called get({:?}) {}, and it returned while all servers of {} were down. {source}\n{}",
            get.key,
            at(get.since),
            journal.current().owner(shard),
            whereabouts(journal, &get.key, visit.to),
        ))
        .about(client).about(&shard.to_string())
}

/// Reports that a group still has a key after the key's shard has moved to another group. The `some` argument lists the
/// servers that still have the key, or is `None` if all of the group's servers have it.
pub(crate) fn not_deleted(
    journal: &Journal,
    group: GroupId,
    key: &str,
    some: Option<&[String]>,
) -> Failure {
    let servers = some.map_or_else(|| format!("all servers of {group}"), |some| some.join(" and "));
    let now = sim::elapsed();
    Failure::budget("a group has keys of a shard that it has given away")
        .expected(
            "once a change is complete, the old owner's snapshots no longer have the shard's keys",
        )
        .observed(format!(
            "{}, new snapshots of {servers} contain the value of {key:?}.\n{}",
            at(now),
            whereabouts(journal, key, now),
        ))
        .about(&Shard::of(key).to_string())
}

/// Reports a group that takes no snapshots.
pub(crate) fn no_snapshot(group: GroupId, limits: usize) -> Failure {
    Failure::budget("a server takes no new snapshot")
        .expected("every server takes a snapshot when its Raft state approaches max_raft_state")
        .observed(format!(
            "after puts totalling {limits} times that size, and a pause, a server in {group} \
             had not saved a new snapshot"
        ))
}
