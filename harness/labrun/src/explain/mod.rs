//! Explains a failure. This module reruns and shrinks the failing run. It then records the shrunk run, analyses the
//! recording and draws the timeline.

mod child;
mod deeper;
mod describe;
pub(crate) mod failures;
pub(crate) mod fields;
mod notes;
pub(crate) mod record;
mod scenario;
mod shrink;
pub mod unwritten;
mod when;

use std::panic::{self, AssertUnwindSafe};

use lablog::lines::Forwarding;
use labpage::happened::{self, Progress, Protocol, Stops};
use labrecord::finding::Finding;
use labrecord::model::{self, FailureReport, micros};
use labrecord::shell::{self, MAKE};
use labrecord::words::SCENARIO;
use labrecord::{Cause, DoesNotRepeat, Record, Report, RunRecord, Seed, Shrunk};
use labrt::sim::{self, Engine};
use labsupervisor::variables::Values;
use labsupervisor::worker;
use labworld::report::Attachment;
use labworld::view::{self, ViewUse};

use self::fields::Sampling;
use self::shrink::{Smaller, shrink};
use crate::kit::Analysis;
use crate::method::Method;
use crate::output::artefacts;
use crate::run::repeat::Allowance;
use crate::run::{Run, RunOptions, TestCase};
use crate::settings::{Settings, Timelines};

/// The longest run that is recorded in full, in steps. For longer runs only the end is recorded, which bounds the
/// analysis time and the size of the timeline.
const LONGEST_RECORDED: u64 = 150_000;

/// If a run is longer than `LONGEST_RECORDED`, only this many of its final steps are recorded.
const END: u64 = 30_000;

/// How many times a short run is rerun to check that its failure depends only on the seed.
pub(crate) const RERUNS: u64 = 6;

const NO_LINES: &str = "the timeline lacks your log lines, because evaluating their arguments changes the run. \
    One may take a lock, build a hash table or panic";

const NO_LINES_FOR_STALLS: &str = "the timeline lacks your log lines, because evaluating their arguments changes the \
    run. One may take a lock, build a hash table, panic, or stall in a call such as `len`. To prevent such stalls, call \
    `stall_only_at_switches()` on the scenario";

impl TestCase {
    /// Returns `true` if the run failed, but one of `tries` reruns of its seed has a different outcome.
    pub(crate) fn fails_by_chance(
        &self,
        seed: Seed,
        options: &RunOptions,
        run: &Run,
        tries: u64,
    ) -> bool {
        // A run proves nothing if it hit a wall-clock timeout or could not allocate a task. Both outcomes depend on the
        // machine, not on the seed.
        let is_conclusive =
            |run: &Run| !matches!(run.cause, Some(Cause::TooManyTasks | Cause::StuckTask));
        if !run.is_worth_analysing()
            || !is_conclusive(run)
            || options.settings.engine != Engine::Simulated
        {
            return false;
        }
        let options = options.repeating(run);
        let reruns = (0..tries).map(|_| self.play_with_spec(seed, &options));
        reruns.take_while(is_conclusive).any(|again| !again.repeats_failure_of(run))
    }

    fn warning_of_chance(&self, seed: Seed, record: &RunRecord) -> DoesNotRepeat {
        let which = format!("LAB_CHECK=determinism LAB_SEED={seed}");
        let command = self.rerun(&which, record, &Values::from_env());
        let hashers = match (sim::can_seed_std_hashers(), self.test.seeds_std_hashers()) {
            (true, true) => "",
            (true, false) => "std's HashMap or HashSet (see `Test::seed_std_hashers`), ",
            (false, _) => "std's HashMap or HashSet, ",
        };
        let lint =
            if self.test.is_lab() { &format!("; `{MAKE} lint` finds most of them") } else { "" };
        let advice = format!(
            "the same seed produced a different run, so `rerun` may pass. The likely cause is \
             {hashers}a static that outlives a run, the real clock, real threads, or other \
             randomness{lint}. To find the first step that differs:"
        );
        DoesNotRepeat::new(advice, command)
    }

    /// Adds an explanation to the run's record, in as much detail as the settings request. If the run is shrunk, this
    /// method makes the record describe the shrunk run, and returns the shrunk run's options. It also returns the replay
    /// that reads the servers' fields, if there is to be one.
    pub(crate) fn explain(
        &self,
        seed: Seed,
        options: &RunOptions,
        run: &Run,
        record: &mut RunRecord,
    ) -> (Option<RunOptions>, Option<Sampling>) {
        let is_explicable = record.does_not_repeat.is_none() && !record.is_unwritten();
        // Shrink only ordinary seeded runs. Explorations and hunts do their own shrinking, and a replay is already
        // shrunk.
        let is_whole = self.test.method == Method::Seeds && options.settings.replay.is_none();
        let budget = options.settings.shrink.filter(|_| is_explicable && is_whole);
        let allowance = budget.map(Allowance::of);
        let mut smaller = allowance.as_ref().and_then(|allowance| {
            guarded(record, |record| shrink(self, seed, options, run, allowance, record))
        });
        let mut stack = self.call_stack(options, run);
        // If the failure is a panic, discard a shrunk run that panics with a different call stack. Both runs panic at
        // the same line, but that line may be in a helper function that two different bugs reach.
        smaller.take_if(|shrunk| self.call_stack(&shrunk.options, &shrunk.run) != stack);
        if let Some(smaller) = &smaller {
            self.switch_to(seed, smaller, record);
        }

        let (options, run) =
            smaller.as_ref().map_or((options, run), |shrunk| (&shrunk.options, &shrunk.run));
        // The seed chooses the environment, so it also lists the faults that shrinking has removed.
        if let Some(text) = record.environment.as_mut().filter(|_| options.is_shrunk()) {
            text.insert_str(0, "before shrinking, ");
        }
        if is_explicable && is_whole && run.is_worth_analysing() {
            let can_find_trigger =
                is_recorded(options, run) && when::is_feasible(run, Settings::ANALYSIS);
            deeper::add_commands(record, &options.settings, allowance.as_ref(), can_find_trigger);
        }
        let mut analysed = None;
        if is_explicable {
            analysed =
                guarded(record, |record| self.analyse(seed, options, run, record, &mut stack));
        }
        let (page, sampling) = analysed.unzip();
        record.conclude(stack);
        when::admit_no_result(record, &options.settings, run);
        record.details.deeper.take_if(|_| record.does_not_repeat.is_some());
        let attachment = run.failure.as_ref().and_then(|failure| failure.attachment.as_deref());
        record.artefacts = artefacts::write(&self.name, seed, attachment.into_iter().chain(&page));
        (smaller.map(|smaller| smaller.options), sampling.flatten())
    }

    /// Makes the record describe the shrunk run. The `rerun` command still reproduces the original run.
    fn switch_to(&self, seed: Seed, Smaller { run, shrunk, .. }: &Smaller, record: &mut RunRecord) {
        let Some((failure, original)) = run.failure.as_ref().zip(record.report.as_ref()) else {
            return;
        };
        let rerun = original.rerun.clone();
        describe::add_report(record, run, failure, rerun);
        let observed = record.report.as_ref().map(|report| report.observed.clone());
        record.shrunk = observed.map(|observed| Shrunk { observed, ..shrunk.clone() });

        let RunRecord { base, details, .. } = self.record(seed, run);
        let Record { warnings, environment, .. } = base;
        record.details.asides = details.asides;
        record.warnings = warnings;
        record.environment = environment;
    }

    /// Reruns with recording enabled, adds the findings to the record, and returns the timeline page. The page
    /// shows the hint, so this takes the call `stack` and adds it too.
    fn analyse(
        &self,
        seed: Seed,
        options: &RunOptions,
        run: &Run,
        record: &mut RunRecord,
        stack: &mut Option<Finding>,
    ) -> Option<(Attachment, Option<Sampling>)> {
        if !is_recorded(options, run) {
            return None;
        }
        let steps = run.report.switches;
        let is_whole = steps <= LONGEST_RECORDED || options.settings.timelines == Timelines::Always;
        let recorded = RunOptions {
            unrecorded_steps: if is_whole { 0 } else { steps - END },
            ..options.clone()
        };
        let trace = run.report.trace_hash;
        let replay = record.shrunk.as_ref().map(|shrunk| self.replay_command(shrunk, record));
        let verdict = verdict(run, record, replay);
        let record_run = |options: &_| self.recording(seed, options, trace, verdict.as_ref());
        // Try to include the solution's log lines in the timeline. Evaluating their arguments can have side effects,
        // so if the trace differs, record the run without those of `log`, and then without any.
        let is_faithful = |logged: &model::Run| logged.trace == format!("{trace:016x}");
        let with_lines = || {
            let forwarding = worker::is_exclusive().then(Forwarding::begin).flatten();
            let with_log = forwarding.map(|_forwarding| record_run(&recorded)).filter(is_faithful);
            with_log.or_else(|| Some(record_run(&recorded)).filter(is_faithful))
        };
        // A task that never waits can log so many lines in one step that they exhaust the memory.
        let logged = run.repeats().then(with_lines).flatten();
        let muted = logged.is_none().then_some(self.test.solution);
        let mut recording = logged.unwrap_or_else(|| record_run(&RunOptions { muted, ..recorded }));

        let is_same = is_faithful(&recording);
        let has_lab_rules = is_same && self.test.is_lab() && !run.is_vacuous;
        let protocol = self.test.kit.protocol();
        let progress = has_lab_rules.then(|| happened::progress(&recording, protocol)).flatten();
        if is_same {
            let no_lines = if self.stalls_everywhere() { NO_LINES_FOR_STALLS } else { NO_LINES };
            if muted.is_some() && run.repeats() {
                record.add_aside(no_lines.to_owned());
            }
            add_events(record, &mut recording, protocol, progress.as_ref());
        } else if self.play_with_spec(seed, &options.repeating(run)).report.trace_hash != trace {
            record.does_not_repeat = Some(self.warning_of_chance(seed, record));
            return None;
        } else {
            let view = if self.test.is_lab() { "view() and " } else { "" };
            record.warnings.push(format!(
                "the run changes when it is observed: check that {view}log lines have no side \
                 effects"
            ));
        }

        let mut findings = if has_lab_rules { happened::findings(&recording) } else { Vec::new() };

        if let Some(progress) = progress {
            record.details.progress = happened::lines(&progress.steps);
            findings.extend(progress.finding);
        }

        // Suggest where to stop in a debugger only for lab tests, because only the labs have `cargo debug`.
        let can_stop = is_same && run.is_worth_analysing() && !self.test.solution.is_empty();
        let stops = can_stop.then(|| Stops::of(&recording)).flatten();
        let has_fields = recording.is_raft() || recording.groups.iter().any(|it| it.run.is_raft());
        let lacks_view = self.test.solution == ["raft"]
            && view::USED.get() != Some(&ViewUse::Nothing)
            && recording.gaps.iter().any(|gap| gap == labrecord::raft::NO_VIEW);

        let scenarios =
            recording.tracks.iter().find(|track| is_same && track.name == SCENARIO).cloned();

        // The rule checks need the whole run: they would misjudge a recording that starts partway through.
        let analysis: Box<dyn Analysis> = if is_whole {
            self.test.kit.analyse(recording, is_same)
        } else {
            // Only the end of this long run was recorded. Long runs are often livelocks, whose cause usually comes
            // before the recorded part, so record and check the beginning too.
            let verdict = recording.verdict.clone();
            let beginning =
                RunOptions { step_limit: Some(LONGEST_RECORDED), muted, ..options.clone() };
            let mut analysis = self.test.kit.analyse_end(recording, is_same);
            analysis.add_beginning(&|| self.recording(seed, &beginning, trace, verdict.as_ref()));
            analysis
        };
        if !run.is_vacuous {
            findings.extend(analysis.findings());
        }
        match &stops {
            Some(stops) => stops.place(&mut findings),
            None => findings.iter_mut().for_each(|found| found.stop = None),
        }
        record.conclude(findings.into_iter().chain(stack.take()));
        if let Some(steps) =
            scenarios.and_then(|track| scenario::steps(&track, record, options.is_shrunk()))
        {
            record.environment.get_or_insert_default().extend(["\n", &steps]);
        }

        let samples = when::samples(self, seed, options, run);
        let has_moment = when::has_moment(&samples);
        let text = analysis.draw(samples, record);
        record.lost.take_if(|_| !has_moment);
        // Use a different name for a replay's timeline, so that it does not overwrite the original failure's.
        let ending = if options.settings.replay.is_some() { "replay.html" } else { "html" };
        let page = Attachment { what: "timeline", ending, text };
        let sampling = stops.filter(|_| has_fields).map(|Stops { server, keys, .. }| Sampling {
            case: self.clone(),
            seed,
            options: options.clone(),
            original: run.report.clone(),
            wall: run.wall,
            blamed: record.blamed_server(server),
            keys,
            page: page.clone(),
            lacks_view,
        });
        Some((page, sampling))
    }
}

/// Quotes the events that concern the failure in the record, and marks them on the timeline.
fn add_events(
    record: &mut RunRecord,
    recording: &mut model::Run,
    protocol: &dyn Protocol,
    progress: Option<&Progress>,
) {
    let steps = happened::beside(recording, protocol, progress);
    record.happened = happened::lines(&steps);
    record.details.key_events = happened::key_events(&steps, progress);
    for step in happened::of(recording, protocol) {
        recording.track(happened::TRACK).mark(step.at, step.text);
    }
}

/// Runs one analysis step and catches any panic, keeping whatever the step has already added to the record. A buggy
/// server can send arbitrary values, and the test's failure must still be reported if they make the analysis panic.
fn guarded<T>(record: &mut RunRecord, step: impl FnOnce(&mut RunRecord) -> Option<T>) -> Option<T> {
    panic::catch_unwind(AssertUnwindSafe(|| step(record))).unwrap_or_else(|_| {
        let warning = "the run could not be analysed; its verdict is not affected";
        record.warnings.push(warning.to_owned());
        None
    })
}

fn is_recorded(options: &RunOptions, run: &Run) -> bool {
    let is_wanted = match options.settings.timelines {
        Timelines::Failures => run.failure.is_some(),
        Timelines::Always => true,
        Timelines::Never => false,
    };
    // Recording requires a rerun of the seed. Do not record if the rerun might fail at a different step, or would take
    // seconds to fail (as it does if a task is stuck).
    is_wanted && run.can_be_recorded() && options.settings.engine == Engine::Simulated
}

/// Converts the run's failure to the form used in recordings.
fn verdict(run: &Run, record: &RunRecord, replay: Option<String>) -> Option<FailureReport> {
    let failure = run.failure.as_ref()?;
    let Report { title, expected, observed, hint, rerun } = record.report.clone()?;
    let at = micros(run.ended.unwrap_or(run.report.virtual_time));
    let subject = (*failure.subject).clone();
    Some(FailureReport {
        kind: failure.verdict,
        title,
        expected,
        observed,
        hint,
        rerun: shell::local(&replay.unwrap_or(rerun)),
        at,
        subject,
    })
}
