//! Reports about wrong answers, and about data that should be gone.

use std::collections::BTreeSet;
use std::time::Duration;

use kvapi::Version;
use kvcheck::{History, Kind, Mistake, Operation};
use labrt::sim;
use labworld::Failure;
use labworld::text::{at, seconds};
use shardapi::{GroupId, Shard};

use super::{Background, ONE_WINNER, REPEATED_STEP, SNAPSHOTS};
use crate::journal::{Event, EventKind, Journal, Sighting, Visit};

const GIVEN_AWAY: &str = "that a group refuses gets and puts of a shard from its freeze on, also \
    after the delete, and decides that when the operation is applied; and that the clerk retries \
    a refused operation";

const BY_THE_OWNER: &str = "a get or put returns the answer of the group that owns the key's shard";

const ATTEMPTS: &str = "which attempts the clerk counts: one that got no result from the old owner \
    may have taken effect, and moved with the shard";

/// Reports a get that found an older version than an operation that had returned before.
pub(crate) fn went_back(
    journal: &Journal,
    key: &str,
    before: &Sighting,
    after: &Sighting,
) -> Failure {
    let background = Background::of(journal, key, before.visit.from..=after.visit.to);
    let first = journal.answered_by(&before.visit);
    let second = journal.answered_by(&after.visit);

    let (title, hint) = if second != Some(background.destination()) {
        ("a group answers for a shard that it has given away", GIVEN_AWAY)
    } else if first == second && !has_returned(&background, before) {
        ("a write was undone", hint_for_undone(&background))
    } else {
        ("a write was lost in a move", hint_for_lost(&background, before, after))
    };

    let mut hint = background.hint_for_answer(hint);
    let mut restart = String::new();
    // A group that believes in its initial state again answers for shards that it does not have.
    if after.version == Version::ABSENT
        && second == Some(GroupId::FIRST)
        && !background.may_have_restored()
        && let Some(event) = last_restart(journal, GroupId::FIRST)
    {
        restart = format!(" Earlier, {} {}.", event.text, at(event.at));
        hint = format!("{hint}; and {SNAPSHOTS}");
    }

    let operation = if before.is_put { "a put of" } else { "a get of" };
    let found = match after.version {
        Version::ABSENT => "found no key".to_owned(),
        version => format!("found {version}"),
    };
    Failure::safety(title)
        .expected("an operation sees every write that returned before it, wherever its shard is")
        .observed(format!(
            "{operation} {} showed {key:?} at {} ({}); then a get of {} {found} ({}).\n{}{restart}{}",
            before.visit.client,
            before.version,
            answer(first, before.visit.to),
            after.visit.client,
            answer(second, after.visit.to),
            background.whereabouts(),
            background.circumstances(),
        ))
        .hint(hint)
}

fn last_restart(journal: &Journal, group: GroupId) -> Option<&Event> {
    journal
        .events
        .iter()
        .rfind(|event| event.kind == EventKind::Restarted && event.group == Some(group))
}

/// Returns `true` if the shard has left its group and come back since the sighting.
fn has_returned(background: &Background<'_>, sighting: &Sighting) -> bool {
    let journeys = background.journal.journeys(Shard::of(background.key));
    journeys.iter().filter(|journey| journey.proposed >= sighting.visit.to).count() >= 2
}

fn hint_for_undone(background: &Background<'_>) -> &'static str {
    if background.journey.is_none() {
        return "what a get waits for, and what a put and a snapshot do with the version";
    }
    REPEATED_STEP
}

fn hint_for_lost(background: &Background<'_>, before: &Sighting, after: &Sighting) -> &'static str {
    let was_moving = background.journey.as_ref().is_some_and(|it| it.proposed <= before.visit.to);
    if after.version == Version::ABSENT {
        "which keys reach the new owner: a repeated freeze returns them again, they are deleted only \
         after the install, and a change is published only after every install has succeeded"
    } else if was_moving && after.version > Version(1) {
        "how a put could succeed at the old owner, and not be among the frozen keys: a freeze copies \
         them when it is applied, and a put is checked against the shard's status when it is applied; \
         and that a repeated install changes nothing"
    } else if was_moving {
        "that the old owner refuses puts from the freeze on, and decides that when a put is applied; \
         that a repeated install changes nothing; and that keys move together with their versions"
    } else {
        "that keys move together with their versions, and that only the first install of a move \
         replaces what the group has of the shard"
    }
}

fn answer(group: Option<GroupId>, time: Duration) -> String {
    match group {
        Some(group) => format!("answered by {group} {}", at(time)),
        None => format!("{}, without a reply from any group", at(time)),
    }
}

/// Adds the shard and its move to the report of a history that is not linearizable.
pub(crate) fn violation(
    journal: &Journal,
    failure: Failure,
    history: &History,
    mistake: &Mistake,
) -> Failure {
    let culprit = visit_of(&history[mistake.culprit]);
    let witness = mistake.witness.map(|witness| visit_of(&history[witness]));
    let from = witness.as_ref().map_or(culprit.from, |witness| witness.from.min(culprit.from));
    let background = Background::of(journal, &history[mistake.culprit].op.key, from..=culprit.to);

    let mut answers = Vec::new();
    for visit in witness.iter().chain([&culprit]) {
        answers.push(format!(
            "{}'s was {}",
            visit.client,
            answer(journal.answered_by(visit), visit.to)
        ));
    }
    let is_by_old_owner =
        |visit: &Visit| journal.answered_by(visit) != Some(background.destination());
    // Before the move, the old owner was right to answer. Only a fork shows that it went on too long.
    let has_two_owners = is_by_old_owner(&culprit)
        || (mistake.kind == Kind::Fork && witness.as_ref().is_some_and(is_by_old_owner));

    let hint = match mistake.kind {
        _ if background.journey.is_none() => failure.hint.clone(),
        Kind::RejectedAfterResend if has_two_owners => format!("{ATTEMPTS}; and {GIVEN_AWAY}"),
        Kind::RejectedAfterResend => ATTEMPTS.to_owned(),
        Kind::Invented => "that keys move together with their values and versions".to_owned(),
        _ if has_two_owners => background.hint_for_answer(GIVEN_AWAY),
        _ if background.is_during_move || background.has(EventKind::Resent) => {
            background.hint_for_answer(REPEATED_STEP)
        }
        _ => failure.hint.clone(),
    };
    let observed = format!(
        "{}\n{}.\n{}{}",
        failure.observed,
        answers.join(", and "),
        background.whereabouts(),
        background.circumstances(),
    );
    failure.observed(observed).hint(hint)
}

fn visit_of(operation: &Operation) -> Visit {
    let to = operation.returned.as_ref().map_or_else(sim::elapsed, |returned| returned.at.time);
    Visit { client: operation.client.to_string(), from: operation.called.time, to }
}

/// Reports an operation to which none of the groups that may have owned its shard has replied.
pub(crate) fn not_served_by_owner(
    journal: &Journal,
    key: &str,
    visit: &Visit,
    owners: &BTreeSet<GroupId>,
) -> Failure {
    let background = Background::of(journal, key, visit.from..=visit.to);
    let answerer = journal.answered_by(visit);
    let journeys = journal.journeys(Shard::of(key));
    let (title, hint) = if journeys.iter().any(|it| Some(it.step.from) == answerer) {
        ("a group answers for a shard that it has given away", background.hint(GIVEN_AWAY))
    } else {
        let hint = "that the clerk sends each operation to the owner of Shard::of(key), and returns \
            only with that group's answer";
        ("a key is not served by its shard's group", hint.to_owned())
    };
    let owners: Vec<String> = owners.iter().map(ToString::to_string).collect();
    let source = match answerer {
        Some(group) => {
            format!("The last reply came from {group}, and none from {}.", owners.join(" or "))
        }
        None => "No group had replied.".to_owned(),
    };
    Failure::safety(title)
        .expected(BY_THE_OWNER)
        .observed(format!(
            "{} called {}({key:?}) {}, and it returned {}. {source}\n{}{}",
            visit.client,
            if journal.awaited[&visit.client].is_put { "put" } else { "get" },
            at(visit.from),
            at(visit.to),
            background.whereabouts(),
            background.circumstances(),
        ))
        .hint(hint)
}

/// Reports a get whose value of `length` bytes did not fit into the owner's `longest` reply.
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
            Background::of(journal, key, visit.from..=visit.to).whereabouts(),
        ))
        .hint("that only the owner of a shard keeps its keys, and that a move carries them along")
}

/// Reports a get that ended although the owner of its shard was down.
pub(crate) fn answered_in_outage(journal: &Journal, client: &str, shard: Shard) -> Failure {
    let get = &journal.awaited[client];
    let visit = Visit { client: client.to_owned(), from: get.since, to: sim::elapsed() };
    let background = Background::of(journal, &get.key, visit.from..=visit.to);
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
            background.whereabouts(),
        ))
        .hint("what the clerk does when a group stays silent, and that a change moves the shards")
}

/// Reports a key that a group still has after its shard has moved away. `some` names the servers
/// that have it, unless all do.
pub(crate) fn not_deleted(
    journal: &Journal,
    group: GroupId,
    key: &str,
    some: Option<&[String]>,
) -> Failure {
    let journeys = journal.journeys(Shard::of(key));
    let left =
        journeys.iter().rfind(|journey| journey.step.from == group).expect("it was given away");
    let background = Background::of(journal, key, left.proposed..=sim::elapsed());
    let mut hint =
        "that the controller deletes each shard at its old owner, and that a delete with \
        the number of the freeze is carried out"
            .to_owned();
    if background.has(EventKind::Interrupted) {
        hint += "; also if the controller is interrupted";
    }
    if background.has(EventKind::Resent) {
        hint += "; and that an old install cannot bring the keys back";
    }
    if !background.rivals().is_empty() {
        hint = format!("{ONE_WINNER}; and {hint}");
    }
    let mut servers = format!("all servers of {group}");
    if let Some(some) = some {
        servers = some.join(" and ");
        "that restore replaces the whole state, and that only applied operations change it"
            .clone_into(&mut hint);
    }
    Failure::budget("a shard that has moved away is not deleted")
        .expected("once a change is complete, the old owner's snapshots no longer have the shard's keys")
        .observed(format!(
            "{key:?} is in {}, which moved from {group} to {} for {}, from {} s on. The snapshots that \
             {servers} took {} still contain its value.{}",
            left.step.shard,
            left.step.to,
            left.num,
            seconds(left.proposed),
            at(sim::elapsed()),
            background.circumstances(),
        ))
        .hint(hint)
}

/// Reports a group that takes no snapshots.
pub(crate) fn no_snapshot(group: GroupId, limits: usize) -> Failure {
    Failure::budget("a group takes no snapshots")
        .expected("every server takes a snapshot when its Raft state approaches max_raft_state")
        .observed(format!(
            "after puts of {limits} times that size, and a pause, a server of {group} had saved none"
        ))
        .hint("that max_raft_state is passed on to rsm, and that part 4C passes")
}
