//! Runs this binary's selected tests in parallel, and shows their progress.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};
use std::{env, io, thread};

use labrecord::{Seed, Verdict};
use labrun::Settings;
use labscan::test_names;
use labsupervisor::arguments::{Arguments, Format, NO_SUPERVISOR};
use labsupervisor::event::Session;
use labsupervisor::loops::Loops;
use labsupervisor::outcome::{Outcome, Status};
use labsupervisor::pinned::Pinned;
use labsupervisor::{process, terminal, variables, worker};

use crate::attempt::Supervisor;
use crate::course::{read_course, read_labs};
use crate::exit::{Conclusion, Result};
use crate::functions::TestFn;
use crate::global_state::Sharing;
use crate::manifests;
use crate::pool::Pool;
use crate::recheck::Recheck;
use crate::scoring::Scoring;
use crate::{dispatch, formats, global_state, history, summary};

/// How often the progress line is updated.
const TICK: Duration = Duration::from_millis(250);

/// When the output has no live progress line, as in a pipe, progress is printed after this long without a verdict.
const SILENCE: Duration = Duration::from_secs(30);

/// A limit on the total time spent in tests that hung or exceeded their budgets. Once the limit is reached, no more
/// tests are started. The limit applies only if there are at least three such tests and no test has passed.
const HOPELESS: Duration = Duration::from_secs(30);

/// Returns `true` if the tests run in this process instead of in workers. Debugging requires this, because a debugger
/// sees only this process and needs to handle Ctrl-C itself.
pub(crate) fn runs_in_process(arguments: &Arguments) -> bool {
    variables::is_set("LAB_STOP")
        || env::var_os(NO_SUPERVISOR).is_some()
        || arguments.has("force-run-in-process")
        || process::is_debugged()
}

/// Runs the tests in worker processes started from `binary`, or in this process if `binary` is `None`.
pub(crate) fn run(
    tests: &[&'static TestFn],
    arguments: &Arguments,
    settings: &Settings,
    binary: Option<&Pinned>,
) -> Result<Conclusion> {
    let began = Instant::now();
    let is_in_process = binary.is_none();
    let program = binary.map_or_else(env::current_exe, |binary| Ok(binary.path().to_owned()));
    // The binary's path is unavailable in the grader's sandbox, but an empty path is harmless there. Scoring uses the
    // path only if it finds the course's files, and the sandbox hides those too.
    let program = program.unwrap_or_default();
    let course = read_course();
    manifests::check(&course, tests)?;
    let scoring = Arc::new(match Scoring::prepare(course, tests, &program) {
        // Scoring may have to start a worker, which can be impossible under an emulator.
        Err(error) if is_in_process => {
            terminal::err(&terminal::fit(&format!("warning: using the default points: {error}\n")));
            Scoring::plain(read_labs())
        }
        prepared => prepared?,
    });
    if is_in_process {
        let scoring = Arc::clone(&scoring);
        worker::score_with(Box::new(move |outcome| scoring.points_of(outcome)));
    }
    let stop =
        if is_in_process { Arc::new(AtomicBool::new(false)) } else { process::stop_at_signals()? };
    if !is_in_process && env::var_os("CARGO").is_some() {
        terminal::expect_prompt_at_interrupt()?;
    }
    dispatch::stop_with_the_first_program(&stop);
    let cores_per_test = arguments.threads.div_ceil(tests.len().max(1));
    // Decide whether a process may be shared: by a test's parallel seeds if there are spare cores, and otherwise by
    // consecutive tests. Shared output cannot be shown test by test. And a test is rerun if its parallel seeds kill the
    // worker, which would write its records a second time.
    let sharing = if cores_per_test > 1 { Sharing::Seeds } else { Sharing::Tests };
    let may_share = arguments.hides_output()
        && settings.records.is_none()
        && !is_in_process
        && !scoring.warning.has_findings
        && !global_state::may_be_used(tests, &scoring.course, sharing);
    let may_reuse = may_share && sharing == Sharing::Tests && !labrun::runs_alone(settings);
    let session = Session {
        includes_ignored: arguments.has("include-ignored"),
        spare_cores: if may_share { cores_per_test - 1 } else { 0 },
        first_test: None,
        filters: arguments.filters.clone(),
        is_alone: tests.len() == 1,
        is_captured: arguments.captures() && !is_in_process,
        columns: terminal::columns(),
        has_colours: terminal::has_colours(),
    };
    let supervisor = Supervisor {
        program,
        session,
        records: settings.records.as_deref(),
        loops: Loops::default(),
        pool: if may_reuse { Pool::new(tests, &scoring.course) } else { Pool::default() },
        stop: &stop,
    };
    labrun::log::prepare(settings)?;

    let slots = if is_in_process || labrun::runs_alone(settings) { 1 } else { arguments.threads };
    let mut schedule = Schedule {
        supervisor: &supervisor,
        recheck: &Recheck::new(settings),
        scoring: &scoring,
        arguments,
        is_in_process,
        waiting: in_order(tests, arguments, slots),
        running: Vec::new(),
        outcomes: Vec::new(),
        began,
    };
    formats::begin(tests.len(), arguments);
    schedule.run(slots)?;
    supervisor.pool.close();

    let reason = schedule.reason_to_stop();
    let mut outcomes = schedule.outcomes;
    let mut left_out: Vec<&str> = tests.iter().map(|test| test.name()).collect();
    left_out.retain(|name| outcomes.iter().all(|outcome| outcome.name != *name));
    formats::end(&outcomes, tests.len(), began.elapsed(), arguments)?;
    if is_in_process {
        // Each test has printed its own report and points.
        terminal::err(&terminal::fit(&scoring.warning.text));
        if tests.iter().any(|test| !labrun::remembered().seeds(test.name()).is_empty()) {
            terminal::err("note: remembered seeds are not run in a single process\n");
        }
    } else {
        summary::print(
            &mut outcomes,
            &supervisor,
            &scoring,
            &summary::left_out(&left_out, reason),
            arguments,
        );
    }
    let has = |status| outcomes.iter().any(|outcome: &Outcome| outcome.status == status);
    Ok(if has(Status::Failed) || !left_out.is_empty() {
        Conclusion::Failed
    } else if has(Status::Passed) || arguments.has("bench") {
        Conclusion::Passed
    } else {
        Conclusion::AllIgnored
    })
}

/// Returns the tests in the order in which they start.
///
/// Tests that failed last time come first, because the student is waiting for their verdicts. The others follow the
/// course part by part, and the ungraded ones come last, in the given order. With several slots, a part's slow tests
/// start early, so that none is left running alone at the end.
fn in_order(
    tests: &[&'static TestFn],
    arguments: &Arguments,
    slots: usize,
) -> VecDeque<&'static TestFn> {
    let mut tests = tests.to_vec();
    match arguments.shuffle_seed {
        Some(seed) => tests.sort_by_key(|test| Seed::derived(test.name(), seed)),
        None => tests.sort_by_cached_key(|test| {
            let last_time = history::of(test.name());
            let part = test_names::crate_and_part(test.name()).map(|(_, part)| part);
            let slowest_first = (slots > 1).then_some(Reverse(last_time.took));
            let place = part.map(|_| (test.file, test.line));
            (!last_time.has_failed, part.is_none(), part, slowest_first, place)
        }),
    }
    tests.into()
}

struct Schedule<'a, 'stop> {
    supervisor: &'a Supervisor<'stop>,
    recheck: &'a Recheck,
    scoring: &'a Scoring,
    arguments: &'a Arguments,
    is_in_process: bool,
    waiting: VecDeque<&'static TestFn>,
    /// The names of the running tests, oldest first.
    running: Vec<&'static str>,
    outcomes: Vec<Outcome>,
    began: Instant,
}

impl Schedule<'_, '_> {
    /// Runs up to `slots` tests at a time, and prints each verdict as it arrives.
    fn run(&mut self, slots: usize) -> io::Result<()> {
        let Schedule { supervisor, recheck, arguments, is_in_process, .. } = *self;
        let verdict = move |test: &TestFn| {
            let status = match test.why_ignored(arguments) {
                Some(reason) => Status::Ignored(reason.to_owned()),
                None if !is_in_process => return recheck.verdict(supervisor, test.name()),
                None if test.call() => Status::Passed,
                None => Status::Failed,
            };
            Ok(Some(Outcome::new(test.name(), status)))
        };

        let (sender, verdicts) = mpsc::channel();
        thread::scope(|scope| {
            loop {
                while self.running.len() < slots
                    && self.reason_to_stop().is_none()
                    && let Some(test) = self.waiting.pop_front()
                {
                    formats::started(test.name(), arguments);
                    self.running.push(test.name());
                    let sender = sender.clone();
                    scope.spawn(move || drop(sender.send((test.name(), verdict(test)))));
                }
                if self.running.is_empty() {
                    return Ok(());
                }

                let (name, outcome) = self.wait_for(&verdicts);
                self.running.retain(|other| *other != name);
                if let Some(outcome) = outcome? {
                    history::note(&outcome);
                    let is_optional = self.scoring.is_optional(&outcome);
                    formats::verdict(&outcome, is_optional, arguments);
                    self.outcomes.push(outcome);
                }
            }
        })
    }

    /// Waits for the next verdict, showing progress in the meantime.
    fn wait_for<T>(&self, verdicts: &mpsc::Receiver<T>) -> T {
        // A live progress line would overwrite any unterminated line printed by a test or by the terse format.
        let has_own_line = terminal::columns().is_some()
            && self.supervisor.session.is_captured
            && self.arguments.format != Format::Terse;
        loop {
            let done = self.outcomes.len();
            let all = done + self.running.len() + self.waiting.len();
            let line = || {
                let seconds = self.began.elapsed().as_secs();
                format!("{done} of {all} tests done after {seconds} s; running {}", self.running[0])
            };
            if has_own_line {
                terminal::progress(&line());
            }
            match verdicts.recv_timeout(if has_own_line { TICK } else { SILENCE }) {
                Ok(verdict) => return verdict,
                Err(_) if has_own_line || self.is_in_process => {}
                Err(_) => terminal::err(&terminal::fit(&(line() + "\n"))),
            }
        }
    }

    /// Returns the reason to stop starting tests, if there is one. The text is printed after the word "since".
    fn reason_to_stop(&self) -> Option<&'static str> {
        let has = |status| self.outcomes.iter().any(|outcome: &Outcome| outcome.status == status);
        if self.supervisor.stop.load(Ordering::Relaxed) {
            return Some("the tests were interrupted");
        }
        if self.arguments.has("fail-fast") && has(Status::Failed) {
            return Some("--fail-fast stops at the first failure");
        }
        // If `LAB_RECORDS` is set, continue even when the tests look hopeless. That file needs a record for every test.
        let is_hopeless = self.supervisor.records.is_none() && is_hopeless(&self.outcomes);
        is_hopeless.then_some("no test has passed, and several hung or exceeded their budgets")
    }
}

fn is_hopeless(outcomes: &[Outcome]) -> bool {
    let hangs = |outcome: &&Outcome| {
        let verdict = outcome.failed.as_ref().map(|failed| failed.record.verdict);
        matches!(verdict, Some(Verdict::Stuck | Verdict::Budget | Verdict::Missing))
    };
    let wasted: Vec<Duration> = outcomes.iter().filter(hangs).map(|outcome| outcome.took).collect();
    let has_a_pass = outcomes.iter().any(|outcome| outcome.status == Status::Passed);
    !has_a_pass && wasted.len() >= 3 && wasted.iter().sum::<Duration>() >= HOPELESS
}

#[cfg(test)]
mod tests {
    use labrecord::{About, Record, RunRecord};
    use labsupervisor::event::{Event, Running};
    use labsupervisor::outcome::Culprit;

    use super::*;

    fn hung(seconds: u64) -> Outcome {
        let (test, lab, part, title, rerun) = Default::default();
        let blank = Record::new(&About { test, lab, part, title, points: 1 }, Seed(0));
        let mut outcome = Outcome::default();
        outcome.add(Event::Began(Box::new(RunRecord::new(blank))));
        outcome.add(Event::Seed(Running { seed: Seed(1), rerun, is_open_ended: false }));
        Outcome {
            failed: outcome.death("too late", Culprit::Solution),
            took: Duration::from_secs(seconds),
            ..outcome
        }
    }

    #[test]
    fn tests_are_left_out_only_if_all_hang_and_that_is_slow() {
        assert!(is_hopeless(&[hung(10), hung(10), hung(10)]));
        assert!(!is_hopeless(&[hung(3), hung(1), hung(1)]));
        assert!(!is_hopeless(&[hung(300)]));
        assert!(!is_hopeless(&[hung(10), hung(10), hung(10), Outcome::new("", Status::Passed)]));
    }
}
