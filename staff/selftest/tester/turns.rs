//! Tests the order in which tests run, and what a report quotes if a test fails on a later seed.

use std::env;

use labrun::{Seed, Test, name_of_test};
use labworld::{Failure, Premise};

use super::screen::screen;
use crate::child::{GRADED, command};

const RUNS: Premise = Premise::new("the story runs", "nothing");

/// The number of the first seed on which `z_last` fails.
const FAILS_FROM: &str = "SELFTEST_FAILS_FROM";

/// Runs a graded test, which fails from the seed with this number on.
fn graded(fails_from: u64) {
    let name = name_of_test::<()>();
    let test = Test::new("9Y", "takes turns").worth(1, &[RUNS]).ignored();
    test.run_as(name.clone(), move |world, seed| {
        world.witness(RUNS);
        let number = (0..10).find(|number| Seed::derived(&name, *number) == seed).unwrap();
        eprintln!("printed by seed number {number}");
        if number >= fails_from {
            Failure::safety("a rule").always().raise();
        }
    });
}

mod order {
    use super::{FAILS_FROM, env, graded};

    #[test]
    #[ignore = "another test runs it"]
    fn a_first() {
        graded(10);
    }

    #[test]
    #[ignore = "it fails on purpose"]
    fn z_last() {
        graded(env::var(FAILS_FROM).unwrap().parse().unwrap());
    }
}

#[test]
fn a_test_that_failed_last_time_has_its_verdict_first() {
    let run = |fails_from: &str| {
        let mut tests = command(env::current_exe().unwrap());
        tests.args(["turns::order::", "--ignored", "--test-threads=1"]).env(FAILS_FROM, fails_from);
        screen(tests)
    };
    let comes_first = |text: &str| text.contains("2 tests\ntest tester::turns::order::z_last");

    let failed = run("3");
    let seed = Seed::derived("tester::turns::order::z_last", 3);
    assert!(failed.contains(&format!("z_last ... FAILED: a rule (LAB_SEED={seed})")), "{failed}");
    assert!(failed.contains("printed by seed number 3"), "{failed}");
    assert_eq!(failed.matches("printed by").count(), 1, "{failed}");

    assert!(comes_first(&run("10")));
    assert!(!comes_first(&run("10")));
}

#[test]
fn tests_run_in_the_order_of_the_course() {
    let course = [
        "raft_3A::re_election",
        "raft_3A::many_elections",
        "raft_3D::snapshot_basic",
        "kvraft_4A::basic",
        "alone::one_server_commits",
    ];
    // In another target folder, the binary finds no results of earlier runs.
    let binary = testkit::scratch!("order/debug/deps").join("lab-0");
    std::fs::hard_link(&GRADED.path, &binary).unwrap();
    testkit::scratch!("order/lab");
    let mut tests = command(binary);
    tests.args(course).args(["--exact", "--test-threads=1", "LAB_RUNS=1"]);
    let text = screen(tests);
    let verdicts = course.map(|test| format!("test {test} ... ok\n")).concat();
    assert!(text.contains(&verdicts), "{text}");
}
