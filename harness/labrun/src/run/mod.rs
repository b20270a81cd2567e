//! Executes a single run of a test on one seed, and determines its outcome.

mod batch;
pub(crate) mod budget;
mod debug;
pub(crate) mod habits;
pub(crate) mod leaks;
mod logged;
mod lookahead;
pub(crate) mod name;
pub(crate) mod repeat;
pub(crate) mod rerun;
pub(crate) mod seeds;
mod spec;
pub(crate) mod tally;
mod thread_locals;

use std::any::Any;
use std::collections::BTreeMap;
use std::mem;
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::Instant;

use labrecord::{Cause, Seed, Stall};
use labrt::blame::{self, Panic};
use labrt::debugger::{self, Observer};
use labrt::guard::{self, Reserved};
use labrt::sim::{self, Backend, Config, FailureKind, Fork, Outcome, StallPoints};
use labrt::time::Duration;
use labsupervisor::{variables, worker};
use labworld::choices::{Choices, Happened, Step, Subset};
use labworld::forced::Forced;
use labworld::recording::Recording;
use labworld::report::{Failure, Verdict};
use labworld::{Measures, World};
use parking_lot::Mutex;

use self::budget::{Budget, Exceeded};
use self::habits::Habits;
use self::repeat::{GRACE, GRACE_STEPS};
use crate::explain::{failures, unwritten};
use crate::method::Method;
use crate::output::log;
use crate::settings::Settings;
use crate::test::Test;

type Scenario = Arc<dyn Fn(&World, Seed) + Send + Sync>;

/// A test together with its name and scenario.
#[derive(Clone)]
pub(crate) struct TestCase {
    /// The test's path, such as `raft_3A::re_election`.
    pub(crate) name: String,
    /// The path of the function that defines the scenario, if known. Replay files from earlier releases use it as the
    /// test's name.
    pub(crate) function: Option<&'static str>,
    pub(crate) test: Test,
    pub(crate) scenario: Scenario,
}

/// The options for one run. The test, the seed and these options together determine the run. The options also select
/// what is recorded.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "independent options")]
pub(crate) struct RunOptions {
    pub(crate) settings: Settings,
    /// The faults, commands and messages to keep, and the choices to force.
    pub(crate) kept: Subset,
    /// `false` to run without stalls, even if the test has them.
    pub(crate) may_stall: bool,
    /// The stall points of a replay file, which override the test's.
    pub(crate) stall_points: Option<StallPoints>,
    /// `false` for a replay file that predates the library's [stricter defaults](Test::strict).
    pub(crate) may_be_strict: bool,
    /// `false` for a replay file in whose run a restart resets the server's clock.
    pub(crate) may_keep_clocks: bool,
    /// `true` if faults, commands and messages are recorded.
    pub(crate) record: bool,
    /// `true` to suppress panic messages.
    pub(crate) quiet: bool,
    /// A tighter limit on virtual time. If `None`, only the test's own limit applies.
    pub(crate) time_limit: Option<Duration>,
    /// A tighter limit on the number of steps. If `None`, only the standard budget applies.
    pub(crate) step_limit: Option<u64>,
    /// The step at which full recording begins. Before this step, only faults are recorded. With 0, the whole run is
    /// recorded in full.
    pub(crate) unrecorded_steps: u64,
    /// The solution's crates, if a recording must not even evaluate their log lines.
    pub(crate) muted: Option<&'static [&'static str]>,
    pub(crate) fork: Option<Fork>,
    /// `true` if a debugger may pause the run.
    pub(crate) is_stopped: bool,
}

impl RunOptions {
    /// Returns `true` for a run that shrinking has produced, and for the replay of one.
    pub(crate) fn is_shrunk(&self) -> bool {
        let Subset { faults, commands, messages, .. } = &self.kept;
        faults.is_some() || commands.is_some() || messages.is_some()
    }

    /// Returns the options for an ordinary run with these settings.
    pub(crate) fn usual(settings: &Settings) -> RunOptions {
        RunOptions {
            settings: settings.clone(),
            kept: Subset::EVERYTHING,
            may_stall: true,
            stall_points: None,
            may_be_strict: true,
            may_keep_clocks: true,
            record: false,
            quiet: false,
            time_limit: None,
            step_limit: None,
            unrecorded_steps: 0,
            muted: None,
            fork: None,
            is_stopped: false,
        }
    }

    /// Returns the options for an otherwise ordinary run that forces the given choices.
    pub(crate) fn forcing(forced: Forced, settings: &Settings) -> RunOptions {
        RunOptions { kept: Subset { forced, ..Subset::EVERYTHING }, ..RunOptions::usual(settings) }
    }

    pub(crate) fn on(&self, backend: Backend) -> RunOptions {
        RunOptions { settings: Settings { backend, ..self.settings.clone() }, ..self.clone() }
    }

    /// Returns the options for running a variation of a failed run. The variation is quiet, and may run only a little
    /// longer than the failed run did.
    pub(crate) fn repeating(&self, run: &Run) -> RunOptions {
        let settings = Settings { check_determinism: false, ..self.settings.clone() };
        RunOptions {
            settings,
            quiet: true,
            time_limit: Some(run.report.virtual_time + GRACE),
            step_limit: Some(run.report.switches * 3 / 2 + GRACE_STEPS),
            ..self.clone()
        }
    }
}

pub(crate) struct Run {
    pub(crate) failure: Option<Failure>,
    /// The failure's signature, used to group similar failures.
    pub(crate) signature: Option<String>,
    pub(crate) cause: Option<Cause>,
    pub(crate) stall: Option<Stall>,
    /// The panic that ended the run, if any.
    pub(crate) panic: Option<Panic>,
    /// The virtual time of the failure, or `None` if the run passed or the failure was detected only after it ended.
    pub(crate) ended: Option<Duration>,
    pub(crate) report: sim::Summary,
    /// The backend that made the run. Reruns need the same one if the code uses thread-local variables.
    pub(crate) backend: Backend,
    pub(crate) measures: Arc<Measures>,
    /// The coverage counters: how often each tracked situation occurred, keyed by its name.
    pub(crate) situations: BTreeMap<String, u64>,
    pub(crate) happened: Happened,
    /// The scenario's long waits that this run did not shorten. Each wait is represented by a `short-wait` fault, which
    /// shortens the wait if it is added to a rerun.
    pub(crate) full_waits: Vec<Step>,
    /// The number of commands that shrinking cannot omit, if the run was recorded.
    pub(crate) fixed_commands: usize,
    pub(crate) habits: Habits,
    pub(crate) wall: std::time::Duration,
    pub(crate) cpu: Option<Duration>,
    /// The rounded mean of the cluster sizes, if this run stands for a batch that passed.
    pub(crate) mean_servers: Option<usize>,
    /// `true` if the run failed only because a coverage condition was not met, so no particular step is to blame.
    pub(crate) is_vacuous: bool,
    /// `true` if the run failed and its seed is already known to be nondeterministic.
    pub(crate) does_not_repeat: bool,
}

impl Run {
    /// Turns a passing run into a failure because a coverage condition was not met.
    pub(crate) fn into_vacuous(self, failure: Failure) -> Run {
        let signature = Some(failure.title.clone());
        let cause = Some(Cause::UnmetPremise);
        Run { failure: Some(failure), signature, cause, is_vacuous: true, ..self }
    }

    /// Returns `true` if a rerun would end at the same step. A rerun may hit the memory limit at a different step,
    /// because its recording uses additional memory.
    pub(crate) fn repeats(&self) -> bool {
        self.failure.as_ref().is_none_or(Failure::repeats) && self.stall.is_none()
    }

    /// Returns `true` if a recording would end like this run. Besides a run that [repeats](Self::repeats), that holds
    /// for one that labrt ended after a count of calls, and not after some real time.
    pub(crate) fn can_be_recorded(&self) -> bool {
        let is_stuck =
            self.failure.as_ref().is_some_and(|failure| failure.verdict == Verdict::Stuck);
        self.repeats() || is_stuck && self.cause.is_none() && self.stall.is_none()
    }

    /// Returns `true` if this run failed after exactly the same steps as `other`.
    pub(crate) fn repeats_failure_of(&self, other: &Run) -> bool {
        self.failure.is_some() && self.report.trace_hash == other.report.trace_hash
    }

    /// Returns `true` if the run failed and it is worth running variations to explain the failure.
    ///
    /// Variations do not help if the failure is independent of the run's events, as a `todo!` is. They are also ruled
    /// out if a task got stuck, because every rerun would leak a thread.
    pub(crate) fn is_worth_analysing(&self) -> bool {
        self.failure.as_ref().filter(|_| !self.is_vacuous).is_some_and(|failure| {
            self.repeats()
                && failure.verdict != Verdict::Tester
                && !matches!(self.cause, Some(Cause::Unwritten { .. }))
        })
    }
}

impl TestCase {
    /// Runs the scenario to completion on a separate thread.
    pub(crate) fn play(&self, seed: Seed, options: &RunOptions) -> Run {
        let measures = Arc::new(Measures::default());
        let choices = Arc::new(Choices::new(options.kept.clone(), options.record));
        let config = self.config(seed, options);
        let habits = Arc::default();
        let body = self.body(seed, options, &measures, &choices, &habits);
        let panic = Arc::new(OnceLock::new());
        let slot = Arc::clone(&panic);
        let body = move || {
            blame::keep_fatal_panic(Arc::clone(&slot));
            body(None);
        };
        #[expect(clippy::disallowed_methods, reason = "wall time, outside the run")]
        let began = Instant::now();
        let outcome = if options.settings.check_determinism {
            sim::check_determinism(&config, body)
        } else {
            Ok(sim::run(config, body))
        };
        let wall = began.elapsed();

        let cpu = outcome.as_ref().ok().and_then(|outcome| outcome.cpu);
        let end = outcome.as_ref().ok().and_then(|outcome| outcome.result.as_ref().err());
        let (ended, cause) = (end.map(|end| end.at), end.and_then(|end| self.cause_of(end)));
        let stall = end.and_then(|end| stall_of(end.payload.as_deref()?));
        let (failure, signature, report) = match outcome {
            Ok(Outcome { result: Ok(()), report, .. }) => {
                let failure = self.in_retrospect(&report, &measures);
                let signature = failure.as_ref().map(|failure| failure.title.clone());
                (failure, signature, report)
            }
            Ok(Outcome { result: Err(end), report, .. }) => {
                let (failure, signature) = self.failure_of(end, panic.get(), &report);
                (Some(failure), Some(signature), report)
            }
            Err(difference) => {
                let failure = failures::nondeterministic(&difference.to_string());
                let signature = failure.title.clone();
                (Some(failure), Some(signature), sim::Summary::default())
            }
        };
        if failure.is_some() {
            leaks::note_failed_run();
        }
        let happened = choices.happened();
        let situations = measures.situations();
        habits.lock().add_burst(measures.longest_burst());
        Run {
            failure,
            signature,
            cause,
            stall,
            panic: panic.get().cloned(),
            ended,
            report,
            backend: options.settings.backend,
            measures,
            situations,
            happened,
            full_waits: choices.full_waits(),
            fixed_commands: choices.fixed_commands(),
            habits: mem::take(&mut habits.lock()),
            wall,
            cpu,
            mean_servers: None,
            is_vacuous: false,
            does_not_repeat: false,
        }
    }

    /// Returns this test with an observer attached to its runs.
    pub(crate) fn observed_by(&self, observer: Arc<dyn Observer>) -> TestCase {
        let scenario = Arc::clone(&self.scenario);
        let scenario = Arc::new(move |world: &_, seed| {
            debugger::attach(Arc::clone(&observer));
            scenario(world, seed);
        });
        TestCase { scenario, ..self.clone() }
    }

    pub(crate) fn config(&self, seed: Seed, options: &RunOptions) -> Config {
        // Under `cargo debug`, stack frames are larger, so tasks need larger stacks.
        static IS_DEBUGGED: LazyLock<bool> = LazyLock::new(|| variables::is_set("LAB_STOP"));
        let own_limit = self.test.time_limit;
        let time_limit = options.time_limit.map_or(own_limit, |limit| limit.min(own_limit));
        let usual = Config::with_seed(seed.0);
        let patience = self.may_be_cut_short(&options.settings).then(worker::patience).flatten();
        let patience = patience.or(options.is_stopped.then_some(Duration::from_hours(24)));
        Config {
            stack_size: usual.stack_size * if *IS_DEBUGGED { 8 } else { 1 },
            name: self.name.clone(),
            time_limit: Some(time_limit),
            engine: options.settings.engine,
            backend: options.settings.backend,
            schedule: options.settings.schedule,
            quiet: options.quiet,
            fork: options.fork,
            // A task that may make more calls also needs more time for them.
            patience: patience.unwrap_or(usual.patience)
                * self.test.max_calls.map_or(1, |calls| calls.div_ceil(1_000_000).max(1)),
            ..usual
        }
    }

    /// Returns `true` if the run may detect a stuck task early, using a shorter timeout that the supervisor sets.
    ///
    /// Two conditions must hold: the supervisor retries runs that time out, and the user does not see the run's output.
    fn may_be_cut_short(&self, settings: &Settings) -> bool {
        let is_unwatched = settings.log.is_none()
            && worker::session().is_some_and(|(_, session)| session.is_captured);
        settings.supervised || is_unwatched && self.gives_only_verdicts(settings)
    }

    /// Returns the function that the main task runs.
    pub(crate) fn body(
        &self,
        seed: Seed,
        options: &RunOptions,
        measures: &Arc<Measures>,
        choices: &Arc<Choices>,
        habits: &Arc<Mutex<Habits>>,
    ) -> impl Fn(Option<Arc<Recording>>) + Clone + Send + Sync + use<> {
        let measures = Arc::clone(measures);
        let choices = Arc::clone(choices);
        let habits = Arc::clone(habits);
        let scenario = Arc::clone(&self.scenario);
        let Test { kit, max_calls, .. } = self.test;
        let (steps, is_traced) = (options.step_limit, options.settings.check_determinism);
        // The determinism check also compares message contents, except during grading. If a solution takes IDs from a
        // static counter, its messages differ between runs, and that must not cost points.
        let compares_contents = is_traced && !options.settings.supervised;
        let guarded = if self.test.is_guarded { self.test.solution } else { &[] };
        let (advance, is_lab) = (budget::steps_in_advance(&self.test), self.test.is_lab());
        let seeds_std_hashers = self.test.seeds_std_hashers();
        let (has_stalls, stall_points) = (self.has_stalls(options), self.stall_points(options));
        let make_strict = self.test.make_strict.filter(|_| options.may_be_strict);
        let keeps_clocks = make_strict.is_some() && options.may_keep_clocks;
        move |recording| {
            if seeds_std_hashers {
                sim::seed_std_hashers();
            }
            guard::against(guarded);
            if let Some(calls) = max_calls {
                sim::set_max_calls_without_wait(calls);
            }
            Budget { steps, is_observed: is_traced || recording.is_some(), advance, is_lab }
                .enforce(Arc::clone(&measures), Arc::clone(&habits));
            measures.reset();
            choices.reset();
            let world = World::new(Arc::clone(&measures), Arc::clone(&choices), recording);
            if compares_contents {
                labrpc::harness::compare_contents(world.network());
            }
            if let Some(make_strict) = make_strict {
                make_strict(&world);
            }
            if keeps_clocks {
                world.keep_clocks();
            }
            if has_stalls {
                world.stall_tasks();
                sim::stall_at(stall_points);
            }
            if !world.is_recorded() {
                log::watch(&world, kit);
            }
            world.play(|world| scenario(world, seed));
            if make_strict.is_some() {
                labrt::foreign_locks::release_at_end();
            }
        }
    }

    /// Returns `true` if tasks may stall. Hunts and explorations force their own faults, and their files do not list stalls.
    pub(crate) fn has_stalls(&self, options: &RunOptions) -> bool {
        self.test.has_stalls && options.may_stall && self.test.method == Method::Seeds
    }

    pub(crate) fn stall_points(&self, options: &RunOptions) -> StallPoints {
        options.stall_points.unwrap_or(self.test.stall_points)
    }

    /// Performs the checks that apply after a run completes, and returns the first failure.
    fn in_retrospect(&self, report: &sim::Summary, measures: &Measures) -> Option<Failure> {
        // Only a lab judges a design. Elsewhere, a busy run may be exactly what the test is about.
        budget::too_busy(report, measures)
            .filter(|_| self.test.is_lab())
            .or_else(|| self.test.no_locked_calls.then(|| failures::locked_call(report)).flatten())
    }

    fn cause_of(&self, end: &sim::Failure) -> Option<Cause> {
        match end.kind {
            FailureKind::Panic if self.test.is_lab() => unwritten::cause(&end.message),
            FailureKind::TooManyTasks => Some(Cause::TooManyTasks),
            FailureKind::Stuck => Some(Cause::StuckTask),
            _ => None,
        }
    }

    /// Returns the failure that ended the run early, and its signature.
    fn failure_of(
        &self,
        mut end: sim::Failure,
        panic: Option<&Panic>,
        report: &sim::Summary,
    ) -> (Failure, String) {
        let failure = match end.payload.take().map(<Box<dyn Any + Send>>::downcast::<Failure>) {
            Some(Ok(failure)) => *failure,
            Some(Err(ref other)) if other.is::<Reserved>() => failures::reserved_call(&end),
            Some(Err(ref other)) if let Some(Exceeded { failure, .. }) = other.downcast_ref() => {
                failures::at_limit(failure.clone(), &end, report)
            }
            Some(Err(ref other)) if other.is::<blame::Stall>() => {
                failures::stuck(&end, other.downcast_ref().copied())
            }
            _ => failures::unforeseen(&end, panic, report, &self.test),
        };
        let is_local = matches!(failure.verdict, Verdict::Panic | Verdict::Tester | Verdict::Stuck);
        let signature = match end.place.filter(|_| is_local) {
            Some(place) => format!("{} at {place}", failure.title),
            None => failure.title.clone(),
        };
        (failure, signature)
    }
}

fn stall_of(payload: &(dyn Any + Send)) -> Option<Stall> {
    match payload.downcast_ref() {
        Some(blame::Stall::Blocked) => Some(Stall::Blocked),
        Some(blame::Stall::OutOfMemory) => Some(Stall::OutOfMemory),
        None => payload.downcast_ref::<Exceeded>()?.is_memory.then_some(Stall::OutOfMemory),
    }
}
