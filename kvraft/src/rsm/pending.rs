//! Which requests wait for which entries.
//!
//! Every entry that this server started has a [`Ticket`] until one of these happens:
//!
//! - an entry is applied at its index: this one, or one of another term;
//! - an entry of a later term is applied anywhere: since terms never decrease along a log, all
//!   entries of earlier terms that are not applied yet are lost;
//! - a snapshot covers it, or this server is killed or no longer leads the term: the outcome stays unknown.
//!
//! A ticket outlives requests that time out, so that a retry finds it, and does not append the
//! operation to the log again.

use std::{collections::BTreeMap, sync::Arc, time::Instant};

use parking_lot::{Condvar, Mutex};
use raft::{EntryId, LogIndex, Term};

use super::{ClientId, Outcome, SubmitError};

/// Identifies an operation; its retries have the same id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct OpId {
    pub(super) client: ClientId,
    pub(super) seq: u64,
}

/// The outcome of one entry, for any number of requests that wait for it.
pub(super) struct Ticket<T> {
    pub(super) entry: EntryId,
    pub(super) op: OpId,
    outcome: Mutex<Option<Outcome<T>>>,
    completed: Condvar,
}

impl<T: Clone> Ticket<T> {
    fn new(entry: EntryId, op: OpId) -> Ticket<T> {
        Ticket { entry, op, outcome: Mutex::new(None), completed: Condvar::new() }
    }

    /// Sets the outcome and wakes the waiting requests. Call this once, with no lock held.
    pub(super) fn complete(&self, outcome: Outcome<T>) {
        *self.outcome.lock() = Some(outcome);
        self.completed.notify_all();
    }

    /// Waits for the outcome, at most until `deadline`.
    pub(super) fn wait_until(&self, deadline: Instant) -> Option<Outcome<T>> {
        let mut outcome = self.outcome.lock();
        while outcome.is_none() {
            if self.completed.wait_until(&mut outcome, deadline).timed_out() {
                break;
            }
        }
        outcome.clone()
    }
}

/// Tickets of entries that are lost or may be lost.
#[must_use = "requests wait for them: call `fail_all`, without the lock"]
pub(super) struct Lost<T: Clone>(Vec<Arc<Ticket<T>>>);

impl<T: Clone> Lost<T> {
    /// Completes all tickets with [`SubmitError::Unknown`].
    pub(super) fn fail_all(self) {
        for ticket in self.0 {
            ticket.complete(Err(SubmitError::Unknown));
        }
    }
}

/// The tickets of all entries without an outcome. All have the same term, that of the latest entry added.
pub(super) struct Pending<T> {
    by_index: BTreeMap<LogIndex, Arc<Ticket<T>>>,
    pub(super) by_op: BTreeMap<OpId, LogIndex>,
}

impl<T: Clone> Pending<T> {
    pub(super) fn new() -> Pending<T> {
        Pending { by_index: BTreeMap::new(), by_op: BTreeMap::new() }
    }

    /// Returns the ticket of an entry with this operation.
    pub(super) fn find(&self, op: OpId) -> Option<Arc<Ticket<T>>> {
        self.by_op.get(&op).map(|index| Arc::clone(&self.by_index[index]))
    }

    /// Adds an entry that was just started. Also returns the tickets of earlier terms.
    pub(super) fn add(&mut self, entry: EntryId, op: OpId) -> (Arc<Ticket<T>>, Lost<T>) {
        let lost = self.remove_lost(|old| old.term < entry.term);
        let ticket = Arc::new(Ticket::new(entry, op));
        let before = self.by_index.insert(entry.index, Arc::clone(&ticket));
        assert!(before.is_none(), "{entry} was started twice");
        self.by_op.insert(op, entry.index);
        (ticket, lost)
    }

    /// Removes and returns the ticket of an entry that is being applied, if this server started it, and the
    /// tickets of all entries that are now known to be lost.
    pub(super) fn apply(&mut self, entry: EntryId) -> (Option<Arc<Ticket<T>>>, Lost<T>) {
        let own = self.by_index.get(&entry.index).is_some_and(|ticket| ticket.entry == entry);
        let own = own.then(|| self.remove(entry.index));
        (own, self.remove_lost(|open| open.term < entry.term || open.index <= entry.index))
    }

    /// Removes the tickets up to `index`, which a snapshot includes.
    pub(super) fn skip_to(&mut self, index: LogIndex) -> Lost<T> {
        self.remove_lost(|open| open.index <= index)
    }

    /// Removes the tickets up to term `last`, which this server no longer leads.
    pub(super) fn fail_through_term(&mut self, last: Term) -> Lost<T> {
        self.remove_lost(|open| open.term <= last)
    }

    fn remove_lost(&mut self, is_lost: impl Fn(EntryId) -> bool) -> Lost<T> {
        // Usually none is lost. All are of one term, so if any is lost, the first one is.
        if !self.by_index.values().next().is_some_and(|first| is_lost(first.entry)) {
            return Lost(Vec::new());
        }
        let lost =
            self.by_index.values().map(|ticket| ticket.entry).filter(|&entry| is_lost(entry));
        let lost: Vec<LogIndex> = lost.map(|entry| entry.index).collect();
        Lost(lost.into_iter().map(|index| self.remove(index)).collect())
    }

    fn remove(&mut self, index: LogIndex) -> Arc<Ticket<T>> {
        let ticket = self.by_index.remove(&index).expect("the entry has a ticket");
        self.by_op.remove(&ticket.op);
        ticket
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(term: u64, index: u64) -> EntryId {
        EntryId { term: Term(term), index: LogIndex(index) }
    }

    fn op(seq: u64) -> OpId {
        OpId { client: ClientId(1), seq }
    }

    fn entries<T: Clone>(lost: &Lost<T>) -> Vec<EntryId> {
        lost.0.iter().map(|ticket| ticket.entry).collect()
    }

    /// Returns pending entries of term 2 at these indexes; each operation's number is its index.
    fn pending(indexes: &[u64]) -> Pending<()> {
        let mut pending = Pending::new();
        for &index in indexes {
            assert_eq!(entries(&pending.add(entry(2, index), op(index)).1), []);
        }
        pending
    }

    #[test]
    fn an_applied_entry_is_distinguished_from_another_at_its_index() {
        let mut pending = pending(&[4, 5, 6]);
        let (own, lost) = pending.apply(entry(2, 4));
        assert_eq!((own.map(|ticket| ticket.entry), entries(&lost)), (Some(entry(2, 4)), vec![]));

        // An entry of term 3 is applied at index 5, so the one at index 6 cannot be of term 2.
        let (own, lost) = pending.apply(entry(3, 5));
        assert_eq!(own.map(|ticket| ticket.entry), None);
        assert_eq!(entries(&lost), [entry(2, 5), entry(2, 6)]);
    }

    #[test]
    fn an_entry_of_an_earlier_term_at_another_index_changes_nothing() {
        let mut pending = pending(&[4]);
        let (own, lost) = pending.apply(entry(1, 3));
        assert_eq!((own.is_some(), entries(&lost)), (false, vec![]));
        assert!(pending.find(op(4)).is_some());
    }

    #[test]
    fn an_entry_of_a_later_term_anywhere_means_that_the_others_are_lost() {
        let mut pending = pending(&[4, 5]);
        assert_eq!(entries(&pending.apply(entry(3, 2)).1), [entry(2, 4), entry(2, 5)]);
    }

    #[test]
    fn a_leader_that_is_elected_again_fails_its_old_entries() {
        let mut pending = pending(&[4, 5]);
        let (new, lost) = pending.add(entry(4, 4), op(4));
        assert_eq!(entries(&lost), [entry(2, 4), entry(2, 5)]);
        assert_eq!(pending.find(op(4)).map(|ticket| ticket.entry), Some(new.entry));
        assert!(pending.find(op(5)).is_none());
    }

    #[test]
    fn a_lost_leadership_or_a_snapshot_fails_the_entries_that_it_covers() {
        assert_eq!(entries(&pending(&[4, 5]).fail_through_term(Term(1))), []);
        assert_eq!(
            entries(&pending(&[4, 5]).fail_through_term(Term(2))),
            [entry(2, 4), entry(2, 5)]
        );
        assert_eq!(entries(&pending(&[4, 5]).skip_to(LogIndex(4))), [entry(2, 4)]);
    }
}
