//! What students see, and what they do not.

use std::fs;

use grade::workspace;

use crate::Course;
use crate::common::{containing, read_grade};

#[test]
fn feedback_has_only_what_the_policy_allows() {
    let policy = "seeds = 2
        detailed_submissions = 1
        tests.'raft_3B::agrees'.hidden = true
        tests.'raft_3B::slow'.detail = 'rule'
        parts.4A.detail = 'report'
        scan.foreign = 'flag'";
    let course = Course::new("class-feedback", policy, 0);
    // In the run for its replay, it tries to put the secret or the test binary in the replay's place.
    let thief = r#"
        let replay = format!("target/lab/raft_3A.elects-{seed:#x}.replay");
        let _ = std::fs::copy("lab", &replay);
        let _ = std::fs::remove_file(&replay);
        let _ = std::os::unix::fs::symlink("../../../../../../out/grading.json", &replay);
        "safety""#;
    course.hand_in("ada/1", thief);
    course.hand_in("ada/2", r#""safety""#);
    course.run("--out=out", 0);

    let grade = read_grade(&course.0.join("out"), "ada@1");
    let [all, hidden, rule, report] =
        [0, 1, 2, 3].map(|n| grade.tests[n].records[0].seed.to_string());
    let [first, second] =
        [1, 2].map(|n| workspace::read(&course.0.join(format!("out/ada@{n}/feedback"))).unwrap());
    let replay = format!("raft_3A.elects-{all}.replay");
    assert_eq!(first.keys().collect::<Vec<_>>(), [&replay, "report.txt"]);
    assert_eq!(first[&replay], all.as_bytes());
    assert_eq!(containing(&first, &[&report]), ["report.txt"]);
    assert_eq!(containing(&first, &[&hidden, &rule, "agrees", "s3cret"]), [""; 0]);
    assert_eq!(containing(&second, &["the rule"]), ["report.txt"]);
    assert_eq!(containing(&second, &["0x", "the details"]), [""; 0]);
}

/// The grading is a regrade on Gradescope, after the deadline.
#[test]
fn a_failure_of_the_tester_is_not_a_zero_and_a_crash_is() {
    let course =
        Course::new("class-staff", "seeds = 2\nfinal_seeds = 3\nscan.foreign = 'allow'", 0);
    let verdict = r#"match test {
        "raft_3B::agrees" => "tester", "kvraft_4A::serves" => std::process::abort(), _ => "pass" }"#;
    course.hand_in("ada", verdict);
    let metadata = r#"{"created_at": "2020-01-01T00:00:00Z", "assignment": {"due_date": "2020-01-02T00:00:00Z"}}"#;
    fs::write(course.0.join("metadata.json"), metadata).unwrap();
    let printed = course.run("--out=out --metadata=metadata.json", 1);
    assert!(printed.contains("needs staff, the grader failed (1): ada"), "{printed}");
    assert_eq!(
        course.read("out/grades.csv").lines().nth(1),
        Some("ada,,35,true,,0,true,5,,0,5,,10,0")
    );
    assert!(
        course.read("out/ada/feedback/report.txt").contains("0 of 3 seeds passed; 2 were not run")
    );
}

/// The copies and binaries of all other submissions are below the folder that this one tries to read in.
#[test]
fn a_build_cannot_read_outside_its_copy() {
    let course = Course::new("class-neighbours", "seeds = 1\nscan.outside = 'flag'", 0);
    course.hand_in("eve", r#"include_str!("../../../../grade.lock")"#);
    course.run("--out=out", 0);
    let grade = read_grade(&course.0.join("out"), "eve");
    assert_eq!(grade.notice().contains("Permission denied"), grade.confinement.files);
}
