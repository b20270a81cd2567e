//! Runs a scenario that is expected to fail, and counts its failures instead of explaining them.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use labrecord::{Cause, Seed, Verdict};
use labrt::sim::Engine;
use labsupervisor::variables::{self, Property, Values};
use labworld::{Failure, World};

use crate::method::Method;
use crate::run::name::name_of_test;
use crate::run::{RunOptions, TestCase};
use crate::test::Test;

/// The default number of seeds when a failure is expected. It is higher than the ten that `Test::run` uses, because
/// many bugs appear on just a few seeds in a hundred.
const RUNS: u64 = 100;

/// The results of running a scenario on many seeds, returned by [`Test::count_failures`].
///
/// The `Display` output is a total, followed by one line per failure title.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
#[must_use = "counting failures does not fail the test"]
pub struct Tally {
    /// The number of seeds that were run.
    pub seeds: usize,
    /// The seeds that failed, in the order they ran.
    pub failed: Vec<FailedSeed>,
}

/// A seed on which a scenario failed, and the failure.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct FailedSeed {
    /// The seed. For a full report, set `LAB_SEED` to this value and use [`Test::run`].
    pub seed: Seed,
    /// What went wrong.
    pub failure: Failure,
}

/// # Scenarios that are expected to fail
///
/// These methods run 100 seeds, unless [`default_runs`](Self::default_runs), `LAB_RUNS` or `LAB_SEED` says otherwise.
/// They do not shrink failures, and they write no timelines or records. They stop early if a task gets stuck, because
/// that task continues to occupy a core.
impl Test {
    /// Runs the scenario until a seed fails with the given title, and returns that seed. Use this to verify that a
    /// scenario detects a known bug.
    ///
    /// Panics have generic titles, such as `a server panicked`, so `title` may also be a substring of the panic
    /// message.
    ///
    /// # Panics
    ///
    /// Panics if no seed produces the expected failure, listing the failures that did occur. Also panics if `title` is
    /// empty, and in the same cases as [`count_failures`](Self::count_failures).
    #[track_caller]
    pub fn expect_failure(
        self,
        title: &str,
        scenario: impl Fn(&World) + Send + Sync + 'static,
    ) -> FailedSeed {
        assert!(!title.trim().is_empty(), "state the title of the failure that you expect");
        let is_expected = |failure: &Failure| {
            failure.title == title
                || failure.verdict == Verdict::Panic && failure.observed.contains(title)
        };
        let mut tally = self.tally_until(is_expected, scenario);
        let Some(found) = tally.failed.pop_if(|last| is_expected(&last.failure)) else {
            panic!("no seed fails with `{title}`: {tally}");
        };
        found
    }

    /// Runs the scenario on every seed and collects the failures.
    ///
    /// # Panics
    ///
    /// Panics if a `LAB_` variable is invalid, or if the test is worth points. Also panics if a variable that requires
    /// [`run`](Self::run) is set, such as `LAB_REPLAY`.
    #[track_caller]
    pub fn count_failures(self, scenario: impl Fn(&World) + Send + Sync + 'static) -> Tally {
        self.tally_until(|_| false, scenario)
    }

    #[track_caller]
    fn tally_until<F: Fn(&World) + Send + Sync + 'static>(
        self,
        is_last: impl Fn(&Failure) -> bool,
        scenario: F,
    ) -> Tally {
        assert!(
            self.method == Method::Seeds && self.points == 0,
            "a graded test, an exploration or a hunt needs `run`"
        );
        let values = Values::from_env();
        for name in variables::names(Property::NeedsRun) {
            assert!(values.get(name).is_none(), "{name} needs a test that calls `run`");
        }
        let case = TestCase {
            name: name_of_test::<F>(),
            function: None,
            test: self.default_runs(self.default_runs.unwrap_or(RUNS)),
            scenario: Arc::new(move |world: &World, _| scenario(world)),
        };
        let mut settings = case.settings(&values).unwrap_or_else(|error| panic!("{error}"));
        // Under `LAB_CLOCK=real`, `Test::run` skips a test that needs virtual time. Here the caller needs a result, so
        // run the test in the simulator instead.
        if self.virtual_time_only {
            settings.engine = Engine::Simulated;
        }
        let options = RunOptions { quiet: true, ..RunOptions::usual(&settings) };

        let mut tally = Tally::default();
        for seed in settings.seeds_of(&case.name) {
            let (seed, run) = case.play_batch(seed, &options);
            tally.seeds += 1;
            let Some(failure) = run.failure else { continue };
            let ends_it = is_last(&failure) || run.cause == Some(Cause::StuckTask);
            tally.failed.push(FailedSeed { seed, failure });
            if ends_it {
                break;
            }
        }
        tally
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} seeds fail", self.failed.len(), self.seeds)?;
        let mut by_title = BTreeMap::<&str, Vec<&FailedSeed>>::new();
        for failed in &self.failed {
            by_title.entry(&failed.failure.title).or_default().push(failed);
        }
        for (title, alike) in by_title {
            let FailedSeed { seed, failure } = alike[0];
            let observed = failure.observed.lines().next().unwrap_or_default();
            write!(f, "\n  {} with `{title}`, such as LAB_SEED={seed}: {observed}", alike.len())?;
        }
        Ok(())
    }
}
