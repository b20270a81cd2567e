//! Handles failures that come from tasks sharing a thread-local variable.
//!
//! Tasks normally share one OS thread. If a task stalls in a call that does not wait, such as a one-way send, another
//! task can find a thread-local `RefCell` borrowed. No real thread could. The threads backend makes the same run with
//! separate thread-local variables, but is too slow for every seed, so it only checks such failures.
//!
//! Any other failure stands, even if it vanishes on threads: the variable may hold the state of the scenario's checker.

use std::cell::RefCell;

use labrecord::{Cause, Seed, wrap};
use labrt::sim::{Backend, StallPoints};
use labsupervisor::worker;

use crate::explain::RERUNS;
use crate::run::{Run, RunOptions, TestCase};

const BORROWED: &str = "two tasks borrowed the same thread-local `RefCell`, so that seed's verdict comes from a slower \
    run with one OS thread per task. To avoid the second run, call `stall_only_at_switches()` on the scenario";

const SHARED: &str = "this run passes if each task has its own thread-local variables. If they hold the state of your \
    checks, the failure is real. If each thread needs its own, set LAB_BACKEND=threads, or call \
    `stall_only_at_switches()` on the scenario";

impl TestCase {
    /// Returns `run`, unless two tasks borrowed a thread-local `RefCell` in it. The seed's run on the threads backend
    /// is returned instead, whether it passes or fails.
    pub(super) fn confirm_on_threads(&self, seed: Seed, options: &RunOptions, run: Run) -> Run {
        let is_excusable = self.test.excuses_shared_borrows
            && options.may_be_strict
            && run.panic.as_ref().is_some_and(|panic| is_borrow_conflict(&panic.message));
        if !is_excusable || !may_depend_on_thread_locals(&run) {
            return run;
        }
        let quiet = RunOptions { quiet: true, ..options.clone() };
        let on_threads = self.play_with_spec(seed, &quiet.on(Backend::Threads));
        let is_inconclusive =
            matches!(on_threads.cause, Some(Cause::TooManyTasks | Cause::StuckTask));
        // A seed that also fails without stalls in such calls must not pass.
        let milder = RunOptions { stall_points: Some(StallPoints::BothSides), ..quiet };
        // A nondeterministic program also differs on threads, and its failure must still be reported.
        if is_inconclusive
            || on_threads.repeats_failure_of(&run)
            || on_threads.failure.is_none() && self.play_with_spec(seed, &milder).failure.is_some()
            || self.fails_by_chance(seed, options, &run, RERUNS)
        {
            return run;
        }
        // Print this here, since `count_failures` makes no report.
        let warning = wrap(&format!("warning: {}: {BORROWED}", self.name), 4) + "\n";
        worker::say(&warning, Some(&warning));
        on_threads
    }

    /// Returns a warning if a failed run passes on the threads backend.
    pub(crate) fn warning_of_thread_locals(
        &self,
        seed: Seed,
        options: &RunOptions,
        run: &Run,
    ) -> Option<String> {
        let on_threads = RunOptions { quiet: true, ..options.on(Backend::Threads) };
        (may_depend_on_thread_locals(run)
            && self.play_with_spec(seed, &on_threads).failure.is_none())
        .then(|| SHARED.to_owned())
    }
}

fn may_depend_on_thread_locals(run: &Run) -> bool {
    run.measures.nonblocking_stall.lock().is_some()
        && run.is_worth_analysing()
        && run.backend != Backend::Threads
}

/// Returns `true` if this is the message of a failed `RefCell` borrow. The wording comes from std, since it varies.
fn is_borrow_conflict(message: &str) -> bool {
    let cell = RefCell::new(());
    let _borrowed = cell.borrow_mut();
    cell.try_borrow().is_err_and(|error| message.contains(&error.to_string()))
        || cell.try_borrow_mut().is_err_and(|error| message.contains(&error.to_string()))
}
