//! The checks that apply to every job: the output is correct, healthy workers do not fail, the job finishes, and the
//! workers exit.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use labrt::{sim, time};
use labworld::text::{at, span};
use labworld::{Failure, ServerId};

use super::{COORDINATOR, Job, POLL, WORKERS_EXIT};
use crate::files::WorkerError;
use crate::journal::{ATTEMPTS, FILE, Journal};
use crate::output::{Difference, Flaw};

/// How long a job may be idle before it counts as stuck. A job is idle when no `map` call, `reduce` call or fault is in
/// progress.
///
/// A coordinator may need 20 s to reassign a task, if it checks a 10 s timeout only every 10 s. The remaining 10 s
/// allow for a slow worker.
const PATIENCE: Duration = Duration::from_secs(30);

impl Job {
    fn difference(&self) -> Option<Difference> {
        self.expected.difference(&self.plan, &self.volume)
    }

    /// Checks that the output matches a sequential run. `event` describes what has just happened on `server`, and is
    /// quoted in the report.
    pub(super) fn expect_output(&self, event: &str, server: ServerId) {
        let Some(Difference { flaw, file, text }) = self.difference() else { return };
        let title = match &flaw {
            _ if self.is_done() => "the output is damaged after the job is done",
            Flaw::Absent if server == COORDINATOR => {
                "the job is done, but an output file is missing"
            }
            Flaw::Absent => "a worker exits while an output file is missing",
            Flaw::Doubled(_) => "the output has the pairs of an input twice",
            Flaw::Omitted(_) => "the output lacks the pairs of an input",
            Flaw::Incomplete => "the output lacks lines",
            Flaw::Wrong => "the output has a wrong line",
        };
        let mut failure = Failure::safety(title).about(&file);
        if let Flaw::Doubled(input) | Flaw::Omitted(input) = &flaw {
            failure = failure.about(input);
        }
        let (origin, hint) = self.origin(&file);
        let failure = failure
            .hint(hint)
            .expected(
                "the output matches a sequential run from the moment `done` returns true or a \
                 worker exits",
            )
            .observed(format!("{event} {}; then {text}.\n{origin}", at(sim::elapsed())))
            .servers(self.hit_and(server));
        // If a worker exits while an output file is missing, the other workers may still finish the job. Such an exit
        // therefore violates only the `WORKERS_EXIT` requirement. Any other flaw fails the run immediately.
        let is_early_exit =
            matches!(flaw, Flaw::Absent) && server != COORDINATOR && !self.is_done();
        if !is_early_exit {
            failure.raise();
        }
        self.world
            .report_violation(WORKERS_EXIT, failure)
            .unwrap_or_else(|failure| failure.raise());
    }

    /// Says where the contents of a wrong output file came from. Returns a hint too if a file was missing.
    fn origin(&self, file: &str) -> (String, &'static str) {
        const MISSED: &str = "whether that missing file was needed. If so: was it removed too early, or not written yet? \
            And why did the worker go on without it?";
        let (files, calls) = (self.files.lock(), self.calls.lock());
        let (change, missed) = files.last_change(file);
        let wrong = calls.iter().find(|call| call.is_foreign());
        let wrong =
            wrong.map(|call| format!("Wrong arguments: {}, {}", at(call.began), call.sentence()));
        let hint = if missed.is_some() && wrong.is_none() { MISSED } else { "" };
        let lines = [Some(change), missed.map(str::to_owned), wrong];
        (lines.into_iter().flatten().collect::<Vec<_>>().join(".\n"), hint)
    }

    pub(super) fn before_exit(self: &Arc<Job>, worker: ServerId, result: io::Result<()>) {
        // A missing file is not always the worker's fault. The tester may have paused the worker just as it was given a
        // task. During the pause, a delayed report of an earlier attempt can complete that task, after which the
        // task's input files may be deleted.
        let is_missing =
            result.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::NotFound);
        let last = self.files.lock().last_of(worker);
        let is_outdated =
            is_missing && self.faults.lock().has_paused && matches!(last, Some((_, true)));
        let is_hit = self.faults.lock().hit.contains(&worker) || is_outdated;
        // Once the output is complete, returning an error is an acceptable way to exit. Until then, the job may still
        // need the worker.
        let Some(error) = result.err().filter(|_| is_hit || self.difference().is_some()) else {
            let event = format!("{worker} exited");
            return self.expect_output(&event, worker);
        };
        let error = WorkerError { worker, at: sim::elapsed(), error, last };
        if !is_hit {
            let (row, observed) = self.describe_error(error);
            Failure::safety("a worker fails")
                .about(row)
                .expected("the files that a healthy worker needs exist and are complete")
                .observed(observed)
                .servers(self.hit_and(worker))
                .raise();
        }
        // A fault or a pause has affected this worker, so other workers may have finished its task and removed the
        // files that it needed. Treat the error like a crash, and restart the worker.
        self.files.lock().excused = Some(error);
        let job = Arc::clone(self);
        self.tester.spawn(move || {
            time::sleep(POLL);
            if !job.is_done() {
                job.group().revive(worker);
                job.group().connect(worker);
            }
        });
    }

    /// Returns the servers whose faults and messages a failure report should quote: every worker that has had a fault,
    /// followed by `server`.
    fn hit_and(&self, server: ServerId) -> Vec<ServerId> {
        self.faults
            .lock()
            .hit
            .iter()
            .copied()
            .filter(|other| *other != server)
            .chain([server])
            .collect()
    }

    /// Returns the timeline row that explains an error, and a sentence for the report.
    fn describe_error(
        &self,
        WorkerError { worker, at: when, error, last }: WorkerError,
    ) -> (&'static str, String) {
        let (row, last) = match last {
            Some((path, true)) => {
                self.journal.iter().for_each(|journal| journal.show_file(&path));
                (FILE, format!("It last used {}", path.display()))
            }
            Some((path, false)) => {
                self.journal.iter().for_each(Journal::end_all);
                (
                    ATTEMPTS,
                    format!(
                        "It last used {}, which nobody has written in this job",
                        path.display()
                    ),
                )
            }
            None => ("", "It has used no file".to_owned()),
        };
        (row, format!("{worker} returned an error {}: {error}. {last}", at(when)))
    }

    /// Returns how long the job has had no `map` call, `reduce` call or fault in progress.
    fn idle(&self) -> Duration {
        let idle = sim::elapsed().saturating_sub(*self.active_at.lock());
        if self.faults.lock().busy.is_empty() { idle } else { Duration::ZERO }
    }

    pub(super) fn expect_done(&self) {
        // `most` is the limit on task attempts. It allows each fault to waste one or two attempts.
        // `patience` is the limit on idle time. It grows with the number of reduce tasks, because a task without keys
        // takes time but never calls `reduce`.
        let most = 3 * (self.plan.inputs.len() + self.plan.reduces + 2 * self.plan.faults.len());
        let patience =
            PATIENCE + Duration::from_secs(3) * u32::try_from(self.plan.reduces).expect("a few");
        while !self.is_done() {
            let begun = self.begun.lock().len();
            let problem = if self.idle() > patience {
                format!("no worker has called map or reduce for {}", span(patience))
            } else if begun > most {
                format!(
                    "workers have turned to another input, or to keys of another output, {begun} times"
                )
            } else {
                time::sleep(5 * POLL);
                continue;
            };
            let (file, output) = match self.difference() {
                Some(Difference { file, text, .. }) => (file, text),
                None => (String::new(), "the output is complete".to_owned()),
            };
            let call = self.calls.lock().last().cloned();
            let last = call
                .as_ref()
                .map(|call| format!(".\nThe last call: {}, {}", at(call.began), call.sentence()));
            // An error that recurs long after the last fault is why the job makes no progress.
            let error =
                self.files.lock().excused.take_if(|error| error.at + patience / 2 > sim::elapsed());
            let (row, last) = match error.map(|error| self.describe_error(error)) {
                Some((row, text)) => (row.to_owned(), format!(".\n{text}")),
                None => (call.map_or_default(|call| call.task), last.unwrap_or_default()),
            };
            Failure::liveness("the job does not end")
                .expected("workers get tasks until all are finished, and then `done` returns true")
                .observed(format!("{}, {problem}; {output}{last}", at(sim::elapsed())))
                .about(&file)
                .about(&row)
                .raise();
        }
    }

    /// Waits for the workers to exit, since they can damage the output for as long as they run.
    ///
    /// Reports a worker that keeps running, but only if the job has no faults. A worker that was stalled by a fault may
    /// have missed the instruction to exit.
    pub(super) fn expect_exits(&self) {
        let (group, deadline) = (self.group(), sim::elapsed() + PATIENCE);
        let runs =
            |worker: &ServerId| group.node_if_up(*worker).is_some() && !group.has_exited(*worker);
        while let Some(worker) = group.all_but(&[COORDINATOR]).into_iter().find(runs) {
            if sim::elapsed() < deadline {
                time::sleep(5 * POLL);
            } else if self.plan.faults.is_empty() {
                let failure = Failure::liveness("a worker does not exit")
                    .expected(format!(
                        "`worker` returns within {} after the job is done",
                        span(PATIENCE)
                    ))
                    .observed(format!("{worker} is still running {}", at(sim::elapsed())))
                    .servers([worker]);
                return self
                    .world
                    .report_violation(WORKERS_EXIT, failure)
                    .unwrap_or_else(|failure| failure.raise());
            } else {
                return;
            }
        }
    }
}
