//! When a caller stops waiting for its entry.
//!
//! A partitioned leader does not notice that another was elected, so a caller must give up and ask another server. But
//! if the leader is only slow, each retry adds to its load and fails in the same way. Two rules prevent that:
//!
//! - A caller gives up only during a *stall*: a time in which no entry at all is delivered.
//! - After a stall that ended with a commit, callers put up with one that is twice as long, for a while.

use std::{collections::BTreeMap, time::Duration};

use labrt::time::Instant;
use raft::{EntryId, LogIndex, Term};

/// The timeout while commits are fast.
const MIN_TIMEOUT: Duration = Duration::from_millis(500);

/// The deadlines of the entries that this server has appended.
#[derive(Default)]
pub(crate) struct Deadlines {
    /// An entry stays here after its caller has given up, so that slow commits are measured too.
    undelivered: BTreeMap<LogIndex, Attempt>,
    last_delivery: Option<Instant>,
    /// The longest stall since `undelivered` was last empty.
    longest_stall: Duration,
    /// The timeout for each size class, and when it expires. A fast small command says nothing about a large one.
    timeouts: BTreeMap<usize, (Duration, Instant)>,
}

struct Attempt {
    term: Term,
    size_class: usize,
    began: Instant,
    has_timed_out: bool,
}

impl Attempt {
    fn stall(&self, last_delivery: Option<Instant>) -> Duration {
        last_delivery.map_or(self.began, |last| last.max(self.began)).elapsed()
    }
}

impl Deadlines {
    /// Starts the clock for an entry with a command of this many bytes.
    pub(crate) fn on_append(&mut self, entry: EntryId, bytes: usize) {
        if self.undelivered.is_empty() {
            self.longest_stall = Duration::ZERO;
        }
        let (term, size_class) = (entry.term, bytes.div_ceil(1024).next_power_of_two());
        let attempt = Attempt { term, size_class, began: Instant::now(), has_timed_out: false };
        self.undelivered.insert(entry.index, attempt);
    }

    /// Records that Raft has delivered an entry. Its caller now waits for as long as the execution takes.
    pub(crate) fn on_commit(&mut self, entry: EntryId) {
        let now = Instant::now();
        for (index, attempt) in self.undelivered.extract_if(..=entry.index, |_, _| true) {
            if (index, attempt.term) == (entry.index, entry.term) {
                self.longest_stall = self.longest_stall.max(attempt.stall(self.last_delivery));
                let timeout = 2 * self.longest_stall.min(now - attempt.began);
                // A client that was sent away tries all the other servers before it returns.
                let lifetime = timeout * if attempt.has_timed_out { 60 } else { 2 };
                self.timeouts.insert(attempt.size_class, (timeout, now + lifetime));
            }
        }
        self.last_delivery = Some(now);
    }

    /// Returns `true` if the caller that waits for this entry should give up.
    pub(crate) fn is_overdue(&mut self, entry: EntryId) -> bool {
        let Some(attempt) = self.undelivered.get_mut(&entry.index) else { return false };
        let timeout = match self.timeouts.get(&attempt.size_class) {
            Some(&(timeout, expiry)) if attempt.began < expiry => timeout.max(MIN_TIMEOUT),
            _ => MIN_TIMEOUT,
        };
        attempt.has_timed_out = attempt.stall(self.last_delivery) >= timeout;
        attempt.has_timed_out
    }
}
