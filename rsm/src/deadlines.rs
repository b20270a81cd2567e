//! How long a caller waits for its entry to commit.
//!
//! A partitioned leader does not notice that another was elected, so a caller must give up and ask another server. But
//! if commits took longer than a fixed timeout, every attempt would fail. The timeout therefore follows the time that
//! commits take, as TCP's follows the round-trip time. A partitioned leader commits nothing, so its timeout stays put.

use std::{collections::BTreeMap, time::Duration};

use labrt::time::Instant;
use raft::{EntryId, LogIndex, Term};

/// The timeout while commits are fast.
const MIN_TIMEOUT: Duration = Duration::from_millis(500);

/// The deadlines of the entries that this server has appended.
#[derive(Default)]
pub(crate) struct Deadlines {
    /// An entry stays here after its caller has given up, so that slow commits are measured too.
    uncommitted: BTreeMap<LogIndex, Attempt>,
    /// The timeout for each size class. A fast small command says nothing about a large one.
    timeouts: BTreeMap<usize, Duration>,
}

struct Attempt {
    term: Term,
    size_class: usize,
    began: Instant,
    timeout: Duration,
}

impl Deadlines {
    /// Starts the clock for an entry with a command of this many bytes.
    pub(crate) fn on_append(&mut self, entry: EntryId, bytes: usize) {
        let size_class = bytes.div_ceil(1024).next_power_of_two();
        let timeout = self.timeouts.get(&size_class).copied().unwrap_or(MIN_TIMEOUT);
        let attempt = Attempt { term: entry.term, size_class, began: Instant::now(), timeout };
        self.uncommitted.insert(entry.index, attempt);
    }

    /// Stops the clock, and allows the next entry of this size twice as long as this one took.
    pub(crate) fn on_commit(&mut self, entry: EntryId) {
        for (index, attempt) in self.uncommitted.extract_if(..=entry.index, |_, _| true) {
            if (index, attempt.term) == (entry.index, entry.term) {
                // Limit the growth, since this entry may have waited out a long partition.
                let timeout = (2 * attempt.began.elapsed()).clamp(MIN_TIMEOUT, 4 * attempt.timeout);
                self.timeouts.insert(attempt.size_class, timeout);
            }
        }
    }

    /// Returns `true` if an entry has not committed in time. Once it has committed, it may take any time to execute.
    pub(crate) fn is_overdue(&self, entry: EntryId) -> bool {
        let attempt = self.uncommitted.get(&entry.index);
        attempt.is_some_and(|attempt| attempt.began.elapsed() >= attempt.timeout)
    }
}
