//! Determines the name of the running test. Its seeds, file names and `rerun` command all derive from that name.

use std::any::type_name;
use std::thread;

/// Returns cargo's name for the calling test, such as `raft_3A::re_election`.
///
/// `Scenario` is the type of the scenario's closure. Outside a test, such as in an example, this returns the path of
/// the function that defines that closure.
pub fn name_of_test<Scenario>() -> String {
    // Both libtest and labmain name a test's thread after the test.
    let is_path = |name: &&str| name.chars().all(|c| c.is_alphanumeric() || "_:#".contains(c));
    let thread = thread::current();
    let name = thread.name().filter(is_path).filter(|_| !is_in_main());
    name.unwrap_or(function_of::<Scenario>()).to_owned()
}

/// Returns `raft_3A::re_election` for a closure whose type is `lab::raft_3A::re_election::{{closure}}`.
pub(crate) fn function_of<Scenario>() -> &'static str {
    let scenario = type_name::<Scenario>();
    let path = scenario.split_once("::").map_or(scenario, |(_crate, path)| path);
    path.split("::{{").next().unwrap_or(path)
}

/// Returns `true` if the scenario was started from a program's own `main`: an example, a benchmark or a doctest.
pub(crate) fn is_in_main() -> bool {
    thread::current().name() == Some("main")
}
