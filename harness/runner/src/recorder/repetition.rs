//! Repeats a run with a recorder.

use std::sync::Arc;

use labrt::sim::{self, Backend, Config, FailureKind};
use labrt::time::Duration;
use labtester::Recorder;
use labtester::report::{Report, Verdict};
use labtester::system::System;
use labtester::task::is_testers;
use raftapi::ServerId;
use timeline::Run;
use timeline::model::{BlockingLock, Event, EventKind, micros};

use super::{Tape, TapeRecorder, history, lines::Scribe, waiting};
use crate::lines::Lines;

/// The run that is repeated, and how it ended.
pub(crate) struct Subject<'a> {
    pub(crate) test: &'a str,
    pub(crate) title: &'a str,
    pub(crate) seed: String,
    pub(crate) system: System,
    pub(crate) servers: usize,
    /// The trace hash of the run that is repeated.
    pub(crate) trace: u64,
    pub(crate) failed: Option<Failed>,
}

pub(crate) struct Failed {
    pub(crate) verdict: Verdict,
    pub(crate) report: Report,
    pub(crate) at: Duration,
    pub(crate) subject: timeline::model::Subject,
}

/// Repeats the run `body` with a recorder.
pub(crate) fn record(
    config: &Config,
    subject: &Subject<'_>,
    body: impl FnOnce(Arc<dyn Recorder>) + Send + 'static,
) -> Run {
    // The run uses one thread, so that its log lines are known to be its own. The steps are the same.
    let config = Config { backend: Backend::Coroutines, ..config.clone() };
    let tape = Arc::new(Tape::new(subject.servers));
    let recorded = Arc::clone(&tape);
    let outcome = sim::run(config, move || {
        let lines = Lines(Scribe(Arc::clone(&recorded)));
        let _recording = Recording {
            tape: Arc::clone(&recorded),
            _lines: tracing::subscriber::set_default(lines),
        };
        body(Arc::new(TapeRecorder(recorded)));
    });
    let mut run = std::mem::take(&mut *tape.run.lock());
    subject.test.clone_into(&mut run.test);
    subject.title.clone_into(&mut run.title);
    run.seed.clone_from(&subject.seed);
    run.trace = format!("{:016x}", outcome.report.trace_hash);
    run.end = micros(outcome.report.virtual_time);
    let blocking_lock = outcome.report.blocking_lock.clone();
    run.blocking_lock =
        blocking_lock.map(|(until, text)| BlockingLock { until: micros(until), text });
    // Some of these tasks were gone by the time the recorder looked. Those of the tester can be part of a deadlock.
    if let Some(end) = outcome.result.as_ref().err().filter(|end| !end.tasks.is_empty()) {
        let tasks = end
            .tasks
            .iter()
            .filter(|task| end.kind == FailureKind::Deadlock || !is_testers(&task.info));
        run.waiting = tasks.filter_map(waiting).collect();
    }
    for check in &mut run.checks {
        check.to = check.to.min(run.end);
    }
    if outcome.report.trace_hash != subject.trace {
        run.gaps.push(
            "This is not the run that failed: its repetition took different steps.".to_owned(),
        );
    }
    let hidden = tape.views.lock().hidden;
    let shows_log = |event: &Event| matches!(&event.what, EventKind::State(change) if change.log.is_some() || change.base.is_some());
    // In Lab 4, the student's service gives the commands, so they are not recorded.
    let has_commands = tape.history.lock().is_some()
        || run.events.iter().any(|event| matches!(event.what, EventKind::Command { .. }));
    let hides_log = !hidden && has_commands && !run.events.iter().any(shows_log);
    if hidden {
        run.gaps
            .push("Raft::view returns None, so roles and terms are inferred from messages, and logs are unknown.".to_owned());
    } else if hides_log {
        run.gaps.push("Raft::view shows no log.".to_owned());
    }
    run.gaps.push(
        "Election timers cannot be observed. The page shows instead how long ago each server last \
         received a request."
            .to_owned(),
    );
    run.verdict = subject.failed.as_ref().map(verdict_of);
    if hidden || hides_log {
        tape.saves.lock().repeat_restarts(subject.system, &mut run);
    }
    if !hidden {
        tape.saves.lock().read_into(subject.system, &mut run);
    }
    let clients = tape.history.lock().take();
    if let Some(clients) = clients {
        history::add(&clients.history(), &tape.deliveries.lock().commands, &mut run);
    }
    if hidden {
        timeline::add_derived_states(&mut run);
    } else if hides_log {
        run.derived = (0..run.servers).collect();
    }
    // This comes last, because the steps above refer to events by their index.
    let blocked = tape.views.lock().blocked(run.end);
    for (server, since, until) in blocked {
        let place = run.events.partition_point(|event| event.at <= since);
        let what = EventKind::Closed { until };
        run.events.insert(place, Event { at: since, server: Some(server.0), task: None, what });
    }
    run
}

fn verdict_of(Failed { verdict, report, at, subject }: &Failed) -> timeline::model::FailureReport {
    let Report { title, expected, observed, hint, rerun } = report.clone();
    let (kind, at, subject) = (*verdict, micros(*at), subject.clone());
    timeline::model::FailureReport { kind, title, expected, observed, hint, rerun, at, subject }
}

/// Records log lines until it is dropped. It must not outlive the run.
struct Recording {
    tape: Arc<Tape>,
    _lines: tracing::subscriber::DefaultGuard,
}

impl Drop for Recording {
    fn drop(&mut self) {
        let servers = self.tape.run.lock().servers;
        (0..servers).for_each(|server| self.tape.look(ServerId(server)));
        self.tape.look_at_tasks();
        let rafts: Vec<_> = self.tape.views.lock().rafts.iter_mut().map(Option::take).collect();
        drop(rafts);
    }
}
