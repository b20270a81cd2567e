//! Runs one test in a worker process, either to get its verdict or to explain its failure.

use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use labrecord::{DoesNotRepeat, Order, Seed, Verdict};
use labsupervisor::clock::{LONGEST_SEED, Stopwatch};
use labsupervisor::event::{Event, Failed, Job, Pending, Running, Session};
use labsupervisor::loops::{Loops, Watch};
use labsupervisor::outcome::{Culprit, Outcome, Status};
use labsupervisor::process::{End, Limits, Worker};
use labsupervisor::worker::{NEXT_TEST, quotable};
use labsupervisor::{abort, arguments, terminal};

use crate::dispatch::PASSED_ON;
use crate::exit::{FAILED, PASSED, io_error};
use crate::pool::Pool;

/// The maximum number of bytes of a test's output to keep. If there is more, the end is kept.
const PRINT_KEPT: u64 = 1 << 20;

const DIED_ONCE: &str = "the test passed when it was rerun, and the seed below may be that of another run in the same \
    process. The likely cause is a static, or randomness that the seed does not decide. To find the first step that differs:";

pub(crate) struct Supervisor<'a> {
    pub(crate) program: PathBuf,
    pub(crate) session: Session,
    /// The file that run records are appended to, if `LAB_RECORDS` is set.
    pub(crate) records: Option<&'a Path>,
    pub(crate) loops: Loops,
    pub(crate) pool: Pool<'a>,
    pub(crate) stop: &'a AtomicBool,
}

/// What a worker is asked to do.
#[derive(Clone, Copy)]
pub(crate) enum Task {
    /// Run the test as the user has requested.
    Requested,
    /// Run the test on a remembered seed, as that seed's `rerun` command would.
    Remembered(Seed),
    /// Rerun a seed that has just failed, and explain the failure.
    Explain(Seed),
}

/// Where a worker's output and messages are shown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Audience {
    /// The output is shown to the user, subject to the output capture options.
    User,
    /// The output is captured and used only in the report. This variant is for reruns, because the user has already
    /// seen the original run's output.
    Report,
}

impl<'a> Supervisor<'a> {
    /// Runs a test. Returns `None` if it was interrupted before reaching a verdict.
    pub(crate) fn verdict(&self, test: &str, task: Task) -> io::Result<Option<Outcome>> {
        let mut watch = Watch::new(Some(&self.loops));
        let Some(mut first) = self.attempt(test, task, &mut watch, Audience::User)? else {
            return Ok(None);
        };
        let is_in_doubt = match &first.failed {
            Some(Failed { record, pending: Some(Pending::Confirmation), .. }) => {
                !watch.accepts(record)
            }
            // If the worker died while it was running several seeds in parallel, we cannot tell which seed killed it.
            Some(Failed { record, .. }) => {
                record.verdict == Verdict::Missing && self.session.spare_cores > 0
            }
            None => false,
        };
        if !is_in_doubt {
            return Ok(Some(first));
        }

        let Some(second) = self.attempt(test, task, &mut watch, Audience::Report)? else {
            return Ok(None);
        };
        let lost = first.failed.as_mut().filter(|failed| failed.record.verdict == Verdict::Missing);
        if second.failed.is_none()
            && let Some(Failed { record, .. }) = lost
        {
            // The first worker died, but the rerun passed. If the OS killed that worker or an allocation failed, the
            // parallel seeds may just have needed too much memory, so print a warning. Any other death fails the test.
            if !first.lacks_verdict && !record.is_out_of_memory() {
                let compare = format!("LAB_CHECK=determinism cargo test {test} -- --exact");
                record.does_not_repeat = Some(DoesNotRepeat::new(DIED_ONCE.to_owned(), compare));
                return Ok(Some(first));
            }
            let how = record.report.as_ref().map_or("", |report| &report.observed);
            let warning = format!("warning: {test} passed only when rerun. First attempt: {how}\n");
            terminal::err(&terminal::fit(&warning));
        } else if second.failed.is_none() && !self.session.is_captured {
            let note = format!("note: {test} hung and was rerun, so its output is incomplete\n");
            terminal::err(&terminal::fit(&note));
        }
        // If the first attempt seemed to be in an infinite loop, the second attempt shows whether it really was. Pass
        // the second attempt's record to `watch`. If the loop is confirmed, other tests that get stuck in the same
        // place can skip their own second attempt.
        if let Some(record) =
            second.failed.as_ref().map(|failed| &failed.record).or(second.about.as_ref())
        {
            watch.accepts(record);
        }
        Ok(Some(second))
    }

    /// Analyses a failed run by shrinking and recording it in a new worker. Does nothing if the run has already been
    /// analysed.
    ///
    /// The verdict never changes, even if the analysis fails. If output is being captured, `printed` is replaced by the
    /// output of the run that the new report describes.
    pub(crate) fn explain(&self, test: &str, failed: &mut Failed, printed: &mut String) {
        let Some(Pending::Explanation(warning)) = failed.pending.take() else { return };
        let task = Task::Explain(failed.record.seed);
        let cause = match self.attempt(test, task, &mut Watch::new(None), Audience::Report) {
            Ok(None) => return,
            Err(error) => error.to_string(),
            Ok(Some(again)) => match again.failed {
                Some(explained) if explained.record.trace == failed.record.trace => {
                    if self.session.is_captured {
                        *printed = again.printed;
                    }
                    *failed = explained;
                    return;
                }
                Some(lost) if lost.record.verdict == Verdict::Missing => {
                    lost.record.base.report.map_or_default(|report| report.observed)
                }
                None if again.status == Status::Failed => again.printed,
                _ => {
                    failed.record.does_not_repeat = Some(warning);
                    return;
                }
            },
        };
        failed.record.warnings.push(format!("the analysis did not finish: {}", cause.trim_end()));
    }

    fn attempt(
        &self,
        test: &str,
        task: Task,
        watch: &mut Watch,
        audience: Audience,
    ) -> io::Result<Option<Outcome>> {
        let worker = self.start(test, task, watch, audience)?;
        let Some((mut outcome, end)) = self.follow(worker, test, audience) else { return Ok(None) };
        let Some(end) = end else { return Ok(Some(outcome)) };
        // The cause of an abort appears only in the worker's output. If the output was not captured, rerun the seed
        // with capturing on.
        let is_unread = audience == Audience::User && !self.session.is_captured;
        if is_unread
            && matches!(end, End::Ended(_))
            && !end.is_from_outside()
            && let Some(Running { seed, is_open_ended: false, .. }) = outcome.running
            && let worker = self.start(test, Task::Explain(seed), watch, Audience::Report)?
            && let Some((again, Some(same_end))) = self.follow(worker, test, Audience::Report)
            && same_end == end
        {
            outcome.printed = again.printed;
        }
        self.settle(&mut outcome, task, &end)?;
        if is_unread && outcome.failed.is_some() {
            outcome.printed.clear();
        }
        Ok(Some(outcome))
    }

    /// Starts the test in an idle worker if it may, and otherwise in a new one.
    fn start(
        &self,
        test: &str,
        task: Task,
        watch: &mut Watch,
        audience: Audience,
    ) -> io::Result<Worker<'a>> {
        let mut command = Command::new(&self.program);
        // Pass `LAB_SUPERVISOR` as an argument rather than an environment variable, so that programs started by the
        // test do not inherit it.
        command.arg("LAB_SUPERVISOR=session").envs(arguments::variables()).env_remove(PASSED_ON);
        watch.prepare(&mut command);
        let is_pooled = audience == Audience::User && self.pool.admits(test);
        let (mut seeds, mut assigned) = (Vec::new(), test.to_owned());
        match task {
            Task::Requested => {}
            Task::Remembered(seed) if is_pooled => assigned = format!("{test} LAB_SEED={seed}"),
            // Scripts compute points from the records, so only the requested seeds get one.
            Task::Remembered(seed) => {
                command.env("LAB_SEED", seed.to_string()).env_remove("LAB_RECORDS");
            }
            Task::Explain(seed) => seeds.push(seed),
        }

        let mut session = self.session.clone();
        if audience == Audience::Report {
            (session.is_captured, session.spare_cores) = (true, 0);
            command.env_remove(Order::PATIENCE_MS);
        } else if is_pooled {
            if let Some(worker) = self.pool.assign(&assigned) {
                return Ok(worker);
            }
            session.first_test = Some(assigned);
        }
        let limits = self.limits(if session.is_captured { PRINT_KEPT } else { 0 });
        Worker::start(command, &[test.to_owned()], &Job::new(seeds, Some(session))?, &limits)
            .map_err(|error| io_error("start", &self.program, &error))
    }

    fn limits(&self, print: u64) -> Limits<'a> {
        Limits { wall: LONGEST_SEED, print, stop: self.stop }
    }

    /// Waits for a worker to finish its test. Returns the outcome, and how the worker ended unless it has passed and
    /// gone back to the pool. Returns `None` if the worker was interrupted before it reported a failure.
    fn follow(
        &self,
        mut worker: Worker<'a>,
        test: &str,
        audience: Audience,
    ) -> Option<(Outcome, Option<End>)> {
        let began = Stopwatch::start();
        let mut outcome = Outcome::new(test, Status::Failed);
        let end = loop {
            let is_limited = outcome.running.as_ref().is_some_and(|seed| !seed.is_open_ended);
            worker.allow(if is_limited { LONGEST_SEED } else { Duration::MAX });
            match worker.receive() {
                Ok(Event::Said { key: None, .. }) if audience == Audience::Report => {}
                // Workers are reused only if the output of a passing test is not shown.
                Ok(Event::Idle) => {
                    self.pool.keep(worker);
                    pass(&mut outcome);
                    return Some((Outcome { took: began.elapsed(), ..outcome }, None));
                }
                Ok(event) => outcome.add(event),
                Err(end) => break end,
            }
        };
        let token = worker.token().to_owned();
        let printed = quotable(&worker.finish());
        if end == End::Stopped && outcome.failed.is_none() {
            return None;
        }

        outcome.took = began.elapsed();
        let of_this_test = printed.rsplit(&format!("{token}{NEXT_TEST}")).next();
        let runs = of_this_test.unwrap_or_default().split(&token);
        outcome.printed = if outcome.failed.is_some() || outcome.running.is_some() {
            runs.last().unwrap_or_default().to_owned()
        } else {
            runs.collect()
        };
        Some((outcome, Some(end)))
    }

    /// Determines a test's verdict from the way its process ended.
    fn settle(&self, outcome: &mut Outcome, task: Task, end: &End) -> io::Result<()> {
        let how = &end.words(&self.limits(0));
        let has_code =
            |code: u8| matches!(end, End::Ended(status) if status.code() == Some(code.into()));
        let culprit = if end.is_from_outside() { Culprit::Environment } else { Culprit::Solution };
        if let Some(death) = outcome.death(how, culprit) {
            outcome.lacks_verdict = culprit == Culprit::Environment;
            if let Some(file) = self.records.filter(|_| !matches!(task, Task::Remembered(_))) {
                death.record.append_to(file).map_err(|error| io_error("write", file, &error))?;
            }
            outcome.failed = Some(death);
            abort::remove_message(&mut outcome.printed);
        } else if has_code(PASSED) {
            pass(outcome);
            return Ok(());
        } else if !has_code(FAILED) {
            if let Some(failed) = &mut outcome.failed {
                if !matches!(failed.pending, Some(Pending::Fields)) {
                    failed.record.warnings.push(format!("the analysis did not finish: {how}"));
                }
            } else {
                outcome.lacks_verdict |= culprit == Culprit::Environment;
                outcome.printed.extend([how, "\n"]);
            }
        }
        outcome.status = Status::Failed;
        Ok(())
    }
}

fn pass(outcome: &mut Outcome) {
    // A test function may expect its scenario to fail. The function then passes even though the scenario reported a
    // failure, so discard the report.
    outcome.failed = None;
    if outcome.status == Status::Failed {
        outcome.status = Status::Passed;
    }
}
