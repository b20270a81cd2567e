//! Forwards filters to other test binaries in the workspace, and reports filters that match no test.
//!
//! `cargo test` builds and runs only one binary, so that a student does not wait for other labs to compile. Given a
//! filter such as `2A` or the name of a unit test, that binary invokes cargo again.

mod cargo;
mod sources;
mod workspace;

use std::env;

use labscan::clock::expire_future_builds;
use labscan::sources::Sources;
use labsupervisor::arguments::Arguments;
use labsupervisor::terminal::{err, fit};
use labsupervisor::variables::is_set;

use self::cargo::Program;
pub(crate) use self::cargo::{PASSED_ON, hand_over_failure, stop_with_the_first_program};
pub(crate) use self::sources::{attribute_names, is_test_attribute};
use self::workspace::{Workspace, is_like_a_part, names};
use crate::exit::{Conclusion, Result};
use crate::functions::{self, TestFn};

const NO_TESTS: &str =
    "this lab's test binary has no tests: add `#[macro_use] extern crate labmain;` to its main.rs";

/// Runs every test binary that the filters select, and returns `true` if all pass. `selects_own` says whether the
/// filters select any of this binary's tests, and `run_own` runs those tests.
pub(crate) fn run(
    arguments: &Arguments,
    selects_own: bool,
    run_own: impl FnOnce() -> Result<Conclusion>,
) -> Result<bool> {
    let workspace = Workspace::read()?;
    let own: Vec<String> =
        functions::all().into_iter().map(TestFn::name).map(str::to_owned).collect();
    if own.is_empty() && workspace.own_program().is_some() {
        return Err(NO_TESTS.into());
    }
    // A tool may request a list of tests that turns out to be empty, and that must not be an error. So `--list` skips
    // the filter checks in three cases: there are no filters, this binary is one of several, or another test binary
    // started this one only to list its tests.
    let is_unfiltered = arguments.filters.is_empty() && !own.is_empty();
    let is_one_of_many = cfg!(feature = "workspace") || workspace.is_beside_a_lab();
    if arguments.has("list") && (is_unfiltered || is_one_of_many || cargo::is_only_listing()) {
        return Ok(run_own()? != Conclusion::Failed);
    }
    if is_one_of_many {
        // Cargo is running several test binaries, so a filter might match a test in another binary. This binary can
        // validate a filter only if it looks like the name of a lab part, such as `3A`.
        let mut parts = arguments.filters.iter().filter(|filter| is_like_a_part(filter));
        if let Some(unknown) =
            parts.find(|part| !selects_own && !own.is_empty() && !workspace.has_part(part))
        {
            return Err(workspace.no_match(unknown, &own).into());
        }
        return Ok(!selects_own || run_own()? != Conclusion::Failed);
    }

    let mut others = Vec::new();
    let mut is_outdated = false;
    // Nextest only asks for tests that this binary listed, so there is nothing to forward.
    let is_nextest = env::var_os("NEXTEST").is_some();
    let may_pass_on = own.is_empty() || workspace.own_program().is_some() && !is_nextest;
    let is_first = may_pass_on && cargo::has_started_this_program_for_the_user();
    if is_first {
        let target = labrun::artefact_folder().with_file_name("");
        is_outdated = expire_future_builds(&workspace.root, &target)?;
        is_outdated |= Sources::read(&workspace.root, &workspace.labs).touch_changed(&target);
        let package_has = |filter: &str| cargo::package_has(filter, &workspace.here, arguments);
        others = workspace.route(arguments, &own, package_has)?;
    } else if let Some(program) = workspace.own_program() {
        workspace.check_filters(&program, &own, arguments)?;
    }
    if !selects_own && others.is_empty() && !own.is_empty() && !arguments.filters.is_empty() {
        let is_matched = |filter: &&String| own.iter().any(|test| arguments.matches(filter, test));
        match arguments.filters.iter().find(is_matched) {
            Some(filter) => return Err(filtered_out(filter).into()),
            // The filter matches tests in another binary of this package. Cargo will run that binary anyway.
            None if is_first => return Ok(true),
            None => return Err(workspace.no_match(&arguments.filters[0], &own).into()),
        }
    }

    let mut failed = workspace.run_others(&others, arguments)?;
    let has_passed = match workspace.own_program() {
        _ if !selects_own && !is_unfiltered => return Ok(failed.is_empty()),
        Some(program) if is_outdated => program.run(&workspace.root)?,
        _ => match run_own()? {
            Conclusion::AllIgnored if !is_unfiltered && !is_nextest && others.is_empty() => {
                return Err("no test ran: all tests matching the filter are ignored".into());
            }
            conclusion => conclusion != Conclusion::Failed,
        },
    };
    if has_passed && let Some(program) = failed.pop() {
        return Err(format!("tests in {} failed; see their output above", program.folder).into());
    }
    Ok(has_passed)
}

fn filtered_out(filter: &str) -> String {
    let note = if is_set("LAB_TESTS") { "; LAB_TESTS=mit selects only MIT's tests" } else { "" };
    format!("all tests matching `{filter}` were filtered out{note}")
}

impl Workspace {
    /// Returns an error if a filter names a lab part in `program`, such as `3A`, but matches none of `tests`.
    fn check_filters(
        &self,
        program: &Program,
        tests: &[String],
        arguments: &Arguments,
    ) -> Result<()> {
        for filter in &arguments.filters {
            let is_meant = self.labs_of(program).any(|lab| names(filter, lab));
            if is_meant && !tests.iter().any(|test| arguments.matches(filter, test)) {
                return Err(self.no_match(filter, tests).into());
            }
        }
        Ok(())
    }

    /// Runs another test binary. If it has a crate's unit tests, which use libtest, this also checks the filters for it.
    fn run_other(&self, program: &Program, is_alone: bool, arguments: &Arguments) -> Result<bool> {
        let has_passed = program.run(&self.root)?;
        if self.labs_of(program).next().is_some() || arguments.has("list") {
            return Ok(has_passed);
        }
        if has_passed && let Some(filter) = arguments.filters.first() {
            let tests = program.list(&self.root, arguments)?;
            let is_only_target = is_alone && functions::selected(arguments).is_empty();
            if is_only_target && !tests.iter().any(|test| arguments.selects(test)) {
                return Err(filtered_out(filter).into());
            }
        }
        Ok(has_passed)
    }

    /// Runs these binaries and returns the ones that failed. A test failure or compile error does not stop the others.
    fn run_others<'a>(
        &self,
        programs: &'a [Program],
        arguments: &Arguments,
    ) -> Result<Vec<&'a Program>> {
        let (mut failed, mut left_out) = (Vec::new(), Vec::new());
        // Cargo itself runs the other binaries in this package.
        for program in programs.iter().filter(|program| !self.is_here(&program.folder)) {
            let has_no_mit_test = || self.labs_of(program).all(|lab| lab.mit.is_empty());
            if arguments.filters.is_empty() && is_set("LAB_TESTS") && has_no_mit_test() {
                continue;
            }
            // After a failure in an unfiltered run, skip the labs that the student has not started. Their output would
            // only push the failure report off the screen.
            let may_wait = !failed.is_empty() && arguments.filters.is_empty();
            if may_wait && self.labs_of(program).all(|lab| sources::is_unwritten(&self.root, lab)) {
                left_out.extend(self.labs_of(program).map(|lab| &*lab.name));
            } else if !self.run_other(program, programs.len() == 1, arguments)? {
                failed.push(program);
            }
        }
        if !left_out.is_empty() {
            err(&fit(&format!(
                "Not run, because they still contain a `todo!`: Labs {}\n",
                left_out.join(", ")
            )));
        }
        Ok(failed)
    }
}

#[cfg(test)]
mod tests;
