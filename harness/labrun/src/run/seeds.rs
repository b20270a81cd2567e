//! Runs a graded test on the seeds that the environment requests, and reports and records the results.

use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use std::{mem, panic};

use labrecord::{About, Answer, Passes, Record, RunRecord, Seed, Stop, labelled_line, wrap};
use labrt::budget::heap;
use labrt::sim::Engine;
use labsupervisor::event::{Event, Running};
use labsupervisor::variables::{Property, Values};
use labsupervisor::{clock, handover, worker};
use labworld::report::Verdict;
use labworld::{World, view};
use parking_lot::Mutex;

use crate::explain::failures;
use crate::explore::hunt;
use crate::explore::search::{self, Found};
use crate::method::Method;
use crate::output::reporter::Reporter;
use crate::output::{artefacts, log};
use crate::replay::{Replay, Review};
use crate::run::lookahead::Lookahead;
use crate::run::name::{function_of, name_of_test};
use crate::run::repeat::Allowance;
use crate::run::rerun::replay_variable;
use crate::run::{Run, RunOptions, TestCase, leaks};
use crate::settings::{Seeds, Settings, check_runs};
use crate::test::Test;

/// The most seeds that a strict test runs by default.
const CHEAP_RUNS: u64 = 100;

/// After the usual ten seeds, a strict test stops once all its seeds have taken about this long, counted in steps.
const CHEAP: Duration = Duration::from_secs(1);

/// # Running a scenario
impl Test {
    /// Runs the scenario on each seed, in a fresh [`World`] each time. Stops at the first failure, or prints one line if
    /// all seeds pass.
    ///
    /// Seeds are derived from the name of the calling test, so they are the same on every invocation. Set `LAB_RUNS`
    /// to change their number, or `LAB_SEED` to run a specific seed.
    ///
    /// # Panics
    ///
    /// Panics after printing the report if a run fails. Also panics if a `LAB_` variable is invalid.
    pub fn run<F: Fn(&World) + Send + Sync + 'static>(self, scenario: F) {
        let (name, function) = (name_of_test::<F>(), Some(function_of::<F>()));
        let scenario = Arc::new(move |world: &World, _| scenario(world));
        TestCase { name, function, test: self, scenario }.run_as_requested();
    }

    /// Like [`run`](Self::run), but takes the test's name explicitly and passes each run's seed to the scenario. The
    /// name usually comes from [`name_of_test`].
    pub fn run_as(self, name: String, scenario: impl Fn(&World, Seed) + Send + Sync + 'static) {
        TestCase { name, function: None, test: self, scenario: Arc::new(scenario) }
            .run_as_requested();
    }
}

/// Calls `run` once for each seed that `grade` requested, and sends the records to `grade`. This function is for tests
/// that do not use the simulator.
pub fn answer_supervisor(about: &About, run: impl Fn(Seed) -> Record) -> Result<(), String> {
    let link = worker::connect()?;
    link.send(&Answer::About(about.clone()));
    for seed in &link.job.order.seeds {
        let record = run(*seed);
        let has_failed = record.report.is_some();
        link.send(&Answer::Record(Box::new(record.into())));
        if has_failed && !link.job.order.keep_going {
            break;
        }
    }
    Ok(())
}

/// The test's progress before the current seed: whether this is its first seed, and whether an earlier one failed.
#[derive(Clone, Copy)]
struct History {
    is_first: bool,
    has_failed: bool,
}

impl TestCase {
    /// Runs the test with the settings from the environment variables. Panics if the test fails.
    fn run_as_requested(&self) {
        let values = Values::from_env();
        let mut settings = self.settings(&values).unwrap_or_else(|error| give_up(&error));
        view::USED.get_or_init(|| settings.view);
        view::IS_STRICT.store(values.get("LAB_VIEW") == Some("strict"), Ordering::Relaxed);

        if let Some(stop) = values.parse("LAB_STOP").unwrap_or_else(|error| give_up(&error)) {
            return self.run_for_debugger(&stop, &settings);
        }
        if self.test.virtual_time_only && settings.engine == Engine::Real {
            return worker::skip(&self.name, "requires virtual time");
        }
        if self.test.is_optional && !is_selected_explicitly() {
            return worker::skip(
                &self.name,
                &format!("optional: `cargo test {}` runs it", self.test.part),
            );
        }
        let reporter = Reporter::new(&settings).unwrap_or_else(|error| give_up(&error));
        if !handover::begin_scenario() {
            return;
        }
        if settings.engine == Engine::Real {
            worker::ignore_suspensions();
        }
        reporter.tell(Event::Began(Box::new(self.blank_record(Seed(0)))));
        if let Some(phrase) = self.other_runs(&settings) {
            reporter.tell(Event::OtherRuns(phrase));
        }
        let only_explains =
            matches!(&reporter, Reporter::Session(link, _) if !link.job.order.seeds.is_empty());
        if only_explains {
            // This worker only reruns a failed seed to explain the failure. The worker that first ran the seed has
            // already written the log and stored the record.
            (settings.log, settings.records) = (None, None);
        }
        if let Some(file) = &settings.replay {
            return self.replay(file, &settings, &values, &reporter);
        }

        let seeds = match &reporter {
            Reporter::Order(link) => {
                settings.check_determinism |= link.job.order.check_determinism;
                link.send(&Answer::About(self.about()));
                link.job.order.seeds.clone()
            }
            Reporter::Session(link, _) if only_explains => link.job.order.seeds.clone(),
            _ if self.test.method == Method::Seeds => settings.seeds_of(&self.name).collect(),
            // An exploration or a hunt derives all its runs from one seed.
            _ => settings.seeds_of(&self.name).take(1).collect(),
        };
        self.run_seeds(&seeds, &settings, &values, &reporter);
    }

    /// Parses the variables into settings, applying this test's defaults.
    pub(super) fn settings(&self, values: &Values) -> Result<Settings, String> {
        let mut settings = Settings::of(values)?;
        if let (Some(runs), Seeds::Derived(_)) = (self.test.default_runs, settings.seeds)
            && values.get("LAB_RUNS").is_none()
        {
            check_runs(runs).map_err(|why| format!("invalid default_runs({runs}): {why}"))?;
            settings.seeds = Seeds::Derived(runs);
        }
        if self.runs_while_cheap(&settings, values) {
            settings.seeds = Seeds::Derived(CHEAP_RUNS);
        }
        if self.test.method == Method::Seeds {
            settings.keep_analyses_quick(values);
        }
        Ok(settings)
    }

    /// Returns `true` if the cost of the seeds decides their number, because the test is strict and nobody has chosen it.
    fn runs_while_cheap(&self, settings: &Settings, values: &Values) -> bool {
        let is_chosen = self.test.default_runs.is_some()
            || values.get("LAB_RUNS").is_some()
            || matches!(settings.seeds, Seeds::One(_))
            || settings.supervised;
        self.test.make_strict.is_some() && !is_chosen && settings.engine == Engine::Simulated
    }

    /// Describes the requested runs. Returns `None` if they include the default ones, so that they can earn points.
    fn other_runs(&self, settings: &Settings) -> Option<String> {
        let default = self.test.default_runs.unwrap_or(Settings::RUNS);
        let seeds = match settings.seeds {
            _ if settings.replay.is_some() => Some("from a replay file".to_owned()),
            Seeds::One(seed) => Some(format!("on seed {seed}")),
            Seeds::Derived(runs) if runs < default => Some(format!("on {runs} of {default} seeds")),
            Seeds::Derived(_) => None,
        };
        let modes = Values::from_env().modes().join(" ");
        let modes = (!modes.is_empty()).then(|| format!("with {modes}"));
        seeds.into_iter().chain(modes).reduce(|seeds, modes| format!("{seeds}, {modes}"))
    }

    /// Runs these seeds in order. The first failure ends the test, unless the supervisor asked to keep going.
    fn run_seeds(&self, seeds: &[Seed], settings: &Settings, values: &Values, reporter: &Reporter) {
        let keep_going = matches!(reporter, Reporter::Order(link) if link.job.order.keep_going);
        // Silence the panic message where possible, since the report includes both the message and the call stack.
        let wants_backtrace = std::env::var("RUST_BACKTRACE").is_ok_and(|value| value != "0");
        let quiet = worker::session().is_some_and(|(_, session)| {
            !session.is_alone || session.is_captured && !wants_backtrace
        });
        let options = RunOptions { quiet, ..RunOptions::usual(settings) };

        let is_open_ended = self.runs_while_cheap(settings, values);
        let certain = if is_open_ended { Settings::RUNS } else { seeds.len() as u64 };
        let has_headings = settings.log.is_none() && reporter.shows_output_of(certain);
        // A hunt hands over within its seed. Outside a lab, the test function may collect results from all seeds.
        let is_hunt = matches!(self.test.method, Method::Hunt(_));
        let can_resume = if is_hunt { seeds.len() == 1 } else { self.test.is_lab() };
        if !can_resume {
            handover::forbid();
        }
        let earlier = (!is_hunt).then(handover::progress).flatten();
        let (first, mut passes, mut failed, spent): (usize, Passes, bool, Duration) =
            earlier.unwrap_or_default();
        let mut lookahead = Lookahead::default();
        let began = clock::cpu_time();
        let spent = || spent + clock::cpu_time().saturating_sub(began);
        let (has_leaked_much, mut has_filled_caches) = (leaks::watch(), false);
        let allowance = Allowance::of(CHEAP);
        let mut count = seeds.len();
        for (number, &seed) in seeds.iter().enumerate().skip(first) {
            let is_extra = number as u64 >= certain;
            if is_extra && allowance.is_used_up() {
                count = number;
                break;
            }
            if number > first && has_leaked_much() {
                passes.warnings.clear(); // they could exceed the length of a message
                handover::offer(&(number, &passes, failed, spent()));
            }
            // Most failing tests fail on their first seed, so wait for its result before running seeds in parallel.
            if number == first + 1 {
                lookahead = Lookahead::start(self, &seeds[number..], &options);
            }
            reporter.tell(self.announcement(seed, &format!("LAB_SEED={seed}"), values));
            if has_headings {
                eprintln!("---- {}, seed {seed}", self.name);
            }
            let history = History { is_first: number == 0, has_failed: failed };
            let held = heap::held();
            let (record, mean_servers) =
                self.record_seed(seed, &options, history, &mut lookahead, reporter);
            reporter.keep(&record, settings).unwrap_or_else(|error| give_up(&error));
            // A stuck task still occupies a core, which would distort the following runs.
            let ends_it = !keep_going || record.verdict == Verdict::Stuck;
            failed |= record.verdict != Verdict::Pass;
            if failed && is_extra {
                let note = "the first ten seeds pass, but more run while they are cheap";
                eprintln!("{}", labelled_line("note", note));
            }
            if failed && ends_it {
                fail()
            }
            allowance.charge_record(&record);
            // The stored record has the cluster size of a batch's first run, but the table shows means.
            let servers = mean_servers.unwrap_or(record.servers);
            let has_passed = record.verdict == Verdict::Pass;
            passes.add(Record { servers, ..record.base });
            // The first failure fills caches, such as that of debug symbols, which a new worker would only fill again.
            if has_passed || mem::replace(&mut has_filled_caches, true) {
                leaks::count_since(held);
            }
        }
        if failed {
            fail()
        }
        artefacts::remove_pages(&self.name, settings);
        reporter.tell(Event::Passed { line: passes.line(), header: passes.header() });
        let count = u32::try_from(count.max(1)).unwrap_or(u32::MAX);
        reporter.tell(Event::SecondsPerSeed((spent() / count).as_secs_f64()));
        // Print the CPU time warning only once across all tests, since a solution that is slow in one is slow in most.
        if let Some(line) = passes.effort() {
            worker::say(&(wrap(&format!("  {}: {line}", self.name), 4) + "\n"), Some("effort"));
        }
    }

    /// Returns the event that lets a supervisor report this seed if the process dies while running it.
    fn announcement(&self, seed: Seed, which: &str, values: &Values) -> Event {
        let rerun = self.rerun(which, &self.blank_record(seed), values);
        Event::Seed(Running { seed, rerun, is_open_ended: self.test.method != Method::Seeds })
    }

    /// Runs one seed. Returns its record, and its [`Run::mean_servers`].
    fn record_seed(
        &self,
        seed: Seed,
        options: &RunOptions,
        History { is_first, has_failed }: History,
        lookahead: &mut Lookahead,
        reporter: &Reporter,
    ) -> (RunRecord, Option<usize>) {
        let settings = &options.settings;
        match self.test.method {
            Method::Search(limits) => {
                let found = search::search(self, seed, settings, limits);
                return (self.conclude(found, settings, reporter), None);
            }
            Method::Hunt(target) => {
                let found = hunt::hunt(self, target, seed, settings)
                    .unwrap_or_else(|error| give_up(&error));
                return (self.conclude(found, settings, reporter), None);
            }
            Method::Seeds => {}
        }
        let (own_seed, mut run) = lookahead.next(&self.name, || self.play_batch(seed, options));
        // The grader needs to know whether a failure is reproducible. Reruns are expensive, so check only the test's
        // first failure.
        if settings.supervised && !has_failed && run.failure.is_some() {
            let _muted = worker::mute();
            run.does_not_repeat = self.fails_by_chance(own_seed, options, &run, 1);
        }
        if run.failure.is_none()
            && self.test.is_lab()
            && let Some(remark) = run.habits.remark(self, &run.measures, is_first)
        {
            reporter.tell(Event::Habit(remark));
        }
        let mut record =
            self.describe(own_seed, options, &run, &format!("LAB_SEED={own_seed}"), reporter);
        // One requested seed can expand into a batch of runs, each with its own seed. Store the record under the
        // requested seed. The report shows `own_seed`, the seed of the run that failed.
        record.seed = seed;
        record.details.failing_seed = Some(own_seed).filter(|own| *own != seed);
        (record, run.mean_servers)
    }

    /// Returns `true` if this exploration or hunt should make only a few runs, and print no statistics. That is the case
    /// if it is an ungraded test of a lab, and merely part of a plain `cargo test`.
    pub(crate) fn explores_briefly(&self, settings: &Settings) -> bool {
        let is_requested = settings.supervised
            || is_selected_explicitly()
            || Values::from_env().any(Property::Explores);
        self.test.is_lab() && self.test.points == 0 && !is_requested
    }

    /// Builds the record for an exploration or a hunt. The record describes the failing run if one was found, and
    /// otherwise a run with no forced choices.
    fn conclude(
        &self,
        Found { seed, forced, signature, spec, summary }: Found,
        settings: &Settings,
        reporter: &Reporter,
    ) -> RunRecord {
        let options = RunOptions::forcing(forced, &Settings { spec, ..settings.clone() });
        let mut run = self.play_with_log(seed, &options);
        if let Some(signature) = signature.filter(|_| run.failure.is_none()) {
            let observed = format!("a run failed ({signature}), but passed when rerun");
            let failure = failures::nondeterministic(&observed);
            (run.signature, run.failure) = (Some(failure.title.clone()), Some(failure));
        }
        let which = if let Some(failure) = &run.failure {
            let replay = Replay::of(self, seed, &options, failure);
            let text = replay.with_points(&run.happened.points);
            replay_variable(&artefacts::replay(&self.name, seed, &text))
        } else {
            if !self.explores_briefly(settings) {
                log::print(&format!("{}: {summary}\n", self.name));
            }
            format!("LAB_SEED={seed}")
        };
        run.measures.notes.lock().push(summary);
        self.describe(seed, &options, &run, &which, reporter)
    }

    /// Runs the selected seed or replay under a debugger. A failure is not rerun for a full report, because that would
    /// hit the breakpoints again.
    fn run_for_debugger(&self, stop: &Stop, settings: &Settings) {
        let mut options = RunOptions::usual(settings);
        let mut seed = settings.seeds_of(&self.name).next().expect("a test has a seed");
        if let Some(file) = &settings.replay {
            let (replay, _) = self.read_replay(file);
            (seed, options) = (replay.seed, replay.options(settings));
        }
        let run = self.debug(stop, seed, &options).unwrap_or_else(|error| give_up(&error));
        if let Some(failure) = run.failure {
            give_up(&format!(
                "{}\n{}",
                failure.title,
                labelled_line("observed", &failure.observed)
            ));
        }
    }

    /// Reads a replay file and checks that it is for this test. Returns the parsed replay and the file's text.
    fn read_replay(&self, file: &Path) -> (Replay, String) {
        let which = replay_variable(&file.to_string_lossy());
        let text = labrecord::read_text_within(&artefacts::place(file), Replay::MAX_MIB)
            .unwrap_or_else(|error| give_up(&format!("{which}: {error}")));
        let replay: Replay =
            text.parse().unwrap_or_else(|error| give_up(&format!("{which}: {error}")));
        if replay.test != self.name && Some(&*replay.test) != self.function {
            let test = labrecord::excerpt(&replay.test);
            give_up(&format!("{which} was recorded for {test}: cargo test {test} -- --exact"));
        }
        (replay, text)
    }

    /// Runs a replay file. If that run says nothing about the recorded failure, the file's whole seed decides.
    fn replay(&self, file: &Path, settings: &Settings, values: &Values, reporter: &Reporter) {
        let which = replay_variable(&file.to_string_lossy());
        let (replay, text) = self.read_replay(file);
        reporter.tell(self.announcement(replay.seed, &which, values));
        let options = replay.options(settings);
        let mut run =
            self.play_with_log(replay.seed, &RunOptions { record: true, ..options.clone() });
        let Review { remarks, is_conclusive } = replay.review(&text, &mut run);
        let warn = |remark: &str| log::print(&(labelled_line("warning", remark) + "\n"));
        if !is_conclusive {
            let (remarks, seed) = (remarks.join(". "), replay.seed);
            warn(&format!("{remarks}. The run did not fail, so the whole seed {seed} is run"));
            let whole = Settings { replay: None, seeds: Seeds::One(seed), ..settings.clone() };
            return self.run_seeds(&[seed], &whole, values, reporter);
        }
        run.measures.notes.lock().extend(remarks.clone());
        let record = self.describe(replay.seed, &options, &run, &which, reporter);
        reporter.keep(&record, settings).unwrap_or_else(|error| give_up(&error));
        if record.verdict != Verdict::Pass {
            fail()
        }
        let mut passes = Passes::default();
        passes.add(record.base);
        reporter.tell(Event::Passed { line: passes.line(), header: passes.header() });
        for remark in remarks {
            warn(&remark);
        }
    }

    /// Runs the test once. Under `LAB_CLOCK=real` or with logging on, no other test runs at the same time.
    pub(crate) fn play_with_log(&self, seed: Seed, options: &RunOptions) -> Run {
        static WALL_CLOCK: Mutex<()> = Mutex::new(());
        let _alone = (options.settings.engine == Engine::Real).then(|| WALL_CLOCK.lock());
        worker::separate_output();
        let run = match &options.settings.log {
            Some(log) => self
                .play_logged_and_plain(seed, options, log)
                .unwrap_or_else(|error| give_up(&error)),
            None => self.play_with_spec(seed, options),
        };
        self.confirm_on_threads(seed, options, run)
    }
}

/// Returns `true` if the user asked for the running test, with a filter or with `--include-ignored`.
fn is_selected_explicitly() -> bool {
    !worker::filters().is_empty()
        || worker::session().is_some_and(|(_, session)| session.includes_ignored)
}

/// Prints an error message and fails the test. This is used when the test cannot run as the environment requests.
fn give_up(error: &dyn Display) -> ! {
    eprintln!("{error}");
    fail()
}

/// Fails the test without printing a panic message, because the report has already been printed.
fn fail() -> ! {
    handover::forbid();
    panic::resume_unwind(Box::new("the report is above"))
}
