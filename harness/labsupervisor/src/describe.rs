//! Asks a test binary for the titles and points of its tests.
//!
//! A test reports its description when it starts its scenario, so every test function has to be called. A plain
//! `#[test]` written by a student has no scenario, so calling it runs the whole test. Even if such a test crashes or
//! hangs, the other tests must still be described.

use std::io;
use std::process::Command;
use std::slice;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use labrecord::{About, Answer};

use crate::event::Job;
use crate::process::{End, Limits, Worker};
use crate::terminal;

/// How long to wait for the next description, which normally takes microseconds.
const PATIENCE: Duration = Duration::from_secs(15);

/// Returns a description of each test in `tests` that has a scenario. `command` must return a new `Command` that runs
/// the test binary.
pub fn scenarios(command: impl Fn() -> Command, tests: &[String]) -> io::Result<Vec<About>> {
    // A worker that is given no test names would run all tests.
    if tests.is_empty() {
        return Ok(Vec::new());
    }
    let (mut abouts, end) = ask(command(), tests)?;
    // The worker may have ended early. A binary runs its tests in alphabetical order, so the tests that it did not
    // reach are those that sort after the last test it described.
    let last = abouts.last().map(|about| about.test.clone()).unwrap_or_default();
    let mut rest: Vec<&String> = tests.iter().filter(|test| **test > last).collect();
    rest.retain(|test| abouts.iter().all(|about| about.test != **test));
    rest.sort();
    // The worker has already called the first test in `rest`, and got no description from it. The loop below calls that
    // test again only if the worker timed out or was killed by another program.
    let was_disturbed = end.is_from_outside() || end == End::OutOfTime;
    if let Some(test) = rest.first().filter(|_| end == End::OutOfTime) {
        terminal::err(&terminal::fit(&format!(
            "note: waiting for {test}, or a test after it. Every test in a graded module is called to learn its points, \
             so move plain tests to a module of your own.\n"
        )));
    }
    for test in rest.into_iter().skip(usize::from(!was_disturbed)) {
        let (described, end) = ask(command(), slice::from_ref(test))?;
        if described.is_empty() && end.is_from_outside() {
            return Err(io::Error::other(format!("another program killed the process of {test}")));
        }
        abouts.extend(described);
    }
    abouts.sort_by_key(|about| tests.iter().position(|test| *test == about.test));
    Ok(abouts)
}

/// Starts a worker for `tests`. Returns the descriptions that the worker sent, and how the worker ended. The worker is
/// given no seeds, so it does not run any scenario.
fn ask(mut command: Command, tests: &[String]) -> io::Result<(Vec<About>, End)> {
    command.env("LAB_SUPERVISOR", "stdin");
    let limits = Limits { wall: PATIENCE, print: 1, stop: &AtomicBool::new(false) };
    let mut worker = Worker::start(command, tests, &Job::new(Vec::new(), None)?, &limits)?;
    let mut abouts = Vec::new();
    loop {
        match worker.receive() {
            Ok(Answer::About(about)) => abouts.push(about),
            Ok(Answer::Record(_)) => {}
            Err(end) => return Ok((abouts, end)),
        }
        worker.allow(PATIENCE);
    }
}
