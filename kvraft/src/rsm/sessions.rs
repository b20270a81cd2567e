//! Which operations have already been executed (§8).
//!
//! A client runs one operation at a time, so it is enough to remember its last one. The table is part
//! of the replicated state, so a new leader recognizes retries of what the old one executed. When it
//! is full, a new client costs a scan for the oldest one: cheaper than an index that every write updates.

use std::collections::BTreeMap;

use raft::LogIndex;
use rpds::RedBlackTreeMapSync;
use serde::{Deserialize, Serialize};

use super::{ClientId, pending::OpId};

/// Maximum number of sessions kept: those of the most recently active clients.
///
/// Clients never announce that they leave, so the table must forget some. An operation is executed
/// twice only if this many *other* clients execute operations between the request and a late duplicate of
/// it. All servers forget the same clients at the same entry.
pub const MAX_SESSIONS: usize = 8192;

/// The last executed operation of each client. Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Sessions<T> {
    slots: RedBlackTreeMapSync<ClientId, Slot<T>>,
    capacity: usize,
}

/// The last operation of a client.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Slot<T> {
    seq: u64,
    /// The entry that executed it.
    index: LogIndex,
    output: T,
}

/// The result of looking up an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Lookup<T> {
    /// The operation has not been executed.
    New,
    /// It was the client's latest operation, and returned this output.
    Done(T),
    /// The client has already executed a later one, so this is an old duplicate.
    Superseded,
}

impl<T: Clone> Sessions<T> {
    /// Creates an empty table for `capacity` clients.
    pub(super) fn new(capacity: usize) -> Sessions<T> {
        Sessions { slots: RedBlackTreeMapSync::new_sync(), capacity }
    }

    /// Returns whether this operation was executed.
    pub(super) fn look_up(&self, op: OpId) -> Lookup<T> {
        match self.slots.get(&op.client) {
            Some(slot) if slot.seq == op.seq => Lookup::Done(slot.output.clone()),
            Some(slot) if slot.seq > op.seq => Lookup::Superseded,
            _ => Lookup::New,
        }
    }

    /// Records that the entry at `index` has executed this operation.
    pub(super) fn record(&mut self, op: OpId, index: LogIndex, output: T) {
        self.insert(op.client, Slot { seq: op.seq, index, output });
        if self.slots.size() > self.capacity {
            let oldest = self.slots.iter().min_by_key(|(_, slot)| slot.index);
            let (&client, _) = oldest.expect("the table is not empty");
            self.slots.remove_mut(&client);
        }
    }

    /// Returns the number of each client's last operation.
    pub(super) fn last_seqs(&self) -> BTreeMap<ClientId, u64> {
        self.slots.iter().map(|(&client, slot)| (client, slot.seq)).collect()
    }

    /// Returns all slots, in the order of clients.
    pub(super) fn slots(&self) -> Vec<(ClientId, &Slot<T>)> {
        self.slots.iter().map(|(&client, slot)| (client, slot)).collect()
    }

    /// Creates a table with these slots.
    pub(super) fn restore(capacity: usize, slots: Vec<(ClientId, Slot<T>)>) -> Sessions<T> {
        let mut sessions = Sessions::new(capacity);
        for (client, slot) in slots {
            sessions.insert(client, slot);
        }
        sessions
    }

    fn insert(&mut self, client: ClientId, slot: Slot<T>) {
        if let Some(present) = self.slots.get_mut(&client) {
            *present = slot;
        } else {
            self.slots.insert_mut(client, slot);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn op(client: u128, seq: u64) -> OpId {
        OpId { client: ClientId(client), seq }
    }

    /// Creates a table that has recorded these operations, each with its own number as output.
    fn after(capacity: usize, ops: &[(u128, u64)]) -> Sessions<u64> {
        let mut sessions = Sessions::new(capacity);
        for (index, &(client, seq)) in (1..).zip(ops) {
            sessions.record(op(client, seq), LogIndex(index), seq);
        }
        sessions
    }

    #[test]
    fn only_the_last_operation_of_a_client_is_remembered() {
        let sessions = after(10, &[(1, 1), (2, 1), (1, 2), (1, 5)]);
        let known = [4, 5, 6].map(|seq| sessions.look_up(op(1, seq)));
        assert_eq!(known, [Lookup::Superseded, Lookup::Done(5), Lookup::New]);
        assert_eq!(sessions.look_up(op(2, 1)), Lookup::Done(1));
        assert_eq!(sessions.look_up(op(3, 0)), Lookup::New);
    }

    #[test]
    fn the_least_recent_client_is_forgotten() {
        let sessions = after(2, &[(1, 1), (2, 1), (1, 2), (3, 1)]);
        let known = [op(1, 2), op(2, 1), op(3, 1)].map(|op| sessions.look_up(op));
        assert_eq!(known, [Lookup::Done(2), Lookup::New, Lookup::Done(1)]);
        assert_eq!(sessions.slots.size(), 2);
    }

    #[test]
    fn a_restored_table_forgets_the_same_clients() {
        let mut original = after(3, &[(9, 1), (1, 1), (5, 1), (9, 2)]);
        let slots = original.slots().into_iter().map(|(client, slot)| (client, slot.clone()));
        let mut restored = Sessions::restore(3, slots.collect());
        assert_eq!(restored.slots(), original.slots());
        for (index, client) in [(10, 77), (11, 5), (12, 78)] {
            original.record(op(client, 9), LogIndex(index), 9);
            restored.record(op(client, 9), LogIndex(index), 9);
            assert_eq!(restored.slots(), original.slots());
        }
    }

    #[test]
    fn changes_do_not_affect_a_clone() {
        let mut sessions = after(10, &[(1, 1)]);
        let clone = sessions.clone();
        sessions.record(op(1, 2), LogIndex(2), 2);
        assert_eq!(clone.look_up(op(1, 1)), Lookup::Done(1));
    }
}
