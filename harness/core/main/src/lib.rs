//! The `main` of a lab's tests, in place of libtest's. Each test runs in a process of its own, so that no solution can
//! hang the tests or take another test's verdict.
//!
//! Set `harness = false` for the test program in its `Cargo.toml`, and begin its `main.rs` like this:
//!
//! ```ignore
//! #[macro_use]
//! extern crate labmain;
//! use labmain::main;
//! ```
//!
//! Tests are then written with `#[test]`, `#[ignore]` and `#[should_panic]` as usual, and the program takes libtest's
//! options.
//!
//! - `functions.rs` has the tests of the program, and calls one in a worker. `dropped.rs` reports those that are missing.
//! - `dispatch` passes filters on to other programs: to those of further labs, and to unit tests.
//! - `session.rs` runs the tests in the order of `history.rs`, and `attempt.rs` supervises the worker of each.
//! - `formats.rs` prints verdicts as libtest does, and `summary` prints the report.
//! - `scoring.rs` computes the points, with the course's rubric and the scan.
//! - Out of scope: processes (`labsupervisor`), and all that happens inside a test (`labrun`).

#![expect(clippy::disallowed_methods, reason = "threads and wall time, outside the simulation")]

mod attempt;
mod dispatch;
mod dropped;
mod formats;
mod functions;
mod history;
mod scoring;
mod session;
mod summary;

use std::error::Error;
use std::path::Path;
use std::process::ExitCode;
use std::{env, io};

use console::style;
#[doc(hidden)]
pub use inventory;
pub use labattribute::test;
use labrun::{Settings, variables};
use labsupervisor::arguments::{self, Arguments};
use labsupervisor::pinned::Pinned;
use labsupervisor::terminal;

#[doc(hidden)]
pub use self::functions::TestFn;

/// The exit code of failed tests. With any other, cargo adds lines about a broken process.
const FAILED: u8 = 101;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Adds the action and the file to an I/O error.
fn io_error(action: &str, path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("cannot {action} {}: {error}", path.display()))
}

/// Runs the tests that the command line selects.
pub fn main() -> ExitCode {
    run().unwrap_or_else(|error| {
        let message = terminal::fit(&format!("error: {error}\n"));
        let label = style("error").for_stderr().red().bold().to_string();
        terminal::err(&message.replacen("error", &label, 1));
        ExitCode::from(FAILED)
    })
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
    // This comes first, because other labs may run for minutes before this one does.
    let needs_workers =
        !tests.is_empty() && !arguments.has("list") && !session::runs_in_process(&arguments);
    let binary = needs_workers.then(|| Pinned::new(&env::current_exe()?)).transpose()?;
    let has_passed = dispatch::run(&arguments, !tests.is_empty(), || {
        if arguments.has("list") {
            formats::list(&tests, &arguments);
            return Ok(session::Conclusion::Passed);
        }
        session::run(&tests, &arguments, &settings, binary.as_ref())
    })?;
    terminal::finish()?;
    Ok(if has_passed { ExitCode::SUCCESS } else { ExitCode::from(FAILED) })
}
