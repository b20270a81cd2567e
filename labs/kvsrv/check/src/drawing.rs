//! Adds the clients' operations to a run's recording, so that the timeline can show them.

use labrecord::model::{self, Mark, Run, micros};
use linearize::model::Verdict;

use crate::mistake;
use crate::model::{History, Quoted, VersionedStore};

/// Adds the operations in `history` to the recording `run`, and marks their linearization points. If the history is not
/// linearizable, also marks the operations that contradict each other.
pub(crate) fn add(history: &History, run: &mut Run) {
    let mut drawn = Vec::new();
    for operation in history.operations() {
        let returned = operation.returned.as_ref();
        drawn.push(model::Operation {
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

    let orders = match VersionedStore::check(history) {
        Verdict::Linearizable(orders) => orders.into_values().collect(),
        Verdict::NotLinearizable(found) => {
            let mistake = mistake::find(history, &found);
            drawn[mistake.culprit.0].mark = Some(Mark::Culprit);
            if let Some(witness) = mistake.witness {
                drawn[witness.0].mark = Some(Mark::Against);
            }
            vec![found.prefix]
        }
        Verdict::Unknown { .. } => {
            run.note_undecided_history();
            Vec::new()
        }
    };
    run.add_history(drawn, orders.iter().map(|order| order.iter().map(|id| id.0)));
}
