//! The log, and how two logs are compared (§5.3, §5.4.1).

use labgob::Bytes;
use raftapi::{EntryId, LogIndex, Term};
use serde::{Deserialize, Serialize};

/// A command, and the term in which a leader received it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) term: Term,
    /// Shared with the messages that carry it: a clone copies no bytes.
    pub(crate) command: Bytes,
}

/// The entries after the snapshot. The snapshot replaces all earlier ones (§7), which are committed and
/// therefore the same on every server. Terms never decrease along the log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Log {
    /// The last entry that the snapshot includes; `T0:i0` while there is no snapshot.
    last_included: EntryId,
    /// The first one has index `last_included.index + 1`.
    entries: Vec<Entry>,
}

impl Log {
    pub(crate) fn new(last_included: EntryId, entries: Vec<Entry>) -> Log {
        Log { last_included, entries }
    }

    pub(crate) fn last_included(&self) -> EntryId {
        self.last_included
    }

    /// The id of the last entry, which is what §5.4.1 compares.
    pub(crate) fn last_entry(&self) -> EntryId {
        let term = self.entries.last().map_or(self.last_included.term, |entry| entry.term);
        EntryId { term, index: LogIndex(self.last_included.index.0 + self.entries.len() as u64) }
    }

    /// The term of the entry at `index`; `None` beyond the end and below `last_included`.
    pub(crate) fn term_at(&self, index: LogIndex) -> Option<Term> {
        if index == self.last_included.index {
            Some(self.last_included.term)
        } else {
            Some(self.entries.get(self.offset(index)?)?.term)
        }
    }

    /// The id of the entry at `index`; `None` in the same cases as [`Log::term_at`].
    pub(crate) fn id_at(&self, index: LogIndex) -> Option<EntryId> {
        Some(EntryId { term: self.term_at(index)?, index })
    }

    /// Returns `true` if this log has that entry: the consistency check of §5.3.
    ///
    /// Entries below `last_included` are committed, so the leader that sent the request has them as well
    /// (Leader Completeness, §5.4).
    pub(crate) fn contains(&self, id: EntryId) -> bool {
        id.index < self.last_included.index || self.term_at(id.index) == Some(id.term)
    }

    /// The entries from `first` on, which must be after the snapshot.
    pub(crate) fn entries_from(&self, first: LogIndex) -> &[Entry] {
        let offset = self.offset(first).expect("the entry is after the snapshot");
        self.entries.get(offset..).unwrap_or(&[])
    }

    /// The entries from `first` on whose commands fit into `max_bytes`, but at least one if there is any.
    pub(crate) fn batch_from(&self, first: LogIndex, max_bytes: usize) -> &[Entry] {
        let entries = self.entries_from(first);
        let mut bytes = 0;
        for (count, entry) in entries.iter().enumerate() {
            bytes += entry.command.len();
            if bytes > max_bytes && count > 0 {
                return &entries[..count];
            }
        }
        entries
    }

    /// The last entry with an index of at most `limit.index` and a term of at most `limit.term`, or
    /// `last_included` if there is none after the snapshot; `None` if `limit` is before `last_included`. Terms never
    /// decrease, so no entry after the returned one is in a log that ends with `limit`.
    pub(crate) fn last_at_or_before(&self, limit: EntryId) -> Option<EntryId> {
        let end = self.offset(limit.index.next())?.min(self.entries.len());
        let within = self.entries[..end].partition_point(|entry| entry.term <= limit.term);
        self.id_at(LogIndex(self.last_included.index.0 + within as u64))
    }

    pub(crate) fn append(&mut self, entry: Entry) -> EntryId {
        self.entries.push(entry);
        self.last_entry()
    }

    /// "If an existing entry conflicts with a new one (same index but different terms), delete the
    /// existing entry and all that follow it. Append any new entries not already in the log"
    /// (Figure 2). Returns the index of the conflict.
    ///
    /// Without a conflict, nothing is deleted: the request may be old, and later entries may be acknowledged already.
    pub(crate) fn splice(&mut self, prev: EntryId, entries: Vec<Entry>) -> Option<LogIndex> {
        let (mut index, mut conflict) = (prev.index, None);
        for entry in entries {
            index = index.next();
            let Some(offset) = self.offset(index) else { continue }; // in the snapshot
            match self.entries.get(offset) {
                Some(own) if own.term == entry.term => continue,
                Some(_) => {
                    conflict = Some(index);
                    self.entries.truncate(offset);
                }
                None => {}
            }
            self.entries.push(entry);
        }
        conflict
    }

    /// Discards the entries up to and including `id`, which a snapshot covers. "If existing log entry has same
    /// index and term as snapshot's last included entry, retain log entries following it"; otherwise
    /// "discard the entire log" (Figure 13).
    pub(crate) fn compact_to(&mut self, id: EntryId) {
        if self.term_at(id.index) == Some(id.term) {
            let retained = self.entries_from(id.index.next()).len();
            self.entries.drain(..self.entries.len() - retained);
        } else {
            self.entries.clear();
        }
        self.last_included = id;
    }

    /// Position of `index` in `entries`; `None` if the snapshot includes it.
    fn offset(&self, index: LogIndex) -> Option<usize> {
        let after_snapshot = index.0.checked_sub(self.last_included.index.0 + 1)?;
        Some(usize::try_from(after_snapshot).unwrap_or(usize::MAX))
    }
}

#[cfg(test)]
mod tests;
