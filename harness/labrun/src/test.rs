//! The test builder, which sets a test's title, points and limits, and how its runs are chosen.

use std::panic::Location;
use std::sync::Arc;

use labrt::sim::StallPoints;
use labrt::time::Duration;
use labworld::{Measures, Premise, World};

use crate::kit::Kit;
use crate::method::{HuntTarget, Limits, Method};

/// A function that estimates how much CPU time a good solution would need for a run on this machine. Its arguments are
/// the run's length in virtual time and the run's measurements.
pub type Estimate = fn(Duration, &Arc<Measures>) -> Option<Duration>;

/// A builder that configures and runs a simulated test.
///
/// Create a test with [`new`](Self::new), chain any options, and pass a *scenario* to [`run`](Self::run). The scenario
/// is a closure that starts servers, injects faults and checks the results. It is called for each seed with a fresh
/// [`World`]. To check that a scenario catches a known bug, use
/// [`expect_failure`](Self::expect_failure) instead of `run`.
///
/// A failure can only be reproduced and shrunk if the seed determines the whole run. The scenario and the code under
/// test must therefore:
///
/// 1. use `labrt` for all time, randomness and concurrency, and
/// 2. keep no state between runs, for example in a `static`.
///
/// # Examples
///
/// ```ignore
/// Test::new("", "a write survives a crash")
///     .time_limit(Duration::from_secs(30))
///     .default_runs(100)
///     .run(|world| { /* start servers, inject faults, check the results */ });
/// ```
#[derive(Debug, Clone, Copy)]
#[must_use = "a test does nothing until you call `run`"]
#[expect(clippy::struct_excessive_bools, reason = "independent options")]
pub struct Test {
    pub(crate) part: &'static str,
    pub(crate) title: &'static str,
    pub(crate) points: u32,
    pub(crate) premises: &'static [Premise],
    pub(crate) solution: &'static [&'static str],
    pub(crate) is_guarded: bool,
    pub(crate) kit: &'static dyn Kit,
    pub(crate) estimate: Option<Estimate>,
    pub(crate) time_limit: Duration,
    pub(crate) default_runs: Option<u64>,
    pub(crate) runs_per_seed: u64,
    pub(crate) cases: u64,
    pub(crate) ignored: bool,
    pub(crate) is_optional: bool,
    pub(crate) no_locked_calls: bool,
    pub(crate) virtual_time_only: bool,
    pub(crate) seeds_std_hashers: bool,
    pub(crate) has_stalls: bool,
    pub(crate) stall_points: StallPoints,
    /// `true` if a run in which two tasks borrow a thread-local `RefCell` is repeated with one OS thread per task.
    pub(crate) excuses_shared_borrows: bool,
    /// Switches a new world to the library's stricter defaults. `None` in other tests.
    pub(crate) make_strict: Option<fn(&World)>,
    pub(crate) max_calls: Option<u32>,
    pub(crate) max_steps: Option<u64>,
    pub(crate) method: Method,
    pub(crate) place: &'static Location<'static>,
}

/// # Options
impl Test {
    /// The default limit on a run's virtual time. MIT's Go tests have the same limit.
    pub const TIME_LIMIT: Duration = Duration::from_mins(2);

    /// Creates a test that is worth no points. `part` is the lab part, such as `3A`, or empty outside a lab.
    #[track_caller]
    pub const fn new(part: &'static str, title: &'static str) -> Test {
        Test {
            part,
            title,
            points: 0,
            premises: &[],
            solution: &[],
            is_guarded: false,
            kit: &(),
            estimate: None,
            time_limit: Test::TIME_LIMIT,
            default_runs: None,
            runs_per_seed: 1,
            cases: 0,
            ignored: false,
            is_optional: false,
            no_locked_calls: false,
            virtual_time_only: false,
            seeds_std_hashers: false,
            has_stalls: false,
            stall_points: StallPoints::BothSides,
            excuses_shared_borrows: false,
            make_strict: None,
            max_calls: None,
            max_steps: None,
            method: Method::Seeds,
            place: Location::caller(),
        }
    }

    /// Sets the limit on each run's virtual time. The default is [`TIME_LIMIT`](Self::TIME_LIMIT).
    pub const fn time_limit(self, time_limit: Duration) -> Test {
        Test { time_limit, ..self }
    }

    /// Sets how many calls to locks, channels and the clock a task may make without waiting. A task that makes more is
    /// reported as a polling loop. `raftlab::test::scenario` allows a million, and [`new`](Self::new) 200,000.
    pub const fn max_calls_without_wait(self, calls: u32) -> Test {
        Test { max_calls: Some(calls), ..self }
    }

    /// Sets how many task switches a run may make, besides 100,000 per second of virtual time and 500 per operation in a
    /// history. The default is two million, or one million in a lab.
    pub const fn max_steps(self, steps: u64) -> Test {
        Test { max_steps: Some(steps), ..self }
    }

    /// Sets the number of seeds to run. `LAB_RUNS` and `LAB_SEED` override it. The default is ten, but
    /// `raftlab::test::scenario` goes on to as many as 100 while they are cheap.
    pub const fn default_runs(self, runs: u64) -> Test {
        Test { default_runs: Some(runs), ..self }
    }

    /// Expands each seed into a batch of `runs` runs with derived seeds. The seed passes only if the whole batch
    /// passes.
    pub const fn runs_per_seed(self, runs: u64) -> Test {
        Test { runs_per_seed: runs, ..self }
    }

    /// Adds `cases` runs to [each seed's batch](Self::runs_per_seed): one for each numbered case of the scenario.
    ///
    /// Every run in a batch has its own derived seed. That seed encodes the case number, so the seed alone determines
    /// the run. The scenario reads the number with [`Seed::case`](labrecord::Seed::case).
    #[doc(hidden)]
    pub const fn enumerated_cases(self, cases: u64) -> Test {
        Test { cases, ..self }
    }

    /// Fails the test if a lock is held across an RPC, even if nothing else goes wrong. By default, such a lock is only
    /// mentioned in the report of a test that has already failed.
    pub const fn no_locked_calls(self) -> Test {
        Test { no_locked_calls: true, ..self }
    }

    /// Skips the test under `LAB_CLOCK=real`. Use this for tests that need exact timing or would take minutes in real
    /// time.
    pub const fn virtual_time_only(self) -> Test {
        Test { virtual_time_only: true, ..self }
    }

    /// Lets the seed decide the iteration order of std's `HashMap` and `HashSet` during each run, including in your
    /// dependencies. This does not work on every system: see [`seed_std_hashers`](labrt::sim::seed_std_hashers). The
    /// labs' tests and `raftlab::test::scenario` do this by default.
    pub const fn seed_std_hashers(self) -> Test {
        Test { seeds_std_hashers: true, ..self }
    }

    /// Leaves the iteration order of std's hash tables random, so a seed may no longer reproduce its run. Has no effect
    /// in a lab.
    pub const fn without_seeded_hashers(self) -> Test {
        Test { seeds_std_hashers: false, ..self }
    }

    /// Lets the seed *stall* any task but the scenario's own: take it off its core for up to a millisecond, before or after
    /// any call that can switch tasks. Messages and timers can then get between two of the task's steps.
    ///
    /// In any period, the stalls that begin on one node add up to at most a millisecond plus a tenth of that period.
    /// A quarter of the seeds have none. Stalls are off in a test made with [`new`](Self::new).
    pub const fn with_stalls(self) -> Test {
        Test { has_stalls: true, ..self }
    }

    /// Like [`with_stalls`](Self::with_stalls), but a task can also stall in calls that never switch tasks otherwise: a
    /// one-way send, closing a channel, using a `Persister`, `len`, `is_locked` and `is_finished`. This is the default in
    /// `raftlab::test::scenario` on Linux, except that there, a thread-local `RefCell` may stay borrowed during such a call.
    pub const fn with_stalls_everywhere(self) -> Test {
        let stall_points = StallPoints::Everywhere;
        Test { stall_points, excuses_shared_borrows: false, ..self.with_stalls() }
    }

    /// Limits [stalls](Self::with_stalls_everywhere) to the calls that can switch tasks anyway. Use this if a crash
    /// during one of the others, such as a one-way send, would poison a `std` lock that outlives the server.
    pub const fn stall_only_at_switches(self) -> Test {
        Test { stall_points: StallPoints::BothSides, ..self }
    }

    /// Turns on every check, as `raftlab::test::scenario` does. `make_strict` turns on those that belong to a run's
    /// world, such as its file system's rules. It is skipped for replay files that predate them.
    #[doc(hidden)]
    pub const fn strict(self, make_strict: fn(&World)) -> Test {
        let test = self.with_stalls_everywhere().seed_std_hashers();
        Test { make_strict: Some(make_strict), excuses_shared_borrows: true, ..test }
    }

    /// Turns [stalls](Self::with_stalls) off. Use this for a scenario that depends on sub-millisecond timing.
    pub const fn without_stalls(self) -> Test {
        Test { has_stalls: false, ..self }
    }

    /// Makes failure reports add `--ignored` to their `rerun` command.
    ///
    /// Calling this is optional, even for a test marked `#[ignore]`. By default, the `rerun` command for such a test
    /// has `--include-ignored`.
    pub const fn ignored(self) -> Test {
        Test { ignored: true, ..self }
    }
}

/// # Options for graded tests
///
/// These are for course authors. You do not need them to test your own code.
impl Test {
    /// Sets the points for passing and the test's coverage conditions: the situations that must occur for a pass to
    /// count.
    ///
    /// # Panics
    ///
    /// Panics if `premises` is empty.
    pub const fn worth(self, points: u32, premises: &'static [Premise]) -> Test {
        assert!(!premises.is_empty(), "a graded test needs a premise (a coverage condition)");
        Test { points, premises, ..self }
    }

    /// Sets the directories of the crates under test, with the lab's own crate last. Panics in these crates are
    /// attributed to the student, and reports list their remaining `todo!`s.
    pub const fn solution(self, solution: &'static [&'static str]) -> Test {
        Test { solution, ..self }
    }

    /// Fails a simulated run if the [`solution`](Self::solution) calls a function reserved for the harness, such as
    /// `Node::new` or `Disk::on_save`.
    ///
    /// Solution code is recognized by its source paths, so each solution crate must be a workspace member in a separate
    /// directory. The check does not cover the workspace's root package, or dependencies outside the workspace.
    pub const fn guarded(self) -> Test {
        Test { is_guarded: true, ..self }
    }

    /// Skips the test unless a test filter selects it. Use this for a test that a correct solution need not pass.
    #[doc(hidden)]
    pub const fn only_when_named(self) -> Test {
        Test { is_optional: true, ..self }
    }

    /// Returns `true` for a lab test, and `false` for a test of the user's own code, whose reports do not mention labs.
    pub(crate) fn is_lab(&self) -> bool {
        self.points > 0 || !self.solution.is_empty()
    }

    pub(crate) fn seeds_std_hashers(&self) -> bool {
        self.seeds_std_hashers || self.is_lab()
    }

    /// Sets the kit that adds protocol-specific analysis to failure reports.
    pub const fn kit(self, kit: &'static dyn Kit) -> Test {
        Test { kit, ..self }
    }

    /// Enables a warning for runs that take much more CPU time than this estimate.
    #[doc(hidden)]
    pub const fn estimate(self, estimate: Estimate) -> Test {
        Test { estimate: Some(estimate), ..self }
    }

    /// Makes the test a systematic exploration, which tries combinations of forced faults (*choices*) on the first
    /// seed. `limits` bounds the search, unless the environment overrides it. The scenario must declare where choices
    /// can be forced: see [`Choices::met`](labworld::choices::Choices::met).
    #[doc(hidden)]
    pub const fn searched(self, limits: Limits) -> Test {
        Test { method: Method::Search(limits), ..self }
    }

    /// Makes the test a [hunt](crate::hunt), in which a fuzzer picks the seeds and the faults to force.
    #[doc(hidden)]
    pub const fn hunted(self, target: HuntTarget) -> Test {
        Test { method: Method::Hunt(target), ..self.virtual_time_only() }
    }
}
