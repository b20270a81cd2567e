//! Reruns a seed with a [`Recording`] attached. Ordinary runs record nothing, and recording does not change the trace.

mod blocked;
mod exits;
mod lines;

use std::mem::DropGuard;
use std::panic::Location;
use std::sync::{Arc, OnceLock};

use lablog::lines::Lines;
use labpage::happened::{CUT_SHORT, NO_TIMEOUT, PARTIAL};
use labrecord::model::{
    Awaited, BlockingLock, Event, EventKind, FailureReport, Run, Waiting, micros,
};
use labrecord::words::SUBJECT;
use labrecord::{Seed, Verdict};
use labrt::node::LiveTask;
use labrt::place::{self, file_line};
use labrt::sim::{self, Backend, Config, FailureKind, TaskInfo};
use labworld::choices::Choices;
use labworld::names;
use labworld::recording::Recording;
use labworld::task::is_testers;

use self::exits::Exits;
use self::lines::Scribe;
use crate::run::{RunOptions, TestCase};

const DIFFERENT: &str = "This is not the run that failed: the rerun took different steps.";

impl TestCase {
    /// Reruns a seed and returns its recording. `trace` and `verdict` come from the original run.
    pub(crate) fn recording(
        &self,
        seed: Seed,
        options: &RunOptions,
        trace: u64,
        verdict: Option<&FailureReport>,
    ) -> Run {
        // Run quietly, because the original run already printed any panic. Use coroutines, so that the whole run stays
        // on one thread. Every log line on that thread then comes from this run.
        let mut config =
            Config { quiet: true, backend: Backend::Coroutines, ..self.config(seed, options) };
        let choices = Arc::new(Choices::new(options.kept.clone(), false));
        let exits = Arc::new(Exits::new(self.test.solution));
        let is_stalled = verdict.is_some_and(|verdict| verdict.kind == Verdict::Liveness);
        let case = if is_stalled { &self.observed_by(exits.clone()) } else { self };
        let body = case.body(seed, options, &Arc::default(), &choices, &Arc::default());
        let recording = Arc::new(Recording::after(options.unrecorded_steps));
        if let Some(verdict) = verdict.filter(|verdict| verdict.kind == Verdict::Stuck) {
            recording.bound(verdict.at);
            // The loop must reach its limit on calls again, although recording slows it down.
            config.patience *= 4;
        }
        let (recorded, solution) = (Arc::clone(&recording), self.test.solution);
        let scribe = Scribe { recording: Arc::clone(&recording), muted: options.muted };
        let waits = Arc::new(OnceLock::new());
        let slot = Arc::clone(&waits);
        let outcome = sim::run(config, move || {
            labrt::blame::keep_waits(slot);
            let _lines = tracing::subscriber::set_default(Lines(scribe));
            let _stop = DropGuard::new(Arc::clone(&recorded), |it| stop(&it, solution));
            body(Some(recorded));
        });

        let report = &outcome.report;
        recording.finish(|group, run| {
            run.test.clone_from(&self.name);
            self.test.title.clone_into(&mut run.title);
            run.seed = seed.to_string();
            run.trace = format!("{:016x}", report.trace_hash);
            run.end = micros(report.virtual_time);
            run.verdict = verdict.cloned();
            let lock = report.blocking_lock.clone();
            run.blocking_lock =
                lock.map(|(until, text)| BlockingLock { until: micros(until), text });
            for check in &mut run.checks {
                check.to = check.to.min(run.end);
            }
            // If the failure has a list of live tasks, build `run.waiting` from that list. The recording's own list
            // lacks the tasks that ended before the recording stopped.
            if let Some(end) = outcome.result.as_ref().err().filter(|end| !end.tasks.is_empty()) {
                // In a deadlock, include the tester's own tasks, because they can be part of it.
                let counts = |task: &&LiveTask| {
                    end.kind == FailureKind::Deadlock || is_in_lab_code(solution, task)
                };
                let tasks = end.tasks.iter().filter(counts);
                run.waiting = tasks.filter_map(|task| waiting(solution, group, task)).collect();
            }
            exits.add_to(group, run);
            waits.get().inspect(|waits| blocked::add_to(solution, waits, group, run));
            // When a check fails, it normally logs a `SUBJECT` event that names the client involved. A panic logs no
            // such event, so add one if a client panicked.
            if let Err(sim::Failure { task: Some(task), .. }) = &outcome.result
                && names::is_client(&task.node)
                && group.is_empty()
            {
                let what = EventKind::Log { topic: SUBJECT.to_owned(), text: task.node.clone() };
                run.events.push(Event { at: run.end, server: None, task: None, what });
            }
            if options.unrecorded_steps > 0 {
                run.gaps.push(PARTIAL.to_owned());
            }
            if recording.is_full() {
                run.gaps.push(CUT_SHORT.to_owned());
            }
            if report.trace_hash != trace {
                run.gaps.push(DIFFERENT.to_owned());
            }
        })
    }
}

/// Stops a recording when its scenario ends, and notes what the servers' tasks are waiting for.
fn stop(recording: &Recording, solution: &[&str]) {
    for tape in recording.tapes() {
        let tasks = tape.stop();
        let of_servers = tasks.iter().filter(|task| is_in_lab_code(solution, task));
        tape.run().waiting =
            of_servers.filter_map(|task| waiting(solution, tape.group(), task)).collect();
    }
}

/// Returns `true` if a source location is in the code under test. If the test names no solution crates, that means
/// anywhere outside the harness.
pub(crate) fn is_under_test(solution: &[&str], at: &Location<'_>) -> bool {
    if solution.is_empty() {
        place::owner(at.file()) != place::Owner::Harness
    } else {
        place::is_in_crates(at.file(), solution)
    }
}

/// Returns `true` for a server's task, or for a tester task that is blocked inside a call to a server.
fn is_in_lab_code(solution: &[&str], task: &LiveTask) -> bool {
    !is_testers(&task.info) || task.at.is_some_and(|at| is_under_test(solution, at))
}

/// Returns a task's name, or its spawn location if it is unnamed.
fn label(task: &TaskInfo) -> String {
    task.name.clone().unwrap_or_else(|| format!("from {}", file_line(task.spawned_at)))
}

/// Describes what a task is waiting for. Returns `None` unless the task is blocked and runs on a server in `group`.
fn waiting(solution: &[&str], group: &str, task: &LiveTask) -> Option<Waiting> {
    let (own_group, name) = names::split(&task.info.node);
    // Skip the harness's own polling tasks, which also run on server nodes.
    let is_polling = task.will_run && !is_under_test(solution, task.at?);
    if own_group != group || is_polling {
        return None;
    }
    let what = task.waits_for?;
    // An RPC always returns eventually, so it does not count as a wait without a timeout.
    let limit = if task.will_run || what == LiveTask::REPLY { "" } else { NO_TIMEOUT };
    let own_locks = task.holds.iter().filter(|at| is_under_test(solution, at));
    Some(Waiting {
        server: names::server(name)?.0,
        task: label(&task.info),
        what: format!("{what}{limit}"),
        awaited: match what {
            LiveTask::REPLY => Some(Awaited::Reply),
            LiveTask::CONDVAR => Some(Awaited::Condvar),
            _ => None,
        },
        at: file_line(task.at?),
        holds: own_locks.map(|at| file_line(at)).collect(),
        wants: task.wants.map(file_line),
    })
}
