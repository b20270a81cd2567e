use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub term: u64,
    pub command: labgob::Bytes,
}

/// The entries after the snapshot, which ends at `base`.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Log {
    pub base: u64,
    pub base_term: u64,
    pub entries: Vec<Entry>,
}

impl Log {
    pub fn last_index(&self) -> u64 {
        self.base + self.entries.len() as u64
    }

    /// `(term, index)`, which is ordered as in the election restriction.
    pub fn last(&self) -> (u64, u64) {
        (self.entries.last().map_or(self.base_term, |e| e.term), self.last_index())
    }

    pub fn get(&self, index: u64) -> Option<&Entry> {
        self.entries.get(index.checked_sub(self.base + 1)? as usize)
    }

    pub fn term_at(&self, index: u64) -> Option<u64> {
        if index == self.base { Some(self.base_term) } else { self.get(index).map(|e| e.term) }
    }

    pub fn after(&self, index: u64) -> &[Entry] {
        &self.entries[(index - self.base) as usize..]
    }

    pub fn truncate_from(&mut self, index: u64) {
        self.entries.truncate((index - self.base - 1) as usize);
    }

    pub fn first_of_term(&self, term: u64) -> u64 {
        self.base + 1 + self.entries.partition_point(|e| e.term < term) as u64
    }

    pub fn last_of_term(&self, term: u64) -> Option<u64> {
        let index = self.base + self.entries.partition_point(|e| e.term <= term) as u64;
        (self.term_at(index) == Some(term)).then_some(index)
    }

    pub fn compact(&mut self, index: u64, term: u64) {
        if self.term_at(index) == Some(term) {
            self.entries.drain(..(index - self.base) as usize);
        } else {
            self.entries.clear();
        }
        (self.base, self.base_term) = (index, term);
    }
}
