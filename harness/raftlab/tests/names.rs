//! Under plain libtest, a scenario has the name of its test, wherever its closure stands.

use std::env;
use std::process::Command;

use raftlab::test::scenario;

fn helper(title: &'static str) {
    scenario(title).run(move |_| panic!("{title}"));
}

#[test]
#[ignore = "it fails on purpose"]
fn with_a_helper_1() {
    helper("first");
}

#[test]
#[ignore = "it fails on purpose"]
fn with_a_helper_2() {
    helper("second");
}

#[test]
fn tests_that_share_a_helper_have_their_own_reports() {
    for threads in ["--test-threads=1", "--test-threads=2"] {
        let mut tests = Command::new(env::current_exe().unwrap());
        let output = tests.args(["--ignored", threads]).output().unwrap();
        let printed = String::from_utf8(output.stdout).unwrap();
        for name in ["with_a_helper_1", "with_a_helper_2"] {
            let reruns = printed.lines().filter(|line| line.starts_with("  rerun "));
            let own = reruns.filter(|line| line.contains(&format!("cargo test {name} -- --exact")));
            assert_eq!(own.count(), 1, "{printed}");
            assert!(printed.contains(&format!("{name}-0x")), "{printed}");
        }
    }
}

#[test]
fn a_variable_among_the_arguments_does_not_end_a_program() {
    let output = Command::new(env::current_exe().unwrap()).arg("LAB_RUNS=5").output().unwrap();
    assert!(output.status.success(), "{output:?}");
}
