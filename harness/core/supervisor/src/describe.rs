//! Asks a test binary for the titles and points of its tests.
//!
//! A test describes itself when its function starts a scenario, so each function has to be called. A student's plain
//! `#[test]` has no scenario, and runs in full. If it crashes or hangs, the other tests must still be described.

use std::io;
use std::process::Command;
use std::slice;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use labrecord::{About, Answer};

use crate::event::Job;
use crate::process::{Limits, Worker};

/// How long to wait for the next description, which normally takes microseconds.
const PATIENCE: Duration = Duration::from_secs(15);

/// Describes those of these tests that have a scenario. `command` runs their binary.
pub fn scenarios(command: impl Fn() -> Command, tests: &[String]) -> io::Result<Vec<About>> {
    let mut abouts = ask(command(), tests)?;
    // A binary runs its tests in alphabetical order, so any that were cut off follow the last description.
    let last = abouts.last().map(|about| about.test.clone()).unwrap_or_default();
    let mut rest: Vec<&String> = tests.iter().filter(|test| **test > last).collect();
    rest.sort();
    // The first of them has already been called.
    for test in rest.into_iter().skip(1) {
        abouts.extend(ask(command(), slice::from_ref(test))?);
    }
    abouts.sort_by_key(|about| tests.iter().position(|test| *test == about.test));
    Ok(abouts)
}

/// Returns the descriptions that one worker sends before it ends. Without seeds, it runs no scenario.
fn ask(mut command: Command, tests: &[String]) -> io::Result<Vec<About>> {
    let mut abouts = Vec::new();
    // Without a name, the worker would run all tests.
    if tests.is_empty() {
        return Ok(abouts);
    }
    command.env("LAB_SUPERVISOR", "stdin");
    let limits = Limits { wall: PATIENCE, print: 1, stop: &AtomicBool::new(false) };
    let mut worker = Worker::start(command, tests, &Job::new(Vec::new(), None)?, &limits)?;
    while let Ok(answer) = worker.receive() {
        if let Answer::About(about) = answer {
            abouts.push(about);
            worker.allow(PATIENCE);
        }
    }
    Ok(abouts)
}
