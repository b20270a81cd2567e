//! Detects the coverage conditions of part 4D in a scenario's client history.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kvcheck::{Operation, Output};
use labtester::Cluster;

use crate::premises::{
    ANSWERED_DESPITE_LOSS, PUT_ACKNOWLEDGED, PUT_REJECTED, PUTS_RACE, READ_AFTER_RESTART,
    TWO_LEADERS_ANSWER,
};

/// Records the coverage conditions that these operations meet. `starts` holds each server's latest start time.
pub(crate) fn witness(cluster: &Cluster, operations: &[Operation], starts: &[Duration]) {
    let answers = || operations.iter().filter_map(Operation::output);
    let shown = [
        (PUT_ACKNOWLEDGED, operations.iter().any(is_acknowledged)),
        (PUT_REJECTED, answers().any(|answer| matches!(answer.output, Output::Put(Err(_))))),
        (
            ANSWERED_DESPITE_LOSS,
            answers().any(|answer| answer.traffic.replies < answer.traffic.requests),
        ),
        (PUTS_RACE, have_race(operations)),
        (TWO_LEADERS_ANSWER, have_two_leaders(cluster, operations)),
        (READ_AFTER_RESTART, have_read_after_restart(operations, starts)),
    ];
    for (premise, has_happened) in shown {
        if has_happened {
            cluster.world().witness(premise);
        }
    }
}

fn is_acknowledged(operation: &Operation) -> bool {
    operation.output().is_some_and(|answer| answer.output == Output::Put(Ok(())))
}

fn answered_at(operation: &Operation) -> Option<Duration> {
    operation.returned.as_ref().map(|returned| returned.at.time)
}

fn have_race(operations: &[Operation]) -> bool {
    let mut first_clients = BTreeMap::new();
    let mut answered = operations.iter().filter(|operation| operation.returned.is_some());
    answered.any(|Operation { client, op, .. }| {
        let Some(put) = &op.put else { return false };
        *first_clients.entry((&op.key, put.version)).or_insert(client) != client
    })
}

fn have_two_leaders(cluster: &Cluster, operations: &[Operation]) -> bool {
    let leaders = cluster.checker().ask(|history| history.elections.leaders());
    let leader_at =
        |time| leaders.iter().rfind(|(_, _, since)| *since <= time).map(|(_, server, _)| *server);
    let answering: BTreeSet<_> =
        operations.iter().filter_map(answered_at).filter_map(leader_at).collect();
    answering.len() > 1
}

fn have_read_after_restart(operations: &[Operation], starts: &[Duration]) -> bool {
    let is_before =
        |put| answered_at(put).is_some_and(|time| starts.iter().all(|start| time < *start));
    let is_after =
        |get| answered_at(get).is_some_and(|time| starts.iter().all(|start| time > *start));
    operations.iter().any(|put| is_acknowledged(put) && is_before(put))
        && operations.iter().any(|get| get.op.put.is_none() && is_after(get))
}
