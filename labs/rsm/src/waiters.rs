//! Which caller waits for which entry.

use std::{collections::BTreeMap, fmt, time::Instant};

use crossbeam_channel::{Receiver, Sender};
use raft::{EntryId, LogIndex, Term};

use crate::patience::Patience;

/// The callers that wait for the outputs of their entries. Each has a channel: a waiter that is
/// removed without an output finds it disconnected.
pub(crate) struct Waiters<T> {
    by_index: BTreeMap<LogIndex, Waiter<T>>,
    pub(crate) patience: Patience,
}

struct Waiter<T> {
    /// The term in which this server appended the entry.
    term: Term,
    since: Instant,
    output: Sender<T>,
}

impl<T: Send + 'static> Waiters<T> {
    pub(crate) fn new(patience: Patience) -> Waiters<T> {
        Waiters { by_index: BTreeMap::new(), patience }
    }

    /// Adds a waiter for an entry that was just appended. It replaces a waiter of an earlier term
    /// at the same index.
    pub(crate) fn add(&mut self, entry: EntryId) -> Receiver<T> {
        let (output, receiver) = crossbeam_channel::bounded(1);
        self.by_index
            .insert(entry.index, Waiter { term: entry.term, since: Instant::now(), output });
        receiver
    }

    /// Passes the output of an applied entry to the caller that submitted it, if that waits here.
    pub(crate) fn complete(&mut self, entry: EntryId, output: T) {
        let Some(waiter) = self.by_index.remove(&entry.index) else { return };
        // With another term, a new leader has put another operation at this index (§5.3).
        if waiter.term == entry.term {
            // This fails only if the caller has given up.
            let _ = waiter.output.send(output);
            self.patience.on_commit(entry.term, waiter.since);
        }
    }

    /// Removes the waiters up to and including `index`, whose entries will not be applied here.
    pub(crate) fn remove_through(&mut self, index: LogIndex) {
        self.by_index = self.by_index.split_off(&index.next());
    }

    /// Removes all waiters.
    pub(crate) fn clear(&mut self) {
        self.by_index.clear();
    }
}

// Not derived, which would require the outputs to be `Debug`.
impl<T> fmt::Debug for Waiters<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let terms: BTreeMap<_, _> =
            self.by_index.iter().map(|(index, waiter)| (index, waiter.term)).collect();
        f.debug_struct("Waiters").field("terms", &terms).field("patience", &self.patience).finish()
    }
}
