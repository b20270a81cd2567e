//! The log, with the snapshot that precedes it.

use labgob::Bytes;
use serde::{Deserialize, Serialize};

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) term: u64,
    pub(crate) index: u64,
    pub(crate) data: Bytes,
}

pub(crate) struct RaftLog {
    /// Never empty: the first entry stands for the end of the snapshot.
    pub(crate) entries: Vec<Entry>,
    pub(crate) snapshot: Bytes,
    pub(crate) committed: u64,
    pub(crate) applied: u64,
    /// Set if `entries` has changed since the last save.
    pub(crate) unstable: bool,
    /// Set if `snapshot` has changed since the last save.
    pub(crate) unstable_snapshot: bool,
}

impl RaftLog {
    pub(crate) fn new(entries: Vec<Entry>, snapshot: Bytes) -> RaftLog {
        let offset = entries[0].index;
        RaftLog {
            entries,
            snapshot,
            committed: offset,
            applied: offset,
            unstable: false,
            unstable_snapshot: false,
        }
    }

    /// Returns the last index that the snapshot includes.
    pub(crate) fn offset(&self) -> u64 {
        self.entries[0].index
    }

    pub(crate) fn last(&self) -> &Entry {
        &self.entries[self.entries.len() - 1]
    }

    pub(crate) fn term(&self, index: u64) -> Option<u64> {
        let position = index.checked_sub(self.offset())?;
        self.entries.get(position as usize).map(|entry| entry.term)
    }

    pub(crate) fn after(&self, index: u64) -> &[Entry] {
        &self.entries[(index + 1 - self.offset()) as usize..]
    }

    pub(crate) fn is_up_to_date(&self, term: u64, index: u64) -> bool {
        (term, index) >= (self.last().term, self.last().index)
    }

    /// Appends the entries that are new, in place of any that conflict with them.
    pub(crate) fn append(&mut self, entries: &[Entry]) {
        let is_new = |entry: &Entry| {
            entry.index > self.offset() && self.term(entry.index) != Some(entry.term)
        };
        if let Some(first) = entries.iter().position(is_new) {
            self.entries.truncate((entries[first].index - self.offset()) as usize);
            self.entries.extend_from_slice(&entries[first..]);
            self.unstable = true;
        }
    }

    /// Returns the last index up to `index` whose term is at most `term`, or is no longer known.
    pub(crate) fn find_conflict_by_term(&self, index: u64, term: u64) -> u64 {
        let mut index = index.min(self.last().index);
        while self.term(index).is_some_and(|own| own > term) {
            index -= 1;
        }
        index
    }

    pub(crate) fn commit_to(&mut self, index: u64) {
        self.committed = self.committed.max(index);
    }

    /// Replaces the entries up to `index` with a snapshot. Later ones stay if the entry at `index` matches.
    pub(crate) fn compact(&mut self, index: u64, term: u64, snapshot: Bytes) {
        let mut entries = vec![Entry { term, index, data: Bytes::default() }];
        if self.term(index) == Some(term) {
            entries.extend_from_slice(self.after(index));
        }
        self.entries = entries;
        self.snapshot = snapshot;
        self.unstable_snapshot = true;
    }
}
