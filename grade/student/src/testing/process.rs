//! Runs the requested seeds in a test process, using the same supervisor as `cargo test`.

use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result};
use labrecord::{Answer, Seed};
pub use labsupervisor::arguments::NO_SUPERVISOR;
pub use labsupervisor::describe::describe;
use labsupervisor::event::Job;
use labsupervisor::process::Worker;
pub use labsupervisor::process::{End, Limits, run, stop_after, stop_at_signals};

/// The maximum number of bytes of a process's output that a grading run keeps.
pub(crate) const PRINT_KEPT: u64 = 2 << 10;

/// How a supervised process ended.
pub struct Ending {
    pub(crate) end: End,
    /// The tail of its output.
    pub(crate) printed: String,
    /// What it left of the wall-time limit.
    pub(crate) time_left: Duration,
}

/// Runs tests in a child process until the child exits or has to be killed.
///
/// The `message` callback receives each message from the child. The callback can reject a message as forged by
/// returning an error.
///
/// `command` runs the test binary, directly or in a sandbox; this function adds the arguments.
pub fn supervise(
    mut command: Command,
    tests: &[String],
    seeds: &[Seed],
    check_determinism: bool,
    limits: &Limits,
    mut message: impl FnMut(Answer) -> Result<(), String>,
) -> Result<Ending> {
    command.env("LAB_SUPERVISOR", "stdin").env("RUST_BACKTRACE", "0");
    command.stdout(Stdio::null()).stderr(Stdio::null());
    let mut job = Job::new(seeds.to_vec(), None)?;
    job.order.check_determinism = check_determinism;
    let limits = Limits { print: limits.print.min(PRINT_KEPT), ..*limits };
    let program = command.get_program().display().to_string();

    let mut worker = Worker::start(command, tests, &job, &limits).context(program)?;
    loop {
        if let Err(end) = worker.receive().and_then(|answer| message(answer).map_err(End::Forged)) {
            return Ok(Ending { end, time_left: worker.time_left(), printed: worker.finish() });
        }
    }
}
