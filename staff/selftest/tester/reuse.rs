//! Graded tests share a worker while they pass cleanly, and that changes no verdict.

use std::path::PathBuf;
use std::{env, fs, thread};

use testkit::Output;

use super::screen::screen;
use crate::child::command;
use crate::sample_9R::{CALLS, PLAN};

const MANIFEST: &str = "name = '9'\ntitle = ''\nparts = ['9R']\ncrates = ['sample']\n\
                        tests = 'staff/selftest'\nbinary = 'selftest'";

const SOLUTION: &str = "sample/src/lib.rs";

const TESTS: &str = "staff/selftest/sample_9R.rs";

/// A workspace with one lab, whose tests are those of `sample_9R`. Its source files are empty.
struct Workspace(PathBuf);

impl Workspace {
    fn new() -> Workspace {
        let name = thread::current().name().unwrap().replace("::", "-");
        let workspace = Workspace(testkit::scratch!(name));
        for file in ["Cargo.lock", SOLUTION, TESTS, file!()] {
            workspace.write(file, "");
        }
        workspace.write("sample/lab.toml", MANIFEST);
        workspace
    }

    fn write(&self, file: &str, text: &str) {
        let path = self.0.join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    /// Runs the tests one by one. Returns the output, and the tests that each process ran, as in `ab cd`.
    fn run(&self, plan: &str, options: &[&str]) -> (Output, String) {
        self.write(CALLS, "");
        let mut tests = command(env::current_exe().unwrap());
        tests.current_dir(&self.0).env(PLAN, plan).env_remove("RUST_TEST_NOCAPTURE");
        tests.args(["sample_9R::", "--ignored", "--test-threads=1"]).args(options);
        let output = Output(screen(tests));

        let mut processes: Vec<(&str, String)> = Vec::new();
        let calls = fs::read_to_string(self.0.join(CALLS)).unwrap();
        for (test, id) in calls.lines().map(|line| line.split_once(' ').unwrap()) {
            match processes.iter_mut().find(|(known, _)| *known == id) {
                Some((_, tests)) => tests.push_str(test),
                None => processes.push((id, test.to_owned())),
            }
        }
        let processes: Vec<String> = processes.into_iter().map(|(_, tests)| tests).collect();
        (output, processes.join(" "))
    }

    /// Checks that all tests pass, in these processes.
    #[track_caller]
    fn expect_passes(&self, plan: &str, options: &[&str], expected: &str) {
        let (output, processes) = self.run(plan, options);
        output.has("test result: ok");
        assert_eq!(processes, expected, "{plan} {options:?}: {}", output.0);
    }
}

#[test]
#[ignore = "another test runs it"]
fn ungraded() {
    crate::sample_9R::run("u");
}

#[test]
fn only_graded_tests_share_a_worker() {
    Workspace::new().expect_passes("", &["reuse::ungraded"], "abcd u");
}

/// A process for each would make a finished part half as slow again.
#[test]
fn remembered_seeds_share_the_worker_too() {
    let list = labrun::artefact_folder().join("remembered");
    fs::create_dir_all(&list).unwrap();
    fs::write(list.join("sample_9R.b-0x5eed"), "").unwrap();
    let (output, processes) = Workspace::new().run("", &["LAB_REMEMBER=yes"]);
    output.has("Remembered seeds run: 1.");
    assert_eq!((&*processes, output.count("4 seeds")), ("abbcd", 4), "{}", output.0);
}

#[test]
fn a_worker_is_not_reused_after_anything_but_a_clean_pass() {
    let workspace = Workspace::new();
    for plan in ["b leaks", "b expects a failure", "b has no scenario", "b is outside a lab"] {
        workspace.expect_passes(plan, &[], "ab cd");
    }
}

#[test]
fn a_reused_worker_hands_over_the_test_that_it_is_running() {
    let (output, processes) = Workspace::new().run("b leaks much", &[]);
    assert_eq!((&*processes, output.count("4 seeds")), ("ab b cd", 4), "{}", output.0);
}

#[test]
fn a_mishap_in_a_reused_worker_is_reported_and_takes_no_other_verdict() {
    let workspace = Workspace::new();
    for (plan, title) in [
        ("b fails once", ": a rule"),
        ("b aborts once", ": the process ended during a run"),
        ("b exits", ": the process ended during a run"),
        ("b overflows", ": stack overflow"),
        ("b hangs", ": a task is stuck"),
        ("b panics first", ""),
    ] {
        let (output, processes) = workspace.run(plan, &[]);
        output.has(&format!("b ... FAILED{title}")).has("3 passed; 1 failed");
        output.has("printed by b").lacks("printed by a");
        assert!(processes.starts_with("ab ") && processes.contains("cd"), "{plan}: {processes}");
    }
}

#[test]
fn only_sources_that_may_keep_state_get_a_process_for_each_test() {
    for (file, code, processes) in [
        (SOLUTION, "static FIRST: OnceLock<u8> = OnceLock::new();", "a b c d"),
        (SOLUTION, "fn f() { std::fs::read(\"state\"); }", "a b c d"),
        (SOLUTION, "fn f() -> bool { std::thread::panicking() } // unsafe", "abcd"),
        (TESTS, "thread_local!(static COUNT: Cell<u8> = Cell::new(0));", "a b c d"),
        (TESTS, "fn f() { env_logger::init() }", "a b c d"),
        ("grade/rubric.toml", "[scan]\nforeign = 'allow'", "a b c d"),
    ] {
        let workspace = Workspace::new();
        workspace.write(file, code);
        workspace.expect_passes("", &[], processes);
    }
}

#[test]
fn tests_without_sources_get_a_process_each() {
    let workspace = Workspace::new();
    fs::remove_file(workspace.0.join(TESTS)).unwrap();
    workspace.expect_passes("", &[], "a b c d");
}

#[test]
fn tests_whose_output_or_records_are_wanted_share_no_worker() {
    let workspace = Workspace::new();
    for option in ["--nocapture", "--show-output", "LAB_LOG=all", "LAB_RECORDS=records.jsonl"] {
        workspace.expect_passes("", &[option], "a b c d");
    }
}
