//! The picture of shards: tracks of the timeline that show who serves each shard, the steps of its
//! moves, and the controllers.
//!
//! Only the configurations are certain. The steps are read from the controllers' calls, if these
//! have the usual names; a design with other names gets a coarser picture, and the same points.

use std::collections::BTreeSet;

use labrecord::model::{Call, Group, Mark, Micros, Run, micros};
use shardapi::{GroupId, Shard};

use crate::journal::{EventKind, Journal, Journey};

/// A step of a move that a group has acknowledged.
struct Step {
    at: Micros,
    action: Action,
    shard: Shard,
    group: String,
    controller: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    Freeze,
    Install,
    Delete,
}

pub(crate) fn draw(journal: &Journal, run: &mut Run) {
    for published in &journal.published {
        run.track("published").begin(micros(published.seen), published.config.num.to_string());
    }
    draw_controllers(journal, run);

    let controllers: BTreeSet<&str> = journal.turns.iter().map(|turn| &*turn.controller).collect();
    let mut steps = Vec::new();
    for group in &run.groups {
        steps.extend(group.run.calls.iter().filter_map(|call| read_step(group, call)));
    }
    steps.retain(|step| controllers.contains(&*step.controller));
    steps.sort_by_key(|step| step.at);
    for shard in Shard::all() {
        draw_shard(journal, shard, &steps, run);
    }
    mark_contradiction(run);
}

/// Gives each call of a controller the first track that is free, so that rivals are side by side.
fn draw_controllers(journal: &Journal, run: &mut Run) {
    let mut busy_until: Vec<Micros> = Vec::new();
    for turn in &journal.turns {
        let from = micros(turn.from);
        let to = turn.to.map_or(Micros::MAX, micros);
        let row = busy_until.iter().position(|&until| until <= from).unwrap_or(busy_until.len());
        busy_until.resize(busy_until.len().max(row + 1), 0);
        busy_until[row] = to;

        let track = run.track(&format!("controller {}", row + 1));
        track.begin(from, format!("{} {}", turn.controller, turn.what));
        if turn.to.is_some() {
            track.end(to);
        }
        for event in &journal.events {
            let is_own = event.text.split([' ', '\'']).any(|word| word == turn.controller);
            if is_own && (from + 1..=to).contains(&micros(event.at)) {
                track.mark(micros(event.at), &event.text);
            }
        }
    }
    for event in journal.events.iter().filter(|event| event.kind == EventKind::Resent) {
        run.track("old requests").mark(micros(event.at), &event.text);
    }
}

fn draw_shard(journal: &Journal, shard: Shard, steps: &[Step], run: &mut Run) {
    let steps: Vec<&Step> = steps.iter().filter(|step| step.shard == shard).collect();
    let track = run.track(&shard.to_string());
    track.begin(0, GroupId::FIRST.to_string());
    for Journey { step, proposed, published, .. } in journal.journeys(shard) {
        let during = micros(proposed)..=published.map_or(Micros::MAX, micros);
        let first = |action, group: GroupId| {
            let fits = |it: &&&Step| it.action == action && it.group == group.to_string();
            steps.iter().filter(fits).map(|it| it.at).find(|at| during.contains(at))
        };

        let arrived = first(Action::Install, step.to).or(published.map(micros));
        match first(Action::Freeze, step.from) {
            Some(at) if arrived.is_none_or(|arrived| at <= arrived) => {
                track.begin(at, format!("frozen in {}", step.from));
            }
            _ if steps.is_empty() => track.begin(*during.start(), format!("moving to {}", step.to)),
            _ => {}
        }
        if let Some(at) = arrived {
            track.begin(at, step.to.to_string());
        }
    }
    for Step { at, action, group, controller, .. } in steps {
        let verb = match action {
            Action::Freeze => "freezes",
            Action::Install => "installs",
            Action::Delete => "deletes",
        };
        track.mark(*at, format!("({controller} {verb} it in {group})"));
    }
}

/// Marks the operations that contradict each other on the track of their shard.
fn mark_contradiction(run: &mut Run) {
    let marked: Vec<_> = run.operations.iter().filter(|it| it.mark.is_some()).cloned().collect();
    for operation in marked {
        let role = if operation.mark == Some(Mark::Culprit) { "wrong" } else { "contradicted" };
        let answer = operation.answer.unwrap_or_default();
        let text = format!("{role}: {} of {} returned {answer}", operation.call, operation.client);
        let track = run.track(&Shard::of(&operation.key).to_string());
        track.mark(operation.to.unwrap_or(operation.from), text);
    }
}

/// Returns the step that a call is, if its method names one, its request has a field `shard`, and
/// its reply is not an `Err`.
fn read_step(group: &Group, call: &Call) -> Option<Step> {
    let run = &group.run;
    let method = run.methods[call.method].to_lowercase();
    let actions =
        [("freeze", Action::Freeze), ("install", Action::Install), ("delete", Action::Delete)];
    let (_, action) = actions.into_iter().find(|(word, _)| method.contains(word))?;

    let (_, rest) = run.contents[call.request.content?].split_once("\"shard\":")?;
    let digits = rest.split(|c: char| !c.is_ascii_digit()).next()?;
    let shard = Shard(digits.parse().ok()?);

    let reply = call.reply.as_ref()?;
    if run.contents[reply.content?].starts_with("{\"Err\"") {
        return None;
    }
    let controller = run.peers[call.from].clone();
    Some(Step { at: reply.sent, action, shard, group: group.name.clone(), controller })
}
