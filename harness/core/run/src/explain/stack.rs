//! Captures the call stack of a panic. A failure does not record its call stack, so this module reruns the seed.

use std::backtrace::Backtrace;
use std::sync::Arc;

use labrecord::{Seed, Verdict};
use labrt::blame;
use labrt::debugger::Observer;
use labrt::sim::Engine;
use parking_lot::Mutex;

use crate::run::{Run, RunOptions, TestCase};

/// An observer that captures the call stack of a run's fatal panic. The observer recognizes that panic by its source
/// location. Any other panic is ignored, because it was either caught or raised during unwinding.
struct FatalPanic {
    /// The location of the panic to capture, as `file:line`.
    place: String,
    stack: Mutex<Option<Backtrace>>,
}

impl Observer for FatalPanic {
    fn panicked(&self, message: &str) {
        if message.ends_with(&self.place) {
            *self.stack.lock() = Some(Backtrace::force_capture());
        }
    }
}

impl TestCase {
    /// Reruns a run that panicked, and returns the call stack to append to the failure's hint. Each line of the result
    /// is preceded by a newline.
    ///
    /// Returns `None` when the test runs under the `grade` command. `grade sweep` finds too many failures to rerun each
    /// one. During grading, a test binary cannot read its own debug symbols.
    pub(super) fn call_stack(&self, seed: Seed, options: &RunOptions, run: &Run) -> Option<String> {
        let settings = &options.settings;
        let failure = run.failure.as_ref().filter(|failure| failure.verdict == Verdict::Panic)?;
        if !run.is_worth_analysing() || settings.engine != Engine::Simulated || settings.supervised
        {
            return None;
        }
        let (_title, place) = run.signature.as_ref()?.split_once(" at ")?;
        let panic = Arc::new(FatalPanic { place: place.to_owned(), stack: Mutex::default() });
        let again = self.observed_by(panic.clone()).play(seed, &options.repeating(run));
        let backtrace = panic.stack.lock().take().filter(|_| again.signature == run.signature)?;

        let hint = failure.report(String::new()).hint;
        let place = hint.lines().next().unwrap_or_default();
        let lines = blame::call_stack(&backtrace, place, self.test.solution);
        Some(lines.iter().flat_map(|line| ["\n", line]).collect())
    }
}
