//! Stops a test run if a solution has the real `std`, or a tester a simulated library. Its verdicts would be wrong.

use std::collections::BTreeSet;
use std::fs;

use labscan::course::Course;
use labscan::simulated;

use crate::exit::Result;
use crate::functions::TestFn;
use crate::scoring::{by_name, host};

/// Checks the manifests of all testers, and of the solutions that `tests` run.
pub(crate) fn check(course: &Course, tests: &[&TestFn]) -> Result<()> {
    let Some(host) = host(course) else { return Ok(()) };
    let lock = fs::read_to_string(course.root.join("Cargo.lock")).unwrap_or_default();
    let solutions = course.labs.iter().flat_map(|lab| &lab.crates).map(String::as_str);
    simulated::check_testers(&lock, &Vec::from_iter(solutions))?;

    let lab_of = |test: &&TestFn| host.lab_of(&by_name(test.name())?, &course.labs);
    let tested: Vec<_> = tests.iter().map(lab_of).collect();
    // A test that is not named after a part may run any solution in its binary.
    let hosted = course.labs.iter().filter(|lab| lab.shares_binary_with(host));
    let labs = hosted.filter(|lab| tested.contains(&None) || tested.contains(&Some(lab)));
    let crates: BTreeSet<&str> = labs.flat_map(|lab| course.crates_used(lab)).collect();
    Ok(simulated::check_solutions(&course.root, &Vec::from_iter(crates))?)
}
