//! Matches client operations to log entries, by searching the commands for their keys and values. An entry that could
//! belong to several operations is matched to none.

use std::collections::BTreeMap;

use labrecord::model::{Call, EventKind, Group, Micros, Operation, Run};
use labrecord::words::clip;
use labtester::marks::contains;

use super::service::Commands;

/// Sets the `entries` of these operations, and labels the commands that were delivered in `run`.
///
/// `may_own` tells whether an entry that is committed at the given time can belong to an operation.
pub(super) fn assign(
    operations: &mut [Operation],
    commands: &Commands,
    run: &mut Run,
    may_own: &dyn Fn(&Operation, Micros) -> bool,
) {
    let mut by_key = BTreeMap::<Vec<u8>, Vec<usize>>::new();
    for (number, operation) in operations.iter().enumerate() {
        by_key.entry(labgob::to_bytes(&operation.key)).or_default().push(number);
    }
    let values: Vec<_> = operations.iter().map(encoded_value).collect();
    let mut owners = BTreeMap::<&[u8], usize>::new();
    let mut labels = BTreeMap::new();

    for event in &mut run.events {
        let EventKind::Applied { index, term, command: label } = &mut event.what else { continue };
        let Some(command) = commands.get(&(*index, *term)) else { continue };
        label.clone_from(labels.entry((*index, *term)).or_insert_with(|| {
            let is_pending =
                |number: &usize| operations[*number].to.is_none_or(|to| to >= event.at);
            let of_keys =
                by_key.iter().filter(|(key, _)| contains(command, key)).flat_map(|(_, all)| all);
            let begun = of_keys.copied().filter(|number| operations[*number].from <= event.at);
            let (mut writes, mut others): (Vec<_>, Vec<_>) =
                begun.partition(|number| values[*number].is_some());
            writes.retain(|number| {
                values[*number].as_ref().is_some_and(|value| contains(command, value))
            });
            others.retain(|number| writes.is_empty() && is_pending(number));
            if writes.len() > 1 {
                writes.retain(is_pending);
            }
            let size = format!("({} bytes)", command.len());
            let owner = match (&writes[..], &others[..], owners.get(&command[..])) {
                ([only], ..) | ([], [only], None) => *only,
                // Equal commands are copies of one request, except that reads may have nothing to tell them apart.
                ([], _, Some(first)) if others == [*first] || !operations[*first].reads => *first,
                _ => return size,
            };
            if !may_own(&operations[owner], event.at) {
                return size;
            }
            owners.insert(command, owner);
            let Operation { client, call, entries, .. } = &mut operations[owner];
            entries.push((*index, *term));
            clip(&format!("{client}: {call}"), 80)
        }));
    }
}

/// Like [`assign`], for the operations of the `whole` recording whose last request went to this group.
pub(super) fn assign_in_group(commands: &Commands, group: &str, whole: &mut Run) {
    let mut operations = std::mem::take(&mut whole.operations);
    // For each call, by client and time: the period in which this group handled it, or `None` if it went elsewhere.
    let mut calls = BTreeMap::new();
    for Group { name, run } in whole.groups.iter().filter(|other| other.run.is_raft()) {
        for Call { from, request, reply, .. } in
            run.calls.iter().filter(|call| call.from >= run.servers)
        {
            let [began, until] = [request.arrived, reply.as_ref().map(|reply| reply.sent)]
                .map(|at| at.unwrap_or(Micros::MAX));
            calls.insert(
                (run.peers[*from].clone(), request.sent),
                (name == group).then_some(began..=until),
            );
        }
    }
    // The command that moves a shard contains its keys and values too, but no client's handler waits for it.
    let is_awaited = |op: &Operation, at| {
        let during =
            (op.client.clone(), op.from)..(op.client.clone(), op.to.unwrap_or(Micros::MAX));
        let mut own = calls.range(during).rev().map_while(|(_, handling)| handling.as_ref());
        own.any(|handling| handling.contains(&at))
    };
    match whole.groups.iter_mut().find(|other| other.name == group) {
        Some(named) => assign(&mut operations, commands, &mut named.run, &is_awaited),
        None => assign(&mut operations, commands, whole, &|_, _| true),
    }
    whole.operations = operations;
}

/// Returns bytes that any command with this operation's value contains, or `None` if they would also match others.
fn encoded_value(operation: &Operation) -> Option<Vec<u8>> {
    let quoted = operation.value.as_deref()?.strip_prefix('"')?;
    let start = quoted.split(['"', '\\']).next()?;
    // The encoding of a whole value starts with its length, so "9 " does not match inside "19 ".
    let is_whole = &quoted[start.len()..] == "\"";
    let start = if is_whole { start } else { start.trim_suffix("...") };
    let bytes = if is_whole { labgob::to_bytes(start) } else { start.into() };
    (bytes.len() > 1 && start != operation.key).then_some(bytes)
}
