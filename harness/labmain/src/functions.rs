//! Collects this binary's `#[test]` functions, and calls them.

use std::ops::Range;
use std::process::ExitCode;
use std::thread;

use labrecord::shell;
use labsupervisor::arguments::{self, Arguments};
use labsupervisor::variables::is_set;
use labsupervisor::worker;

use crate::course::read_labs;
use crate::exit::{FAILED, PASSED, Result};

inventory::collect!(TestFn);

/// Returns all tests of this binary, sorted by name.
pub(crate) fn all() -> Vec<&'static TestFn> {
    let mut tests = Vec::from_iter(inventory::iter::<TestFn>);
    tests.sort_by_key(|test| test.path);
    tests
}

/// The metadata that `#[test]` registers for a function.
pub struct TestFn {
    /// The function's path, starting with the binary's crate name.
    pub path: &'static str,
    /// The source file that defines the function.
    pub file: &'static str,
    /// The line on which the function's name appears.
    pub line: usize,
    /// The columns that the function's name spans.
    pub columns: Range<usize>,
    /// The reason given in `#[ignore]`, which may be empty. `None` if the test does not have that attribute.
    pub ignored: Option<&'static str>,
    /// The message expected by `#[should_panic]`, which may be empty. `None` if the test does not have that attribute.
    pub expected_panic: Option<&'static str>,
    /// Calls the test, and reports the error if it returns `Err`.
    pub function: fn() -> ExitCode,
}

impl TestFn {
    /// Returns the test's name as libtest would print it: its path without the crate name.
    pub(crate) fn name(&self) -> &'static str {
        self.path.split_once("::").map_or(self.path, |(_program, name)| name)
    }

    /// Returns the crate name of the binary that contains this test.
    pub(crate) fn binary(&self) -> &'static str {
        self.path.split("::").next().unwrap_or_default()
    }

    /// Returns the reason for ignoring this test, or `None` if it should run.
    pub(crate) fn why_ignored(&self, arguments: &Arguments) -> Option<&'static str> {
        if arguments.has("bench") && !arguments.has("test") {
            return Some("");
        }
        self.ignored.filter(|_| !arguments.has("ignored") && !arguments.has("include-ignored"))
    }

    /// Calls the test on a thread named after it, as libtest does. Returns `true` if it passes.
    pub(crate) fn call(&self) -> bool {
        worker::claim_process();
        worker::set_ignored(self.ignored.is_some());
        let thread = thread::Builder::new().name(self.name().to_owned()).spawn(self.function);
        let result = thread.expect("the system can start a thread").join();
        let Some(expected) = self.expected_panic else {
            return result.is_ok_and(|code| code == ExitCode::SUCCESS);
        };
        let Err(panic) = result else {
            eprintln!("note: the test did not panic as expected");
            return false;
        };
        let message = panic.downcast_ref::<String>().map(String::as_str);
        let message = message.or(panic.downcast_ref::<&str>().copied()).unwrap_or_default();
        if !message.contains(expected) {
            eprintln!("note: the panic's message {message:?} does not contain {expected:?}");
        }
        message.contains(expected)
    }
}

/// Returns the tests that the command line selects, sorted by name.
pub(crate) fn selected(arguments: &Arguments) -> Vec<&'static TestFn> {
    let mut tests = all();
    tests.retain(|test| arguments.selects(test.name()));
    if is_set("LAB_TESTS") && !is_set("LAB_SUPERVISOR") {
        let course = read_labs();
        let mit = course.mit_tests();
        tests.retain(|test| mit.contains(test.name()));
    }
    if arguments.has("ignored") {
        tests.retain(|test| test.ignored.is_some());
    }
    if arguments.has("exclude-should-panic") {
        tests.retain(|test| test.expected_panic.is_none());
    }
    tests
}

/// Acts as a worker: runs these tests for the supervisor that started this process.
pub(crate) fn work(tests: &[&TestFn]) -> Result<ExitCode> {
    let link = worker::connect()?;
    if let Some(first) = link.job.session.as_ref().and_then(|session| session.first_test.clone()) {
        return work_while_clean(first);
    }
    let failures = tests.iter().filter(|test| !test.call()).count();
    Ok(match (failures, &link.job.session) {
        (0, Some(_)) => ExitCode::from(PASSED),
        (0, None) => ExitCode::SUCCESS,
        _ => ExitCode::from(FAILED),
    })
}

/// Runs a test, and then those that the supervisor assigns. Each is a name, which a variable may follow. The exit code is
/// the last test's verdict.
fn work_while_clean(mut assigned: String) -> Result<ExitCode> {
    loop {
        let (name, variable) = assigned.split_once(' ').unwrap_or((&assigned, ""));
        *arguments::ASSIGNED.lock() =
            shell::variable(variable).map(|(name, value)| (name.to_owned(), value.to_owned()));
        let test = inventory::iter::<TestFn>().find(|test| test.name() == name);
        if !test.ok_or_else(|| format!("there is no test `{name}`"))?.call() {
            return Ok(ExitCode::from(FAILED));
        }
        match labrun::is_process_clean().then(worker::next_test).flatten() {
            Some(next) => assigned = next,
            None => return Ok(ExitCode::from(PASSED)),
        }
    }
}
