//! Adds a history to a recorded run, for the timeline.

use std::time::Duration;

use labrecord::model::{self, Mark, Run, micros};
use linearize::OpId;
use linearize::model::Verdict;

use crate::mistake;
use crate::model::{History, Quoted, VersionedStore};

/// Adds all operations, with the instants at which they took effect, or with the two that contradict
/// each other.
pub(crate) fn add(history: &History, run: &mut Run) {
    let first = run.operations.len();
    for operation in history.operations() {
        let returned = operation.returned.as_ref();
        run.operations.push(model::Operation {
            client: operation.client.to_string(),
            key: operation.op.key.clone(),
            call: operation.op.to_string(),
            reads: operation.op.put.is_none(),
            replaces: operation.op.put.is_some(),
            value: operation.op.put.as_ref().map(|put| Quoted(&put.value).to_string()),
            answer: returned.map(|returned| returned.output.output.to_string()),
            from: micros(operation.called.time),
            to: returned.map(|returned| micros(returned.at.time)),
            point: None,
            mark: None,
            entries: Vec::new(),
        });
    }

    let drawn = &mut run.operations[first..];
    match VersionedStore::check(history) {
        Verdict::Linearizable(orders) => {
            for order in orders.values() {
                add_points(history, order, drawn);
            }
        }
        Verdict::NotLinearizable(found) => {
            add_points(history, &found.prefix, drawn);
            let mistake = mistake::find(history, &found);
            drawn[mistake.culprit.0].mark = Some(Mark::Culprit);
            if let Some(witness) = mistake.witness {
                drawn[witness.0].mark = Some(Mark::Against);
            }
        }
        Verdict::Unknown { .. } => {
            run.gaps.push("It is not known whether the clients' history is linearizable.".into());
        }
    }
}

/// Places each operation as early as the order allows: after its call, and after the one before it.
fn add_points(history: &History, order: &[OpId], drawn: &mut [model::Operation]) {
    let mut point = Duration::ZERO;
    for &id in order {
        point = point.max(history[id].called.time);
        drawn[id.0].point = Some(micros(point));
    }
}
