//! Counters, notes and coverage conditions that are collected during a run for its report.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use labrecord::Exclusion;
use labrpc::{NetEvent, NetEventKind};
use parking_lot::Mutex;

use crate::note::Note;
use crate::premise::Premise;
use crate::retries::{Burst, Retries};

/// The counters and notes collected during a run. They remain available after the run ends, even if
/// it fails.
#[derive(Debug, Default)]
pub struct Measures {
    /// The number of servers, across all groups.
    pub servers: AtomicUsize,
    /// The number of RPC requests sent.
    pub rpcs: AtomicU64,
    /// The total size of the requests sent and the replies delivered, in bytes.
    pub bytes: AtomicU64,
    /// The amount of work done in the run. By default this is the number of client operations, but a scenario may count
    /// something else, such as log entries.
    pub commands: AtomicU64,
    /// The number of client operations started.
    pub operations: AtomicU64,
    /// The number of times that any server was started, including restarts.
    pub lives: AtomicU64,
    /// Warnings for the report. They are printed even if the run passes, except for the one about a missing `view`.
    pub remarks: Mutex<Vec<String>>,
    /// The `(usage, limit)` of each budget, keyed by name. If a budget is checked several times, the check that came
    /// closest to the limit is kept.
    pub budgets: Mutex<BTreeMap<String, (u64, u64)>>,
    /// Notes that the scenario adds to the report.
    pub notes: Mutex<Vec<String>>,
    /// A description of the environment (such as the network conditions) that was generated from the seed. `None` if
    /// the test does not generate one.
    pub environment: Mutex<Option<String>>,
    /// Describes the latest stall in a call that never switches tasks otherwise.
    #[doc(hidden)]
    pub nonblocking_stall: Mutex<Option<String>>,
    /// The entries of `notes` that are printed even if the run passes.
    noted: Mutex<Vec<Note>>,
    counts: Mutex<BTreeMap<String, u64>>,
    counters: Mutex<Vec<Arc<dyn Counts>>>,
    witnessed: Mutex<BTreeSet<Premise>>,
    skipped: Mutex<Duration>,
    direct_calls: AtomicU64,
    retries: Mutex<Retries>,
    exclusions: Mutex<BTreeSet<Exclusion>>,
}

/// A set of named counters that a scenario maintains itself. Register it with
/// [`Measures::include`].
pub trait Counts: Debug + Send + Sync {
    /// Returns the name and current value of each counter.
    fn counts(&self) -> Vec<(String, u64)>;
}

impl Measures {
    /// Resets everything, for a second run.
    pub fn reset(&self) {
        for value in [&self.rpcs, &self.bytes, &self.commands, &self.operations, &self.lives] {
            value.store(0, Ordering::Relaxed);
        }
        self.servers.store(0, Ordering::Relaxed);
        self.remarks.lock().clear();
        self.notes.lock().clear();
        self.noted.lock().clear();
        self.budgets.lock().clear();
        *self.environment.lock() = None;
        *self.nonblocking_stall.lock() = None;
        self.counts.lock().clear();
        self.counters.lock().clear();
        self.witnessed.lock().clear();
        *self.skipped.lock() = Duration::ZERO;
        self.direct_calls.store(0, Ordering::Relaxed);
        *self.retries.lock() = Retries::default();
        self.exclusions.lock().clear();
    }

    pub(crate) fn exclude(&self, fact: Exclusion) {
        self.exclusions.lock().insert(fact);
    }

    /// Returns `true` if this fact holds for the run, which has ended.
    #[doc(hidden)]
    pub fn excludes(&self, fact: Exclusion) -> bool {
        self.exclusions.lock().contains(&fact)
    }

    /// Records a direct call from the test to a server, such as a call to Raft's `start`. The call gives the server new
    /// work, so the requests that follow must not be mistaken for retries.
    #[doc(hidden)]
    pub fn count_direct_call(&self) {
        self.direct_calls.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns the longest burst of retries in the run, if there was one.
    #[doc(hidden)]
    pub fn longest_burst(&self) -> Option<Burst> {
        self.retries.lock().longest()
    }

    /// Records that a server's clock jumped ahead by `time`. Its periodic tasks ran as if that time had really passed,
    /// so the run's step budget is increased to match.
    #[doc(hidden)]
    pub fn add_skipped_time(&self, time: Duration) {
        *self.skipped.lock() += time;
    }

    /// Returns the total time passed to [`add_skipped_time`](Self::add_skipped_time).
    #[doc(hidden)]
    pub fn skipped_time(&self) -> Duration {
        *self.skipped.lock()
    }

    /// Adds a note that is printed even if the run passes. Duplicates are ignored.
    #[doc(hidden)]
    pub fn note(&self, note: Note) {
        let mut noted = self.noted.lock();
        if !noted.contains(&note) {
            self.notes.lock().push(note.to_string());
            noted.push(note);
        }
    }

    /// Adds a note that is printed only if the run fails. Duplicates are ignored.
    #[doc(hidden)]
    pub fn note_on_failure(&self, text: &str) {
        let mut notes = self.notes.lock();
        if !notes.iter().any(|note| note == text) {
            notes.push(text.to_owned());
        }
    }

    /// Returns the notes added with [`note`](Self::note), in order.
    #[doc(hidden)]
    pub fn noted(&self) -> Vec<Note> {
        self.noted.lock().clone()
    }

    /// Records that a coverage condition was met.
    #[doc(hidden)]
    pub fn witness(&self, premise: Premise) {
        self.witnessed.lock().insert(premise);
    }

    /// Returns `true` if this coverage condition has been met in the run.
    #[doc(hidden)]
    pub fn has_witnessed(&self, premise: Premise) -> bool {
        self.witnessed.lock().contains(&premise)
    }

    /// Adds `times` to the counter named `situation`.
    pub fn count(&self, situation: &str, times: u64) {
        *self.counts.lock().entry(situation.to_owned()).or_default() += times;
    }

    /// Includes these counters in [`situations`](Self::situations). Including them again has no
    /// effect.
    pub fn include(&self, counters: Arc<dyn Counts>) {
        let mut known = self.counters.lock();
        if !known.iter().any(|known| Arc::ptr_eq(known, &counters)) {
            known.push(counters);
        }
    }

    /// Returns all named counters. They are saved in the run's record, and `grade sweep` sums them
    /// across runs.
    pub fn situations(&self) -> BTreeMap<String, u64> {
        let mut all = self.counts.lock().clone();
        for (situation, times) in self.counters.lock().iter().flat_map(|counters| counters.counts())
        {
            *all.entry(situation).or_default() += times;
        }
        all
    }

    pub(crate) fn count_message(&self, event: &NetEvent<'_>) {
        match event.kind {
            NetEventKind::RequestSent => {
                self.rpcs.fetch_add(1, Ordering::Relaxed);
            }
            NetEventKind::ReplyDelivered => {}
            NetEventKind::RequestLost | NetEventKind::ReplyLost => return self.count_loss(event),
            _ => return,
        }
        self.bytes.fetch_add(event.bytes as u64, Ordering::Relaxed);
    }

    #[inline(never)] // keeps the hot path for other messages short
    fn count_loss(&self, event: &NetEvent<'_>) {
        let work =
            self.commands.load(Ordering::Relaxed) + self.direct_calls.load(Ordering::Relaxed);
        self.retries.lock().on_loss(event, work);
    }
}
