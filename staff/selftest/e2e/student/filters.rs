//! A command runs the tests that it names, or fails and says why.

use super::my_labs;
use crate::code_blocks;

#[test]
#[ignore = "end to end"]
fn a_filter_that_runs_nothing_fails() {
    let labs = my_labs();
    for (arguments, error) in [
        ("3a", "did you mean `3A`?"),
        ("--test lab 3a", "did you mean `3A`?"),
        ("9Z", "no test matches `9Z`"),
        ("kvsrv_2A", "no test matches `kvsrv_2A`"),
        ("-- 3A no_such LAB_RUNS=1", "no test matches `no_such`"),
        ("re_election -- --exact", "did you mean `raft_3A::re_election`?"),
        ("3A -- --exact", "remove --exact"),
        ("3A -- --skip 3A", "all tests matching `3A` were filtered out"),
        ("3A -- --ignored", "all tests matching `3A` were filtered out"),
        ("hunt::raft -- LAB_CLOCK=real", "no test ran"),
        ("3A -- LAB_SEEDS=5", "did you mean LAB_SEED?"),
    ] {
        labs.fails(&format!("cargo test {arguments}")).has(error);
    }
}

#[test]
#[ignore = "end to end"]
fn a_graded_test_is_found_from_the_crates_folder() {
    let labs = my_labs();
    labs.join("raft").ok("cargo test initial_election").has("raft_3A::initial_election ... ok");
    labs.join("raft").fails("cargo test no_such").has("no test matches `no_such`");
}

#[test]
#[ignore = "end to end"]
fn an_optional_test_runs_only_on_request() {
    let labs = my_labs();
    let bare = "cargo test -- --skip raft_3 --skip torture --skip hunt --skip search";
    labs.ok(bare).has("one_server_commits ... ignored, optional");
    labs.ok(&format!("{bare} --include-ignored")).has("one_server_commits ... ok");
    labs.ok("cargo test alone").has("one_server_commits ... ok");
}

#[test]
#[ignore = "end to end"]
fn the_books_examples_of_own_tests_run() {
    const SEEDED: &str = "#[test] fn seeded() { labrt::simulate(|| assert_eq!(1, 2)); }";
    let labs = my_labs();
    let examples = code_blocks(&labs.read("book/en/src/own-tests.md"), "rust");
    let _unit_tests = labs.append("raft/src/state.rs", &(examples[0].clone() + SEEDED));
    let _file = labs.edit("tests/lab/mine.rs", &examples[1]);
    labs.ok("cargo test a_deadline_passes").has("a_deadline_passes ... ok");
    labs.fails("cargo test seeded -- LAB_SEED=7").has("LAB_SEED=0x7");
    labs.fails("cargo test seeded -- --skip seeded").has("filtered out");

    labs.fails("cargo test mine::").has("is not compiled");
    let _module = labs.append("tests/lab/main.rs", "mod mine;");
    labs.ok("cargo test mine::").has("a_lost_leader_is_replaced ... ok");
}

#[test]
#[ignore = "end to end"]
fn a_forwarded_failure_has_one_closing_line_from_cargo() {
    let labs = my_labs();
    let _test = labs.append("tests/lab/raft_3A.rs", "#[test] fn doomed() { panic!() }");
    let output = labs.join("raft").fails("cargo test 3A::doomed").0;
    assert!(output.contains("doomed ... FAILED"), "{output}");
    assert_eq!(output.matches("to rerun pass").count(), 1, "{output}");
}
