//! Helpers for analyses that rerun a failure many times. They execute the reruns in parallel, and limit the total work
//! to a budget of simulation steps.

#![expect(clippy::disallowed_methods, reason = "threads and wall time, outside the runs")]

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};
use std::{panic, thread};

use labrecord::Record;

use crate::run::Run;

/// How much virtual time a rerun may take beyond the length of the original run.
pub(crate) const GRACE: Duration = Duration::from_secs(5);

/// The slack in a rerun's step limit. The limit is 1.5 times the original run's step count, plus this value.
pub(crate) const GRACE_STEPS: u64 = 20_000;

/// The rate at which an analysis's time budget is converted to steps. One core executes about this many per second.
const STEPS_PER_SECOND: u64 = 500_000;

/// The cost of starting a run, in steps.
const STEPS_PER_RUN: u64 = 500;

/// The number of message bytes that are charged as one step. Encoding, copying and saving this many bytes costs about
/// as much as a step.
const BYTES_PER_STEP: u64 = 1000;

/// The budget for an analysis, in simulation steps. A time limit would make the result depend on the machine.
pub(crate) struct Allowance {
    limit: u64,
    spent: AtomicU64,
}

impl Allowance {
    /// Creates an allowance that takes roughly `time` to use up.
    pub(crate) fn of(time: Duration) -> Allowance {
        Allowance {
            limit: time.as_secs().saturating_mul(STEPS_PER_SECOND),
            spent: AtomicU64::new(0),
        }
    }

    pub(crate) fn charge(&self, run: &Run) {
        self.spent.fetch_add(cost(run), Relaxed);
    }

    pub(crate) fn charge_record(&self, record: &Record) {
        self.spent.fetch_add(cost_of(record.switches, record.bytes), Relaxed);
    }

    pub(crate) fn use_up(&self) {
        self.spent.fetch_max(self.limit, Relaxed);
    }

    /// Returns `true` if an allowance of `time` would be used up by now.
    pub(crate) fn has_spent(&self, time: Duration) -> bool {
        self.spent.load(Relaxed) >= Allowance::of(time).limit
    }

    pub(crate) fn is_used_up(&self) -> bool {
        self.spent.load(Relaxed) >= self.limit
    }

    /// Returns `true` if the remaining allowance covers `count` runs that each cost as much as `run`.
    pub(crate) fn affords(&self, count: u32, run: &Run) -> bool {
        self.spent.load(Relaxed) + u64::from(count) * cost(run) <= self.limit
    }
}

fn cost(run: &Run) -> u64 {
    cost_of(run.report.switches, run.measures.bytes.load(Relaxed))
}

fn cost_of(steps: u64, bytes: u64) -> u64 {
    STEPS_PER_RUN + steps + bytes / BYTES_PER_STEP
}

/// Calls `work` on every item in parallel, one thread each. Propagates any panic.
pub(crate) fn in_parallel<T, R>(
    items: impl IntoIterator<Item = T>,
    work: impl Fn(T) -> R + Sync,
) -> Vec<R>
where
    T: Send,
    R: Send,
{
    thread::scope(|scope| {
        let threads: Vec<_> = items.into_iter().map(|item| scope.spawn(|| work(item))).collect();
        threads
            .into_iter()
            .map(|thread| thread.join().unwrap_or_else(|panic| panic::resume_unwind(panic)))
            .collect()
    })
}

/// Returns how many runs to execute in parallel.
pub(crate) fn workers() -> usize {
    thread::available_parallelism().map_or(1, |cores| cores.get().min(4))
}

pub(crate) fn now() -> Instant {
    Instant::now()
}

#[cfg(test)]
mod tests {
    #[test]
    #[should_panic(expected = "in a worker")]
    fn a_panic_reaches_the_caller() {
        super::in_parallel([true, false], |works| assert!(works, "in a worker"));
    }
}
