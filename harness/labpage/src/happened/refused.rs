//! Tells the history of a shard whose owner keeps refusing it.
//!
//! The refused operation's own steps are all in order. The mistake is in whatever happened to the shard, or to the
//! server that refuses it, after the group last served the key.

use labrecord::Stop;
use labrecord::finding::{Finding, Source};
use labrecord::model::{EventKind, Micros, Operation};
use labrecord::words::clip;

use super::calls::repeated;
use super::exchange::Exchange;
use super::replies::{Meaning, WRONG_GROUP, answer, has_arrived, has_name, meaning, replied};
use super::{Progress, RECENTLY, Step, Subject, Weight};

/// A leader change cannot explain this many "wrong group" replies.
const MANY: usize = 8;

/// How many of the shard's last steps are quoted.
const STEPS: usize = 7;

const MOVE: &str = "the shard's steps. Does its owner lack an install, or did a controller that lost send a step? \
    Then see the controller. Did a step with an old number take effect? Then see how the group compares numbers, \
    and whether a snapshot keeps them";
const RELOAD: &str = "how this server rebuilds its list of shards from its initial state, snapshot and log, and \
    whether it refuses before it has caught up";

pub(super) fn follow(subject: &Subject<'_>) -> Option<Progress> {
    let operation = subject.operations.first().filter(|op| op.to.is_none())?;
    let mut all = subject.exchanges();
    all.retain(|call @ Exchange { group, .. }| {
        let is_blamed = !group.name.is_empty() && group.run.verdict.is_some();
        (is_blamed || subject.names.contains(&group.name)) && has_arrived(call)
    });
    let replies_to = |op: &Operation| -> Vec<&Exchange<'_>> {
        all.iter()
            .filter(|call| subject.is_attempt(call, op) && call.caller() == op.client)
            .collect()
    };
    let is_result =
        |call: &&Exchange<'_>| matches!(meaning(call), Meaning::Success | Meaning::Rejection);

    let mut refusals = Some(replies_to(operation)).filter(|own| !own.iter().any(is_result))?;
    // A follower refuses because it is not the leader, which says nothing about who owns the shard.
    refusals.retain(|refusal| has_name(&answer(refusal), &WRONG_GROUP));
    let last = *refusals.last()?;
    if refusals.len() < MANY || replied(last) + RECENTLY <= subject.end {
        return None;
    }
    refusals.retain(|refusal| (refusal.callee(), answer(refusal)) == (last.callee(), answer(last)));
    let on_key = subject.run.operations.iter().filter(|op| op.key == operation.key);
    let served = on_key.max_by_key(|op| op.to).and_then(|op| {
        Some((
            replies_to(op)
                .pop()
                .filter(|call| meaning(call) != Meaning::Error && Some(replied(call)) <= op.to)?,
            op,
        ))
    });
    let since: Micros = served.map_or(0, |(call, _)| replied(call));
    let mut steps = subject.markers();
    // A step after the last refusal explains none of them.
    steps.retain(|step| (since..last.sent()).contains(&step.at));
    steps.drain(..steps.len().saturating_sub(STEPS));
    // Another server's answer does not show that this one was loaded correctly.
    let loaded =
        if served.is_some_and(|(call, _)| call.call.to == last.call.to) { since } else { 0 };
    let mut reloads = last.group.reloads(last.call.to, &(loaded..=subject.end));
    let delivered = subject.events(last.group.run).rfind(|event| {
        event.server == Some(last.call.to) && matches!(event.what, EventKind::Applied { .. })
    });
    if let Some(load) =
        reloads.first_mut().filter(|load| delivered.is_some_and(|entry| entry.at < load.at))
    {
        load.text += ", and Raft delivers no entry to its service after that";
    }

    let has_moved = served.is_none() || !steps.is_empty();
    let is_reloaded = reloads.iter().any(|load| steps.first().is_none_or(|step| step.at < load.at));
    let rule = match (has_moved, is_reloaded) {
        (true, true) => &format!("{MOVE}. If neither, check {RELOAD}"),
        (true, false) => MOVE,
        (false, true) => RELOAD,
        (false, false) => {
            "what can change this shard's state, such as a request about another shard"
        }
    };
    let stop = Some(Stop { node: last.callee(), at: replied(refusals[0]) });
    let finding = Finding { stop, ..Finding::shown(Source::Contradiction, rule, String::new()) };

    steps.extend(reloads);
    steps.extend(served.map(|(call, op)| {
        let text = format!(
            "{} answers {}'s {} with {}",
            call.callee(),
            op.client,
            clip(&op.call, 40),
            answer(call)
        );
        Step::new(replied(call), Weight::Decisive, text)
    }));
    steps.push(repeated(&refusals.into_iter().copied().collect::<Vec<_>>(), Weight::Decisive));
    steps.sort_by_key(|step| step.at);
    Some(Progress { steps, finding: Some(finding) })
}
