//! Keeps shared thread-local variables from failing a correct program.
//!
//! Tasks normally share one OS thread. If a task stalls in a call that does not wait, such as a one-way send, another
//! task can find a thread-local buffer in use. No real thread could. The threads backend makes the same run with
//! separate thread-local variables, but is too slow for every seed, so it only checks such failures.

use labrecord::{Cause, Seed, wrap};
use labrt::sim::{Backend, StallPoints};
use labsupervisor::worker;

use crate::explain::RERUNS;
use crate::run::{Run, RunOptions, TestCase};

const SHARED: &str = "a seed failed because its tasks shared a thread-local variable, so its verdict comes from a \
    slower run with one OS thread per task. If your checks keep their state in that variable, this can hide a bug: move \
    the state into an `Arc`. To avoid the second run, call `stall_only_at_switches()` on the scenario";

impl TestCase {
    /// Returns `run`, unless its failure depends on shared thread-local variables. The seed's run on the threads
    /// backend is returned instead, whether it passes or fails.
    pub(super) fn confirm_on_threads(&self, seed: Seed, options: &RunOptions, run: Run) -> Run {
        let has_stalled = run.measures.nonblocking_stall.lock().is_some();
        if !has_stalled || !run.is_worth_analysing() || run.backend == Backend::Threads {
            return run;
        }
        // A scenario may share a thread-local on purpose, as a checker. Its failures would vanish on threads.
        let quiet = RunOptions { quiet: true, ..options.clone() };
        let milder = RunOptions { stall_points: Some(StallPoints::BothSides), ..quiet.clone() };
        if self.run(seed, &milder).signature == run.signature {
            return run;
        }

        let on_threads = self.run(seed, &quiet.on(Backend::Threads));
        let is_inconclusive =
            matches!(on_threads.cause, Some(Cause::TooManyTasks | Cause::StuckTask));
        // A nondeterministic program also differs on threads, and its failure must still be reported.
        if is_inconclusive
            || on_threads.repeats_failure_of(&run)
            || self.fails_by_chance(seed, options, &run, RERUNS)
        {
            return run;
        }
        // Print this here, since `count_failures` makes no report.
        let warning = wrap(&format!("warning: {}: {SHARED}", self.name), 4) + "\n";
        worker::say(&warning, Some(&warning));
        on_threads
    }
}
