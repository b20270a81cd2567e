//! Passes filters on to other test programs of the workspace, and reports filters that match no test.
//!
//! Cargo builds and starts only one program for `cargo test`, so that a learner waits for no other lab. For
//! `cargo test 2A`, or the name of a unit test, that program runs cargo again.

mod cargo;
mod sources;
mod workspace;

use std::env;

use labsupervisor::arguments::Arguments;
use labsupervisor::terminal::{err, fit};

use self::cargo::Program;
pub(crate) use self::cargo::{PASSED_ON, stop_with_the_first_program};
use self::workspace::{Workspace, is_like_a_part};
use crate::Result;
use crate::functions::{self, TestFn};

const NO_TESTS: &str =
    "this lab's program has no tests. Its main.rs needs `#[macro_use] extern crate labmain;`";

/// Runs all programs that the filters select, and returns `true` if they pass. `run_own` runs the tests of this one.
pub(crate) fn run(
    arguments: &Arguments,
    selects_own: bool,
    run_own: impl FnOnce() -> Result<bool>,
) -> Result<bool> {
    let workspace = Workspace::read()?;
    let own: Vec<String> =
        functions::all().into_iter().map(TestFn::name).map(str::to_owned).collect();
    if own.is_empty() && workspace.own_program().is_some() {
        return Err(NO_TESTS.into());
    }
    // Tools ask for lists that may be empty.
    let is_unfiltered = arguments.filters.is_empty() && !own.is_empty();
    if arguments.has("list") && (is_unfiltered || cfg!(feature = "workspace")) {
        return run_own();
    }
    if cfg!(feature = "workspace") {
        // Only a part can be checked here. Any other filter may be for a test of any package.
        let mut parts = arguments.filters.iter().filter(|filter| is_like_a_part(filter));
        if let Some(unknown) =
            parts.find(|part| !selects_own && !own.is_empty() && !workspace.has_part(part))
        {
            return Err(workspace.no_match(unknown, &own).into());
        }
        return if selects_own { run_own() } else { Ok(true) };
    }

    let mut others = Vec::new();
    let mut is_outdated = false;
    // Nextest names only tests that this program has listed.
    let may_pass_on =
        own.is_empty() || workspace.own_program().is_some() && env::var_os("NEXTEST").is_none();
    if may_pass_on && cargo::has_started_this_program_for_the_user() {
        others = workspace.route(arguments, &own)?;
        is_outdated = cargo::outdate_builds_of_others(&workspace.root, &workspace.labs)?;
    }
    if !selects_own && others.is_empty() && !own.is_empty() && !arguments.filters.is_empty() {
        let is_matched = |filter: &&String| own.iter().any(|test| arguments.matches(filter, test));
        return Err(match arguments.filters.iter().find(is_matched) {
            Some(filter) => format!("the options leave no test of `{filter}` to run").into(),
            None => workspace.no_match(&arguments.filters[0], &own).into(),
        });
    }

    let mut failed = workspace.run_others(&others, arguments)?;
    let has_passed = match workspace.own_program() {
        _ if !selects_own && !is_unfiltered => return Ok(failed.is_empty()),
        Some(program) if is_outdated => program.run(&workspace.root)?,
        _ => run_own()?,
    };
    if has_passed && let Some(program) = failed.pop() {
        return Err(
            format!("tests in {} have failed; their output is further up", program.folder).into()
        );
    }
    Ok(has_passed)
}

impl Workspace {
    /// Runs these programs, and returns those that fail. One that fails, or does not compile, does not stop the others.
    fn run_others<'a>(
        &self,
        programs: &'a [Program],
        arguments: &Arguments,
    ) -> Result<Vec<&'a Program>> {
        let (mut failed, mut left_out) = (Vec::new(), Vec::new());
        // Cargo runs the other programs of this package itself.
        for program in programs.iter().filter(|program| !self.is_here(&program.folder)) {
            let labs = self.labs.iter().filter(|lab| Program::of_lab(lab) == *program);
            // A lab that nobody has named or begun would only push the report of a failure off the screen.
            let may_wait = !failed.is_empty() && arguments.filters.is_empty();
            if may_wait && labs.clone().all(|lab| sources::is_unwritten(&self.root, lab)) {
                left_out.extend(labs.map(|lab| &*lab.name));
            } else if !program.run(&self.root)? {
                failed.push(program);
            }
        }
        if !left_out.is_empty() {
            err(&fit(&format!(
                "Not run, since they still have a `todo!`: Labs {}\n",
                left_out.join(", ")
            )));
        }
        Ok(failed)
    }
}

#[cfg(test)]
mod tests;
