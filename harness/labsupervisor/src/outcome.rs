//! A test's outcome, accumulated from its worker's events.

use std::time::Duration;

use labrecord::{Report, RunRecord, Seed, Verdict, ViewViolation, words, wrap};

use crate::event::{Event, Failed, Remark, Running};
use crate::{abort, terminal};

#[derive(Debug, Default, PartialEq, Eq)]
pub enum Status {
    Passed,
    #[default]
    Failed,
    /// The test was ignored. Contains the reason, which may be empty.
    Ignored(String),
}

#[derive(Debug, Default)]
pub struct Outcome {
    pub name: String,
    /// The result of the test function. This is not always the scenario's verdict: a test may expect its scenario to
    /// fail, or have no scenario at all.
    pub status: Status,
    /// The test's description, or `None` if no scenario has started yet.
    pub about: Option<RunRecord>,
    /// The run that is in progress, if any.
    pub running: Option<Running>,
    /// The seeds that have been started, except those of hunts and explorations, which do not stand for one run.
    pub seeds: Vec<Seed>,
    /// How the test was run, such as `on seed 0x5eed`, unless its runs include the default ones.
    pub other_runs: Option<String>,
    /// `true` if the test passed the requested seeds, and then failed a remembered one.
    pub fails_remembered_seed: bool,
    /// The number of remembered seeds that ran, once the test had passed the requested ones. Some may be among those.
    pub remembered_seeds: usize,
    /// The result lines of the scenarios that passed, one per scenario, including their measurements.
    pub passes: String,
    /// The names of the columns in `passes`.
    pub header: Option<String>,
    pub failed: Option<Failed>,
    /// `true` if a scenario has started but has no verdict yet. If this is still set when the test ends, the harness
    /// has failed.
    pub lacks_verdict: bool,
    pub habit: Option<Remark>,
    pub violation: Option<ViewViolation>,
    /// The last part of the worker's output. If a scenario failed, this covers only its last run.
    pub printed: String,
    pub took: Duration,
    /// The mean CPU time per seed, in seconds. It is 0 unless a scenario passed.
    pub seconds_per_seed: f64,
}

impl Outcome {
    pub fn new(name: &str, status: Status) -> Outcome {
        Outcome { name: name.to_owned(), status, ..Outcome::default() }
    }

    /// Returns `true` if the test failed because of the harness or the machine, rather than the solution.
    pub fn is_harness_error(&self) -> bool {
        let is_testers = |failed: &Failed| failed.record.verdict == Verdict::Tester;
        self.status == Status::Failed
            && (self.lacks_verdict || self.failed.as_ref().is_some_and(is_testers))
    }

    pub fn add(&mut self, event: Event) {
        match event {
            Event::Began(_) => self.lacks_verdict = true,
            Event::Passed { .. } | Event::Failed(_) => self.lacks_verdict = false,
            _ => {}
        }
        match event {
            Event::Began(about) => (self.about, self.failed) = (Some(*about), None),
            Event::OtherRuns(phrase) => self.other_runs = Some(phrase),
            Event::Seed(running) => {
                self.seeds.extend((!running.is_open_ended).then_some(running.seed));
                self.running = Some(running);
            }
            Event::Passed { line, header } => {
                self.passes += &line;
                self.header = header;
            }
            Event::Failed(failed) => (self.failed, self.running) = (Some(*failed), None),
            Event::Shrunk { shrunk, replay } => {
                if let Some(failed) = &mut self.failed {
                    (failed.record.shrunk, failed.replay) = (Some(shrunk), Some(replay));
                }
            }
            Event::Progress(line) => terminal::progress(&line),
            Event::SecondsPerSeed(seconds) => self.seconds_per_seed = seconds,
            Event::Ended | Event::Idle => self.running = None,
            Event::Skipped(reason) => self.status = Status::Ignored(reason),
            Event::Habit(remark) => self.habit = self.habit.take().max(Some(remark)),
            Event::Violation(violation) => _ = self.violation.get_or_insert(violation),
            Event::Said { text, key } => terminal::remark(&text, key.as_deref()),
        }
    }

    /// Builds a failure for the run that was in progress when the worker died, or returns `None` if no run was in
    /// progress. `how` describes how the process ended.
    pub fn death(&self, how: &str, culprit: Culprit) -> Option<Failed> {
        let Running { seed, rerun, .. } = self.running.as_ref()?;
        let mut record = self.about.clone()?;
        record.seed = *seed;
        mark_missing(&mut record, how, culprit, rerun);
        if !abort::explain(&mut record, &self.printed)
            && let Some(line) = self.printed.trim_end().lines().next_back()
        {
            let line = words::clip(line, 400);
            record.report.as_mut()?.observed = format!("{how}. Last line of output:\n{line}");
        }
        let which = format!("LAB_SEED={seed}");
        Some(Failed { record, which, place: None, replay: None, pending: None })
    }

    /// Returns the test's result lines in the style of the Go labs: `Test (3A): title ... Passed`, or `Failed`.
    pub fn lines(&self) -> String {
        let Some(Failed { record, which, .. }) = &self.failed else { return self.passes.clone() };
        format!(
            "{}{}\n",
            self.passes,
            wrap(&format!("{} ... Failed -- {which}", record.heading()), 2)
        )
    }
}

/// The party to blame when a worker ends without a verdict.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Culprit {
    Solution,
    /// Another program killed the worker, or the worker could not start its test.
    Environment,
}

const NOT_EVALUATED: &str = "this is a harness error, not a verdict on your code. Check that the machine has free \
                             memory, and run the test again";

/// Returns `true` if [`mark_missing`] blamed the environment for this run.
pub fn is_disturbed(record: &RunRecord) -> bool {
    record.report.as_ref().is_some_and(|report| report.hint == NOT_EVALUATED)
}

/// Fills in the verdict and report of a blank record, for a run whose process died. `how` describes how the process
/// ended.
pub fn mark_missing(record: &mut RunRecord, how: &str, culprit: Culprit, rerun: &str) {
    let hint = match culprit {
        Culprit::Solution => {
            "check for code that ends or stalls the whole process: exit, abort, infinite \
             recursion, or a panic in a destructor"
        }
        Culprit::Environment => NOT_EVALUATED,
    };
    let report = Report {
        title: "the process ended during a run".to_owned(),
        expected: "the process runs until the tester reaches a verdict".to_owned(),
        observed: how.to_owned(),
        hint: hint.to_owned(),
        rerun: rerun.to_owned(),
    };
    record.verdict = Verdict::Missing;
    record.signature = Some(format!("no record: {how}"));
    record.report = Some(report);
}

/// The line that replaces the score if a graded test has no verdict, because the harness or the machine has failed.
pub const NO_SCORE: &str = "No score: a test has no verdict. Run the tests again.\n";
