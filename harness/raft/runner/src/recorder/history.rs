//! Adds client operations to a recording, along with their log entries and their linearization order, if one exists.

use std::collections::{BTreeMap, BTreeSet};

use labrecord::words::clip;
use linearize::{
    Anomaly, Budget, CheckResult, Completion, History, KvOp, KvOutput, OpId, anomaly, check,
};
use timeline::Run;
use timeline::model::{EventKind, Mark, Operation, micros};

use super::service::Commands;

/// The maximum number of characters to show from a result or a value.
const SHOWN: usize = 80;

/// Log commands are searched for a value only if the value has at least this many bytes. A shorter value would match
/// unrelated commands by chance.
const RECOGNIZABLE: usize = 2;

pub(super) fn add(history: &History, commands: &Commands, run: &mut Run) {
    let verdict = check(history, Budget::default());
    let mut marks = BTreeMap::new();
    let mut orders: Vec<&[OpId]> = Vec::new();
    let mut culprit = None;
    match &verdict {
        CheckResult::Linearizable(proof) => orders.extend(proof.orders.values().map(Vec::as_slice)),
        CheckResult::NotLinearizable(violation) => {
            orders.extend(violation.others.values().map(Vec::as_slice));
            orders.push(&violation.prefix);
            marks.extend(violation.contradicts.iter().map(|against| (*against, Mark::Against)));
            marks.insert(violation.operation, Mark::Culprit);
            culprit = Some(violation.operation);
        }
        CheckResult::Unknown(undecided) => {
            run.note_undecided_history();
            orders.extend(undecided.others.values().map(Vec::as_slice));
        }
    }
    let entries = entries(history, commands);
    if let Some(culprit) = culprit {
        compare(history, culprit, &executed(&entries, run), &mut marks);
    }
    name(history, &entries, commands, run);
    let drawn = history.operations().map(|(id, operation)| {
        let (to, output) = operation.returned().map(|(at, output)| (at.time, output)).unzip();
        let answer = output.map(ToString::to_string).filter(|answer| !answer.is_empty());
        Operation {
            client: operation.client.to_string(),
            key: operation.op.key().to_string(),
            call: clip(&operation.op.to_string(), SHOWN),
            reads: matches!(operation.op, KvOp::Get(_)),
            replaces: matches!(operation.op, KvOp::Put(..)),
            value: match &operation.op {
                KvOp::Put(_, value) | KvOp::Append(_, value) => {
                    Some(clip(&format!("{value:?}"), SHOWN))
                }
                KvOp::Get(_) => None,
            },
            answer: answer.map(|answer| clip(&answer, SHOWN)),
            from: micros(operation.called.time),
            to: to.map(micros),
            point: None,
            mark: marks.get(&id).copied(),
            entries: entries.get(&id).cloned().unwrap_or_default(),
        }
    });
    run.add_history(drawn.collect(), orders.iter().map(|order| order.iter().map(|id| id.0)));
}

/// The log entries of each operation, as `(index, term)`.
type Entries = BTreeMap<OpId, Vec<(u64, u64)>>;

/// Returns the operations in the order in which a correct service executes them. This is log order. If an operation has
/// several log entries, the first entry that was applied determines its position.
fn executed(entries: &Entries, run: &Run) -> Vec<OpId> {
    let applied: BTreeSet<(u64, u64)> = run
        .events
        .iter()
        .filter_map(|event| match event.what {
            EventKind::Applied { index, term, .. } => Some((index, term)),
            _ => None,
        })
        .collect();
    let first = |entries: &Vec<(u64, u64)>| entries.iter().copied().find(|e| applied.contains(e));
    let mut order: Vec<(u64, OpId)> =
        entries.iter().filter_map(|(id, entries)| Some((first(entries)?.0, *id))).collect();
    order.sort_unstable();
    order.into_iter().map(|(_, id)| id).collect()
}

/// If `culprit` is a get with an incorrect result, marks the write that was lost or duplicated in that result.
fn compare(history: &History, culprit: OpId, executed: &[OpId], marks: &mut BTreeMap<OpId, Mark>) {
    let (KvOp::Get(key), Completion::Returned { output: KvOutput::Value(value), .. }) =
        (&history[culprit].op, &history[culprit].outcome)
    else {
        return;
    };
    // A put of an empty value cannot be matched to a log entry, so it is missing from `executed`. Such a put still
    // erases the key's value. Ignore the writes that began before that put.
    let is_reset =
        |op: &KvOp| matches!(op, KvOp::Put(own, value) if own == key && value.as_str().is_empty());
    let before = history
        .operations()
        .filter(|(_, op)| is_reset(&op.op) && op.called.time <= history[culprit].called.time);
    let reset = before.map(|(_, op)| op.called.time).max();
    let executed = executed.iter().filter(|id| Some(history[**id].called.time) >= reset);
    let executed = executed.map(|id| (*id, &history[*id].op));
    // Operations are matched to log entries heuristically, so confirm any anomaly by counting how often the written
    // value occurs in the get's result.
    let copies = |id: OpId| match &history[id].op {
        KvOp::Put(_, part) | KvOp::Append(_, part) => value.as_str().matches(part.as_str()).count(),
        KvOp::Get(_) => 0,
    };
    match anomaly(key, value.as_str(), executed) {
        Some(Anomaly::Missing(id)) if copies(id) == 0 => marks.insert(id, Mark::Missing),
        Some(Anomaly::Twice(id)) if copies(id) > 1 => marks.insert(id, Mark::Twice),
        _ => last_write(history, culprit, value.as_str())
            .and_then(|id| marks.insert(id, Mark::Missing)),
    };
}

/// Finds the last write to the get's key among the writes that completed before the get began. Returns that write if
/// its value is missing from `answer`.
fn last_write(history: &History, get: OpId, answer: &str) -> Option<OpId> {
    let get = &history[get];
    let writes = history.operations().filter_map(|(id, op)| match (&op.op, &op.outcome) {
        (KvOp::Put(key, value) | KvOp::Append(key, value), Completion::Returned { at, .. })
            if key == get.op.key() && at.time <= get.called.time =>
        {
            Some((at.time, id, value.as_str()))
        }
        _ => None,
    });
    let (_, id, value) = writes.max()?;
    (!answer.contains(value)).then_some(id)
}

/// Finds each write's log entries by searching commands for its key and value. Ambiguous matches are ignored.
fn entries(history: &History, commands: &Commands) -> Entries {
    let keys: BTreeSet<&str> =
        history.operations().map(|(_, operation)| &**operation.op.key()).collect();
    let mut writes: BTreeMap<Vec<u8>, Vec<OpId>> = BTreeMap::new();
    for (id, operation) in history.operations() {
        if let KvOp::Put(_, value) | KvOp::Append(_, value) = &operation.op
            && value.as_str().len() >= RECOGNIZABLE
            && !keys.contains(value.as_str())
        {
            // The encoding starts with a length prefix, so "9 " does not match inside "19 ".
            writes.entry(labgob::to_bytes(value.as_str())).or_default().push(id);
        }
    }
    let mut entries = Entries::new();
    let lengths: BTreeSet<usize> = writes.keys().map(Vec::len).collect();
    for (entry, command) in commands {
        let parts = lengths.iter().flat_map(|length| command.windows(*length));
        for ids in parts.filter_map(|part| writes.get(part)) {
            let has_key = |id: &&OpId| {
                let key = labgob::to_bytes(&**history[**id].op.key());
                command.windows(key.len()).any(|part| part == key)
            };
            let mut fitting = ids.iter().filter(has_key);
            let (Some(id), None) = (fitting.next(), fitting.next()) else { continue };
            let found = entries.entry(*id).or_default();
            if found.last() != Some(entry) {
                found.push(*entry);
            }
        }
    }
    entries
}

/// Labels each applied command with the operation that it carries.
fn name(history: &History, entries: &Entries, commands: &Commands, run: &mut Run) {
    let mut names: BTreeMap<(u64, u64), String> = commands
        .iter()
        .map(|(entry, command)| (*entry, format!("({} bytes)", command.len())))
        .collect();
    for (id, entries) in entries {
        let operation = &history[*id];
        let name = clip(&format!("{}: {}", operation.client, operation.op), SHOWN);
        names.extend(entries.iter().map(|entry| (*entry, name.clone())));
    }
    for event in &mut run.events {
        if let EventKind::Applied { index, term, command } = &mut event.what
            && let Some(name) = names.get(&(*index, *term))
        {
            command.clone_from(name);
        }
    }
}
