//! Tests of several failures in one process, and of the files that they leave.

use std::{env, fs};

use labrunner::{Record, artefact_folder};
use labsystem::lab;
use labtester::Failure;

use crate::child::command;

/// If this variable is set, the tests below pass.
const FIXED: &str = "SELFTEST_FIXED";

macro_rules! failing {
    ($($name:ident: $part:literal, $title:literal;)*) => {$(
        #[test]
        #[ignore = "it fails on purpose"]
        fn $name() {
            lab($part, stringify!($name)).ignored().run(|_| {
                if env::var_os(FIXED).is_none() {
                    Failure::safety($title).hint("this rule, ".repeat(20)).raise();
                }
            });
        }
    )*};
}

failing! {
    many_a: "3B", "one rule";
    many_b: "3B", "one rule";
    many_c: "3B", "one rule";
    many_d: "3A", "another rule";
    fixed_later: "3A", "a rule";
}

#[test]
fn failures_with_one_cause_have_one_report() {
    for threads in ["1", "4"] {
        let file = env::temp_dir().join(format!("causes-{}-{threads}", std::process::id()));
        let mut tests = command(env::current_exe().unwrap());
        tests.args(["causes::many_", "--ignored", "--test-threads", threads]);
        let output = tests.env("LAB_RECORDS", &file).env("LAB_SHRINK", "1").output().unwrap();
        let [reports, lines] =
            [output.stdout, output.stderr].map(|text| String::from_utf8(text).unwrap());

        assert_eq!(reports.matches("\n  expected ").count(), 2, "{reports}");
        assert_eq!(lines.matches("Failed like tester::causes::many_").count(), 2, "{lines}");
        let (_, summary) = lines.split_once("4 tests failed, in 2 ways.").unwrap();
        assert!(summary.contains("  start with tester::causes::many_d: another rule\n"), "{lines}");
        assert!(summary.ends_with(" and 2 more: one rule\n"), "{lines}");
        let own = reports.lines().chain(lines.lines()).filter(|line| line.starts_with("  "));
        assert!(own.clone().all(|line| line.chars().count() <= 120), "{reports}{lines}");

        let text = fs::read_to_string(&file).unwrap();
        fs::remove_file(file).unwrap();
        let records: Vec<Record> =
            text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let count = |has: fn(&Record) -> bool| records.iter().filter(|record| has(record)).count();
        assert_eq!(count(|record| record.report.is_some()), 4);
        assert_eq!(count(|record| record.shrunk.is_some()), 2);
        assert_eq!(count(|record| record.artefacts.contains_key("timeline")), 2);
    }
}

#[test]
fn the_page_of_a_test_is_removed_when_it_passes() {
    let files = |ending: &str| {
        let names =
            fs::read_dir(artefact_folder()).unwrap().map(|entry| entry.unwrap().file_name());
        let names = names.map(|name| name.into_string().unwrap());
        names.filter(|name| name.contains("fixed_later") && name.ends_with(ending)).count()
    };
    let mut test = command(env::current_exe().unwrap());
    test.args(["causes::fixed_later", "--ignored"]).env("LAB_WHEN", "no");
    assert!(!test.output().unwrap().status.success());
    assert_eq!((files(".html"), files(".replay")), (1, 1));

    assert!(test.env(FIXED, "yes").env("LAB_SEED", "1").output().unwrap().status.success());
    assert_eq!(files(".html"), 1, "the seed of that page has not passed");
    assert!(test.env_remove("LAB_SEED").output().unwrap().status.success());
    assert_eq!((files(".html"), files(".replay")), (0, 1));
}
