//! The functions of this program that are marked `#[test]`.

use std::ops::Range;
use std::process::ExitCode;
use std::thread;

use labrun::variables::is_set;
use labsupervisor::arguments::Arguments;
use labsupervisor::worker;

use crate::{FAILED, Result, scoring};

/// The exit code of a worker of `cargo test` whose test has passed. A solution that calls `exit(0)` has not.
pub(crate) const PASSED: u8 = 50;

inventory::collect!(TestFn);

/// Returns all tests of this binary, sorted by name.
pub(crate) fn all() -> Vec<&'static TestFn> {
    let mut tests = Vec::from_iter(inventory::iter::<TestFn>);
    tests.sort_by_key(|test| test.path);
    tests
}

/// What `#[test]` notes about a function.
pub struct TestFn {
    /// Its path, which begins with the name of the program.
    pub path: &'static str,
    /// Its source file.
    pub file: &'static str,
    /// The line of its name.
    pub line: usize,
    /// The columns of its name.
    pub columns: Range<usize>,
    /// The reason of `#[ignore]`, which may be empty.
    pub ignored: Option<&'static str>,
    /// The text of `#[should_panic]`, which may be empty.
    pub expected_panic: Option<&'static str>,
    /// Calls it, and reports an `Err` that it returns.
    pub function: fn() -> ExitCode,
}

impl TestFn {
    /// Returns the name that libtest would give it.
    pub(crate) fn name(&self) -> &'static str {
        self.path.split_once("::").map_or(self.path, |(_program, name)| name)
    }

    /// Returns the crate name of its test binary.
    pub(crate) fn binary(&self) -> &'static str {
        self.path.split("::").next().unwrap_or_default()
    }

    /// Returns why it is selected but does not run, if that is so.
    pub(crate) fn why_ignored(&self, arguments: &Arguments) -> Option<&'static str> {
        if arguments.has("bench") && !arguments.has("test") {
            return Some("");
        }
        self.ignored.filter(|_| !arguments.has("ignored") && !arguments.has("include-ignored"))
    }

    /// Calls it on a thread with its name, as libtest does. Returns `true` if it passes.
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

/// Returns the tests that the command line selects, by name.
pub(crate) fn selected(arguments: &Arguments) -> Vec<&'static TestFn> {
    let mut tests = all();
    tests.retain(|test| arguments.selects(test.name()));
    if is_set("LAB_TESTS") && !is_set("LAB_SUPERVISOR") {
        let course = scoring::read_labs();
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

/// Runs these tests for the supervisor that has started this process.
pub(crate) fn work(tests: &[&TestFn]) -> Result<ExitCode> {
    let link = worker::connect()?;
    let failures = tests.iter().filter(|test| !test.call()).count();
    Ok(match (failures, &link.job.session) {
        (0, Some(_)) => ExitCode::from(PASSED),
        (0, None) => ExitCode::SUCCESS,
        _ => ExitCode::from(FAILED),
    })
}
