//! Everything that survives a crash, except the snapshot's bytes.

use std::collections::VecDeque;

use labgob::Bytes;
use serde::{Deserialize, Serialize};

/// Identifies a record. Marks are ordered as the election restriction requires (§5.4.1).
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Mark {
    pub(crate) epoch: u64,
    pub(crate) slot: u64,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) epoch: u64,
    pub(crate) payload: Bytes,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Journal {
    pub(crate) epoch: u64,
    /// The server that got this one's vote in this epoch.
    pub(crate) backing: Option<usize>,
    /// The last record that the snapshot includes.
    pub(crate) floor: Mark,
    records: VecDeque<Record>,
}

impl Journal {
    pub(crate) fn tip(&self) -> Mark {
        let epoch = self.records.back().map_or(self.floor.epoch, |record| record.epoch);
        Mark { epoch, slot: self.floor.slot + self.records.len() as u64 }
    }

    pub(crate) fn get(&self, slot: u64) -> Option<&Record> {
        self.records.get(slot.checked_sub(self.floor.slot + 1)? as usize)
    }

    pub(crate) fn mark(&self, slot: u64) -> Option<Mark> {
        if slot == self.floor.slot {
            return Some(self.floor);
        }
        self.get(slot).map(|record| Mark { epoch: record.epoch, slot })
    }

    pub(crate) fn has(&self, mark: Mark) -> bool {
        self.mark(mark.slot) == Some(mark)
    }

    pub(crate) fn after(&self, slot: u64) -> Vec<Record> {
        self.records.range((slot - self.floor.slot) as usize..).cloned().collect()
    }

    /// Makes `record` the last one, at `slot`.
    pub(crate) fn put(&mut self, slot: u64, record: Record) {
        self.records.truncate((slot - self.floor.slot - 1) as usize);
        self.records.push_back(record);
    }

    /// Discards the records up to `floor`, and all others if they conflict with it.
    pub(crate) fn raise_floor(&mut self, floor: Mark) {
        if self.has(floor) {
            self.records.drain(..(floor.slot - self.floor.slot) as usize);
        } else {
            self.records.clear();
        }
        self.floor = floor;
    }
}
