//! Checks that a class gets the same grades no matter how the grading is divided between jobs and shards.

use std::fs;
use std::process::Command;

use super::{Course, ended};
use crate::common::{command, graded, refused, root};

#[test]
#[ignore = "make e2e"]
fn merged_shards_equal_an_unsharded_grading_run() {
    let course = Course::new("class-shards", "seeds = 2", 2);
    assert!(course.run("--out=whole --jobs=3", 0).contains("] wrong1: building"));
    assert!(!course.run("--out=1 --shard=1/2 --quiet", 0).contains("building"));
    course.run("--out=2 --shard=2/2", 0);
    graded(&course.0, &["merge", "2", "1", "--out=merged"]);
    course.expect_same("whole", "merged");
    assert!(course.read("merged/wrong1/feedback/report.txt").starts_with("wrong1: 0 of 35"));
    assert_eq!(graded(&course.0, &["diff", "whole", "merged"]), "the same grades\n");

    assert!(refused(&course.0, &["merge", "1", "1", "--out=twice"]).contains("in two shards"));
    let printed = ended(command(&course.0, &["merge", "1", "--out=half"]), 1);
    assert!(printed.contains("no score yet (1): wrong1"), "{printed}");

    // Changing the late policy updates the scores without rebuilding any submission.
    let policy = "seeds = 2\nlate = { due = '2026-11-10T00:00:00Z', percent_per_day = 10 }";
    fs::write(course.0.join("toy/grade.toml"), policy).unwrap();
    fs::write(course.0.join("times.csv"), "submission,time\ncorrect0,2026-11-11T12:00:00Z")
        .unwrap();
    assert!(!course.run("--out=merged --times=times.csv", 0).contains(": building"));
    let printed = ended(command(&course.0, &["diff", "whole", "merged"]), 1);
    assert!(printed.contains("correct0: 35 -> 28\n  correct0 days late: 0 -> 2\n"), "{printed}");
    let report = course.read("merged/correct0/feedback/report.txt");
    assert!(
        report.contains("2 days late. That costs 7 of these points, and leaves 28"),
        "{report}"
    );
}

#[test]
#[ignore = "it takes minutes"]
fn slow_a_class_of_200_gets_the_same_grades_twice() {
    let course = Course::new("class-of-200", "", 200);
    eprintln!("{}", course.run("--out=first --jobs=2 --quiet", 1));
    course.run("--out=second --jobs=1", 1);
    course.expect_same("first", "second");
}

#[test]
#[ignore = "it needs root and Slurm"]
fn slow_slurm_gives_the_results_of_one_process() {
    let course = Course::new("class-slurm", "", 20);
    let mut script = Command::new(root().join("grade/tests/class/slurm"));
    script.arg(env!("CARGO_BIN_EXE_grade")).current_dir(&course.0).env_remove("CARGO_TARGET_DIR");
    eprintln!("{}", ended(script, 0));
    course.run("--out=whole --jobs=1", 1);
    course.expect_same("whole", "merged");
    assert_eq!(course.read("whole.json"), course.read("merged.json"));
}
