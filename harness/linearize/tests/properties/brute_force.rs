//! A brute-force checker that serves as a reference for the real one. It is as simple as possible, and uses neither the
//! crate's search nor its partitioning by key.

use std::collections::BTreeMap;

use linearize::{History, KvOp, KvOutput, OpId, Operation};

/// The values of all keys.
pub(crate) type Store = BTreeMap<String, String>;

/// Executes `op`, and returns its answer.
pub(crate) fn apply(store: &mut Store, op: &KvOp) -> KvOutput {
    let value = store.entry(op.key().to_string()).or_default();
    match op {
        KvOp::Get(_) => return KvOutput::value(value.as_str()),
        KvOp::Put(_, new) => *value = new.as_str().into(),
        KvOp::Append(_, new) => *value += new.as_str(),
    }
    KvOutput::Done
}

/// An operation that constrains which orders are valid linearizations. Setting its `returned` to `None`
/// weakens the constraint, because a pending operation may take effect at any time after its call, or never.
pub(crate) type Constraint = (OpId, Operation);

pub(crate) fn constraints(history: &History) -> Vec<Constraint> {
    history.with_ids().map(|(id, operation)| (id, operation.clone())).collect()
}

/// Returns the constraints whose operations access `key`.
pub(crate) fn of_key(constraints: &[Constraint], key: &str) -> Vec<Constraint> {
    constraints.iter().filter(|(_, operation)| **operation.op.key() == *key).cloned().collect()
}

/// Returns the history as it was just before the event at `place`. Operations that had not returned yet are pending.
pub(crate) fn before(constraints: &[Constraint], place: u64) -> Vec<Constraint> {
    let mut constraints = constraints.to_vec();
    constraints.retain(|(_, operation)| operation.called.place < place);
    for (_, operation) in &mut constraints {
        if operation.returned().is_some_and(|(at, _)| at.place >= place) {
            operation.returned = None;
        }
    }
    constraints
}

/// Tries every possible order of the operations, and returns `true` if any is valid.
pub(crate) fn has_order(constraints: &[Constraint]) -> bool {
    try_all(&mut constraints.iter().map(|(_, operation)| operation).collect(), &Store::default())
}

fn try_all(left: &mut Vec<&Operation>, store: &Store) -> bool {
    let returns = left.iter().filter_map(|operation| operation.returned());
    let Some(first_return) = returns.map(|(at, _)| at).min() else { return true };
    for i in 0..left.len() {
        let operation = left[i];
        let is_useless = matches!(operation.op, KvOp::Get(_)) && operation.returned().is_none();
        if operation.called > first_return || is_useless {
            continue;
        }
        let mut next = store.clone();
        let answer = apply(&mut next, &operation.op);
        if operation.returned().is_some_and(|(_, output)| *output != answer) {
            continue;
        }
        left.remove(i);
        let found = try_all(left, &next);
        left.insert(i, operation);
        if found {
            return true;
        }
    }
    false
}

/// Checks that `order` is a valid linearization of the operations in `constraints`, which must all have the same key.
pub(crate) fn verify_order(constraints: &[Constraint], order: &[OpId]) -> Result<(), String> {
    let mut store = Store::default();
    let mut latest_call = None;
    for (i, id) in order.iter().enumerate() {
        let found = constraints.iter().find(|(other, _)| other == id);
        let (_, operation) = found.ok_or(format!("{id:?} is not there"))?;
        if order[..i].contains(id) {
            return Err(format!("{id:?} is there twice"));
        }
        latest_call = latest_call.max(Some(operation.called));
        let answer = apply(&mut store, &operation.op);
        if let Some((at, output)) = operation.returned() {
            if Some(at) < latest_call {
                return Err(format!("{id:?} had returned before"));
            }
            if *output != answer {
                return Err(format!("{id:?} would answer {answer:?}"));
            }
        }
    }
    let mut returned = constraints.iter().filter(|(_, operation)| operation.returned().is_some());
    match returned.find(|(id, _)| !order.contains(id)) {
        Some((id, _)) => Err(format!("{id:?} has returned and is not there")),
        None => Ok(()),
    }
}
