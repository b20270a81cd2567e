//! Builds the record for a run, reports its failure, and decides which process explains the failure.

use std::sync::atomic::Ordering;

use labrecord::finding::{Finding, Source};
use labrecord::model::micros;
use labrecord::words::clip;
use labrecord::{
    About, Cause, Exclusion, LOCKED_WAIT, Record, RenderOptions, RunRecord, Seed, Stall, Verdict,
};
use labrt::sim::{Engine, StallPoints};
use labrt::{blame, place};
use labsupervisor::event::{Event, Failed, Pending};
use labsupervisor::variables::Values;
use labsupervisor::worker;
use labworld::Failure;

use crate::explain::fields::Sampling;
use crate::explain::{LONGEST_RECORDED, RERUNS, child, failures, notes};
use crate::explore::search;
use crate::method::Method;
use crate::output::reporter::Reporter;
use crate::run::{Run, RunOptions, TestCase};
use crate::settings::{Settings, Timelines};

/// The maximum length of a report's `observed` text, in characters. A panic message can quote an entire log, and
/// messages to the supervisor have a size limit.
const LONGEST_OBSERVED: usize = 50_000;

const FOREIGN_LOCK: &str = "if this task waits for a lock that is not raftlab's, the holder cannot run: it may be in a \
    sleep, an RPC or a deadlock. Use raftlab's locks, or release this one before such a call";

const POISONED: &str = "a crash, or the failure of an earlier run, poisons a std lock that a task holds during a call \
    to raftlab. Use raftlab's locks, or call `stall_only_at_switches()` on the scenario";

const NEEDS_STALLS: &str = "timing is involved: this run passes if no task stalls. Look for a race, or for a \
    scenario that relies on exact times or order";

/// Makes the record's report describe this run's failure.
pub(super) fn add_report(record: &mut RunRecord, run: &Run, failure: &Failure, rerun: String) {
    let report = record.report.insert(failure.report(rerun));
    report.observed = clip(&report.observed, LONGEST_OBSERVED);
    // Only graded tests give advice. A coverage condition concerns a whole batch of runs.
    let gives_advice = record.points > 0 && !run.is_vacuous;
    Exclusion::store(record, |fact| gives_advice && run.measures.excludes(fact));
}

impl TestCase {
    /// Builds the record for a run. Reports the failure if the run failed, and otherwise prints the run's warnings.
    ///
    /// `which` is the environment setting that reproduces the run, such as `LAB_SEED=0x5eed`.
    pub(crate) fn describe(
        &self,
        seed: Seed,
        options: &RunOptions,
        run: &Run,
        which: &str,
        reporter: &Reporter,
    ) -> RunRecord {
        let options = &options.on(run.backend);
        let mut record = self.record(seed, run);
        let Some(failure) = &run.failure else {
            if options.settings.timelines == Timelines::Always {
                self.explain_silently(seed, options, run, &mut record);
                eprint!("{}", record.render(RenderOptions::default()).evidence);
            }
            // A violation that only `view` reveals does not fail a run by default, so the rerun command sets
            // `LAB_VIEW=strict`.
            let strict = || Values::from_env().with("LAB_VIEW", "strict");
            notes::print(self, &run.measures, || self.rerun(which, &record, &strict()));
            return record;
        };
        let rerun = self.rerun(which, &record, &Values::from_env());
        add_report(&mut record, run, failure, rerun);
        record.does_not_repeat = run.does_not_repeat.then(|| self.warning_of_chance(seed, &record));

        let failed = |record: &RunRecord, pending| Failed {
            record: record.clone(),
            which: which.to_owned(),
            place: Some(place::file_line(self.test.place)),
            replay: record.shrunk.as_ref().map(|shrunk| self.replay_command(shrunk, record)),
            pending,
        };
        let tell =
            |record: &_, pending| reporter.tell(Event::Failed(Box::new(failed(record, pending))));
        if !self.gives_only_verdicts(&options.settings) {
            // Report the verdict first, so that it is not lost if the analysis crashes or is interrupted.
            tell(&record, None);
            let sampling = self.explain_silently(seed, options, run, &mut record);
            tell(&record, None);
            if let Some(sampling) = sampling {
                reporter.sample_at_the_end(sampling, failed(&record, None));
            }
        } else if run.cause == Some(Cause::StuckTask) {
            tell(&record, Some(Pending::Confirmation));
        } else {
            let is_explicable =
                run.can_be_recorded() && !record.is_unwritten() && !run.does_not_repeat;
            let warning = is_explicable.then(|| self.warning_of_chance(seed, &record));
            tell(&record, warning.clone().map(Pending::Explanation));

            // Add the call stack now, because this failure may not be explained later. Only one failure is explained in
            // full, but the JSON and JUnit formats include a report for every failed test.
            if let Some(stack) = self.call_stack(options, run) {
                record.conclude([stack]);
                tell(&record, warning.map(Pending::Explanation));
            }
        }
        record
    }

    /// Returns the callers of the solution's panic, if the run ended with one.
    ///
    /// Returns `None` when the test runs under the `grade` command. `grade sweep` finds too many failures to look up
    /// each one's symbols. During grading, a test binary cannot read its own debug symbols.
    pub(super) fn call_stack(&self, options: &RunOptions, run: &Run) -> Option<Finding> {
        let is_wanted = run.is_worth_analysing() && !options.settings.supervised;
        run.failure.as_ref().filter(|failure| is_wanted && failure.verdict == Verdict::Panic)?;
        let (panic, solution) = (run.panic.as_ref()?, self.test.solution);
        let place = failures::own_caller(panic, solution).or(panic.place.as_deref())?;
        let lines = blame::call_stack(panic.backtrace.as_ref()?, place, solution);
        Some(Finding::new(Source::Place, lines.join("\n")))
    }

    /// Returns `true` if this process reports only verdicts, and leaves explanations to another process.
    ///
    /// `cargo test` explains only one failure in full. It waits for all verdicts, and then starts another worker to
    /// explain the failure that it has chosen.
    pub(crate) fn gives_only_verdicts(&self, settings: &Settings) -> bool {
        let is_asked_for_verdicts =
            worker::session().is_some_and(|(link, _)| link.job.order.seeds.is_empty());
        let seed_repeats_it = self.test.method == Method::Seeds
            && settings.engine == Engine::Simulated
            && settings.replay.is_none();
        let wants_all_explained =
            settings.records.is_some() || settings.timelines == Timelines::Always;
        is_asked_for_verdicts && seed_repeats_it && !wants_all_explained
    }

    fn explain_silently(
        &self,
        seed: Seed,
        options: &RunOptions,
        run: &Run,
        record: &mut RunRecord,
    ) -> Option<Sampling> {
        let is_reproducible = run.is_worth_analysing()
            && self.test.method == Method::Seeds
            && options.settings.engine == Engine::Simulated;
        if is_reproducible
            && !options.settings.supervised
            && let Some(explained) = child::explain(record)
        {
            *record = explained;
            return None;
        }
        let muted = worker::mute();
        // `is_open` is `true` if the failure's reproducibility still has to be checked. `grade` sets `supervised` and
        // needs no check here, because `record_seed` has already rerun the test's first failure.
        let is_open = !options.settings.supervised && !run.does_not_repeat;
        // Rerun a short run several times, because a nondeterministic run may take the same steps twice by chance. A
        // long run gets 0 tries here. It is rerun later to make the recording, and is compared with that rerun instead.
        let tries = RERUNS.min(LONGEST_RECORDED / run.report.switches.max(1));
        if is_open && self.fails_by_chance(seed, options, run, tries) {
            record.does_not_repeat = Some(self.warning_of_chance(seed, record));
        }
        let (shrunk, sampling) = self.explain(seed, options, run, record);
        if self.needs_stalls(seed, shrunk.as_ref().unwrap_or(options), run) {
            record.warnings.push(NEEDS_STALLS.to_owned());
        }
        if record.does_not_repeat.is_none() {
            record.warnings.extend(self.warning_of_thread_locals(seed, options, run));
        }
        drop(muted);

        // The report quotes the output of the most recent run, so run the shrunk version once more.
        if let Some(shrunk) = shrunk
            && worker::session().is_some_and(|(_, session)| session.is_captured)
        {
            worker::separate_output();
            self.play(seed, &RunOptions { quiet: options.quiet, ..shrunk });
        }
        sampling
    }

    /// Returns `true` if a failed run passes without its stalls.
    fn needs_stalls(&self, seed: Seed, options: &RunOptions, run: &Run) -> bool {
        let calm = RunOptions {
            may_stall: false,
            quiet: true,
            time_limit: None,
            step_limit: None,
            ..options.clone()
        };
        self.has_stalls(options)
            && options.settings.engine == Engine::Simulated
            && run.failure.is_some()
            && !run.is_vacuous
            && run.stall.is_none()
            && run.cause != Some(Cause::StuckTask)
            && self.play_with_spec(seed, &calm).failure.is_none()
    }

    /// Returns `true` if the test's tasks can stall in calls that do not wait.
    pub(super) fn stalls_everywhere(&self) -> bool {
        self.test.has_stalls && self.test.stall_points == StallPoints::Everywhere
    }

    /// Returns a passing record with no measurements.
    pub(crate) fn blank_record(&self, seed: Seed) -> RunRecord {
        let mut record = RunRecord::new(Record::new(&self.about(), seed));
        record.line = Some(self.test.place.line());
        record
    }

    /// Returns a record with the run's verdict and measurements.
    pub(super) fn record(&self, seed: Seed, run: &Run) -> RunRecord {
        let Run { failure, signature, report, measures, .. } = run;
        let names_lock = failure.as_ref().is_some_and(|failure| failure.title == LOCKED_WAIT);
        let lock = report.blocking_lock.clone().map(|(_, lock)| lock).filter(|_| !names_lock);
        let is_blocked = self.test.has_stalls && run.stall == Some(Stall::Blocked);
        let is_poisoned = self.stalls_everywhere()
            && run.panic.as_ref().is_some_and(|panic| panic.message.contains("PoisonError"));
        let mut record = self.blank_record(seed);
        record.base = Record {
            verdict: failure.as_ref().map_or_default(|failure| failure.verdict),
            signature: signature.clone(),
            virtual_seconds: report.virtual_time.as_secs_f64(),
            wall_seconds: run.wall.as_secs_f64(),
            servers: measures.servers.load(Ordering::Relaxed),
            rpcs: measures.rpcs.load(Ordering::Relaxed),
            bytes: measures.bytes.load(Ordering::Relaxed),
            commands: measures.commands.load(Ordering::Relaxed),
            switches: report.switches,
            trace: format!("{:016x}", report.trace_hash),
            warnings: [
                lock.as_slice(),
                is_blocked.then(|| FOREIGN_LOCK.to_owned()).as_slice(),
                is_poisoned.then(|| POISONED.to_owned()).as_slice(),
                &report.warnings,
                measures.remarks.lock().as_slice(),
                &measures.notes.lock(),
                search::list(&run.happened.points).as_slice(),
            ]
            .concat(),
            environment: measures.environment.lock().clone(),
            coverage: run.situations.clone(),
            budgets: measures.budgets.lock().clone(),
            // Omit the CPU time for a systematic exploration or a hunt. In those modes, choosing faults takes more time
            // than running the servers.
            cpu: self.cpu(run).filter(|_| self.test.method == Method::Seeds),
            ..record.base
        };
        record.is_generated = self.test.runs_per_seed > 1 || record.environment.is_some();
        record.details.stall = run.stall;
        if failure.is_some() {
            // A remark that even a passing run prints is about the solution, and may explain the failure.
            record.details.asides.clone_from(&measures.remarks.lock());
            record.details.asides.retain(|remark| !self.test.kit.shows_on_a_pass(remark));
        }
        record.cause = failure.as_ref().and(run.cause.clone());
        record
    }

    /// Returns the run's CPU time and the reference solution's estimated CPU time, in microseconds.
    fn cpu(&self, run: &Run) -> Option<(u64, u64)> {
        // Check `run.cpu` first. Computing the estimate needs threads, and a stuck run may have left none available.
        // `run.cpu` is `None` for a stuck run, so the estimate is skipped.
        let spent = run.cpu?;
        let estimate = self.test.estimate?(run.report.virtual_time, &run.measures)?;
        Some((micros(spent), micros(estimate)))
    }

    /// Returns this test's description, for supervisors and records.
    pub(crate) fn about(&self) -> About {
        About {
            test: self.name.clone(),
            lab: self.test.solution.last().copied().unwrap_or_default().to_owned(),
            part: self.test.part.to_owned(),
            title: self.test.title.to_owned(),
            points: self.test.points,
        }
    }
}
