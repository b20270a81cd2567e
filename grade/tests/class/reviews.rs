//! Tests what happens to the source scan's findings at each stage: the first grading run, the staff's review with
//! `--reviewed`, and the export of scores.

use super::{Course, ended};
use crate::common::command;

const COUNTER: &str = r#"static CALLS: std::sync::Mutex::<u64> = std::sync::Mutex::new(0); "pass""#;
const SWITCH: &str = r#"if std::env::var("VERBOSE").is_ok() { println!("{test}") } "pass""#;

#[test]
#[ignore = "make e2e"]
fn a_review_covers_one_submission_until_its_sources_change() {
    let course = Course::new("class-reviewed", "seeds = 1", 0);
    course.hand_in("al", COUNTER);
    course.hand_in("bo", COUNTER);
    course.run("--out=out", 1);
    course.expect_in("out/summary.txt", "rejection (2): al, bo\n");
    assert!(course.run("--out=out --reviewed=cy", 2).contains("no submission is named `cy`"));

    course.run("--out=out --reviewed=al", 1);
    course.expect_in("out/grades.csv", "al,35,");
    course.expect_in("out/summary.txt", "rejection (1): bo\n");
    course.expect_in("out/summary.txt", "reviewed by staff (1): al\n");
    course.expect_in("out/al/feedback/report.txt", "static (shared by all");

    assert!(!course.run("--out=out --reviewed=bo", 0).contains("al: building"));
    let regrade = ["run", "class/al.tar.gz", "--root=toy", "--out=again", "--regrade=out"];
    ended(command(&course.0, &regrade), 0);

    course.hand_in("al", &COUNTER.replace("CALLS", "LOG"));
    course.run("--out=new --time=0s", 1);
    for options in ["--out=out --reviewed=al", "--out=out --confirm=al", "--out=new --reviewed=al"]
    {
        assert!(course.run(options, 2).contains("no report on the current sources of `al`"));
    }
    course.run("--out=out", 1);
    course.expect_in("out/summary.txt", "rejection (1): al\n");
    course.run("--out=out --reviewed=al --reviewed=bo", 0);
}

#[test]
#[ignore = "make e2e"]
fn the_term_exports_and_lists_flagged_work() {
    let course = Course::new("class-unreviewed", "seeds = 1\nassignments.lab.labs = [3, 4]", 0);
    course.hand_in("al_11_901_lab", SWITCH);
    // A syntax error needs no review.
    course.hand_in("bo_12_902_lab", "let");
    let term = || ended(command(&course.0, &["term", "out", "--root=toy", "--out=term"]), 0);

    course.run("--out=out --assignment=lab", 1);
    let printed = term();
    assert!(printed.contains("of the scan (1): al in lab\n  the score stands"), "{printed}");
    course.expect_in("term/lab-canvas.csv", "al_11,11,,35");

    course.run("--out=out --assignment=lab --reviewed=al_11", 0);
    assert!(!term().contains("scan"));
}
