//! A replacement for libtest's `main` that runs lab tests in worker processes.
//!
//! Process isolation keeps a buggy solution from hanging the test suite or affecting another test's result. To use it,
//! set `harness = false` for the test target in `Cargo.toml`, and start the target's `main.rs` with:
//!
//! ```ignore
//! #[macro_use]
//! extern crate labmain;
//! use labmain::main;
//! ```
//!
//! Write tests with `#[test]`, `#[ignore]` and `#[should_panic]` as usual. The test binary accepts libtest's options.
//!
//! The source, in reading order:
//!
//! - `functions.rs` collects the binary's tests, and runs one of them in a worker process. `dropped.rs` reports tests
//!   that cannot run because their attribute requires libtest.
//! - `dispatch` forwards filters to other test binaries: those of other labs, and unit tests.
//! - `session.rs` orders the tests, using `history.rs`, and runs them. `attempt.rs` supervises each test's worker.
//!   `recheck.rs` adds the seeds that have failed before. `pool.rs` keeps workers for further tests, and
//!   `global_state.rs` decides whether tests, or parallel seeds, may share a process at all.
//! - `formats.rs` prints results in libtest's formats, and `summary` prints the failure report.
//! - `manifests.rs` stops a run whose solution or tester has the wrong version of a library, real or simulated.
//! - `scoring.rs` computes the score from the source scan and the rubric, which `course.rs` reads.
//! - Out of scope: process management (`labsupervisor`) and everything that happens inside a test (`labrun`).

#![expect(clippy::disallowed_methods, reason = "threads and wall time, outside the simulation")]

mod attempt;
mod course;
mod dispatch;
mod dropped;
mod exit;
mod formats;
mod functions;
mod global_state;
mod history;
mod manifests;
mod pool;
mod recheck;
mod scoring;
mod session;
mod summary;

use std::env;
use std::process::ExitCode;

use console::style;
#[doc(hidden)]
pub use inventory;
pub use labattribute::test;
use labrun::Settings;
use labsupervisor::arguments::{self, Arguments};
use labsupervisor::pinned::Pinned;
use labsupervisor::{terminal, variables};

use self::exit::{Conclusion, FAILED, Result};
#[doc(hidden)]
pub use self::functions::TestFn;

/// Runs the tests selected on the command line. Returns exit code 101 on failure, as libtest does.
pub fn main() -> ExitCode {
    run().unwrap_or_else(|error| {
        let message = terminal::fit(&format!("error: {error}\n"));
        let label = style("error").for_stderr().red().bold().to_string();
        terminal::err(&message.replacen("error", &label, 1));
        failure()
    })
}

fn failure() -> ExitCode {
    if dispatch::hand_over_failure() { ExitCode::SUCCESS } else { ExitCode::from(FAILED) }
}

fn run() -> Result<ExitCode> {
    let arguments = Arguments::parse(&arguments::words())?;
    if arguments.has("help") {
        terminal::out(&arguments::help());
        return Ok(ExitCode::SUCCESS);
    }
    let tests = functions::selected(&arguments);
    if variables::is_set("LAB_SUPERVISOR") {
        return functions::work(&tests);
    }

    terminal::detect(arguments.has_colours);
    let settings = Settings::from_env()?;
    dropped::check(&arguments)?;
    // Pin (hard-link) the binary now, so that the workers run this build even if it is rebuilt. Other labs' tests may
    // run for minutes before this lab's tests start.
    let needs_workers =
        !tests.is_empty() && !arguments.has("list") && !session::runs_in_process(&arguments);
    let binary = needs_workers.then(|| Pinned::new(&env::current_exe()?)).transpose()?;
    let has_passed = dispatch::run(&arguments, !tests.is_empty(), || {
        if arguments.has("list") {
            formats::list(&tests, &arguments);
            return Ok(Conclusion::Passed);
        }
        session::run(&tests, &arguments, &settings, binary.as_ref())
    })?;
    terminal::finish()?;
    Ok(if has_passed { ExitCode::SUCCESS } else { failure() })
}
