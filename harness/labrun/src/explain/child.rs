//! Uses a child process to explain a failure when the test runs under libtest.
//!
//! Explaining a failure takes dozens of reruns. libtest captures everything that the reruns print, and a test cannot
//! turn the capture off. The reruns' output therefore buries the output of the failing run.
//!
//! A child process hides the reruns. However, the child has to run the test function again, including setup that may
//! have side effects. The user must therefore opt in with `LAB_ISOLATE=yes`.

use std::process::Command;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use std::{env, thread};

use labrecord::RunRecord;
use labsupervisor::arguments::{self, NO_SUPERVISOR};
use labsupervisor::event::{Event, Job, Session};
use labsupervisor::process::{Limits, Worker};
use labsupervisor::variables::Values;
use labsupervisor::{terminal, worker};

use crate::output::artefacts;
use crate::run::name;

/// The time limit for the test's setup and teardown in the child. A limit is needed because the child may block on a
/// resource held by this process.
const SETUP: Duration = Duration::from_secs(10);

/// Starts a child process to explain a failure, and returns the run's record with the explanation added. Returns `None`
/// if the caller must explain the failure in this process instead.
pub(super) fn explain(failed: &RunRecord) -> Option<RunRecord> {
    let binary = env::current_exe().ok()?;
    let is_libtest = !worker::is_exclusive()
        && !name::is_in_main()
        && artefacts::profile_of(&binary).is_some()
        && !binary.with_file_name("").ends_with("examples");
    if !is_libtest || env::var_os(NO_SUPERVISOR).is_some() {
        return None;
    }
    if Values::from_env().get("LAB_ISOLATE") != Some("yes") {
        eprintln!(
            "---- rerunning to analyse the failure\n     \
             set LAB_ISOLATE=yes to hide the reruns and add `log` messages to the report"
        );
        return None;
    }

    let mut command = Command::new(binary);
    command.arg("LAB_SUPERVISOR=session").envs(arguments::variables());
    command.args(worker::may_be_ignored().then_some("--include-ignored"));
    let session = Session { filters: worker::filters(), is_captured: true, ..Session::default() };
    let job = Job::new(vec![failed.seed], Some(session)).ok()?;
    let limits = Limits { wall: SETUP, print: 1, stop: &AtomicBool::new(false) };
    let test = thread::current().name()?.to_owned();
    let mut child = Worker::start(command, &[test], &job, &limits).ok()?;

    let (mut latest, mut explained) = (None, None);
    // Let the child run to completion, so that the test cleans up after itself.
    while let Ok(event) = child.receive() {
        match event {
            Event::Began(_) => child.allow(Duration::MAX),
            Event::Progress(line) => terminal::progress(&line),
            Event::Failed(again) => {
                let is_same = |record: &RunRecord| {
                    record.trace == failed.trace && record.signature == failed.signature
                };
                latest = Some(again.record).filter(is_same);
            }
            Event::Ended => {
                explained = explained.or(latest.take());
                child.allow(SETUP);
            }
            _ => {}
        }
    }
    explained
}
