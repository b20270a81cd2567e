//! Follows a withheld score, or an export that does not fit, from its reason through its remedy to the final score.

use std::fs;

use labworkspace::files::workspace;
use serde_json::{Value, json};

use super::{Course, ended};
use crate::common::{command, sources};

const LATE: &str =
    "seeds = 1\n[late]\ndue = '2026-11-25 23:59 America/New_York'\npercent_per_day = 10";
const TERM: &str = "seeds = 1\n[assignments.lab]\nlabs = [3, 4]\n\
    due = '2026-11-25 23:59 UTC'\npercent_per_day = 10";

pub(super) const PASS: &str = r#""pass""#;
pub(super) const FAIL: &str = r#""safety""#;
const STATIC: &str = r#"static N: std::sync::Mutex::<u64> = std::sync::Mutex::new(0); "pass""#;

impl Course {
    #[track_caller]
    pub(super) fn run_term(&self, options: &[&str], code: i32) -> String {
        let mut term = command(&self.0, &["term", "out", "--root=toy", "--out=term"]);
        term.args(options);
        ended(term, code)
    }

    /// Writes a Canvas gradebook as the roster, with this maximum and these grades for Al and Bo.
    pub(super) fn export_from_canvas(&self, maximum: u32, [al, bo]: [&str; 2]) {
        let rows = format!("Points Possible,,,{maximum}\nAl,11,al,{al}\nBo,12,bo,{bo}");
        self.write("roster.csv", &format!("Student,ID,SIS Login ID,Lab (5)\n{rows}"));
    }

    /// Returns the rows of a Canvas import file that have a score.
    pub(super) fn scores_in(&self, file: &str) -> String {
        self.read(file).lines().skip(2).collect::<Vec<_>>().join(" ")
    }
}

#[track_caller]
pub(super) fn expect(printed: &str, part: &str) {
    assert!(printed.contains(part), "`{part}` is missing from:\n{printed}");
}

#[test]
#[ignore = "make e2e"]
fn an_ordinary_class_has_no_withheld_score() {
    let course = Course::new("withheld-none", &format!("limits.cpu_seconds = 1\n{LATE}"), 0);
    course.hand_in("flagged", r#"let _ = std::env::var("VERBOSE"); "pass""#);
    course.hand_in("late", PASS);
    course.hand_in("looping", r#"while test.contains("4A") {} "pass""#);
    let times = "flagged,2026-11-25T12:00Z\nlate,2026-11-27T12:00Z\nlooping,2026-11-25T12:00Z";
    course.write("times.csv", &format!("submission,time\n{times}"));
    assert!(!course.run("--out=out --times=times.csv", 1).contains("withheld"));
    for score in ["\nflagged,35,", "\nlate,28,", "\nlooping,25,"] {
        course.expect_in("out/students.csv", score);
    }
}

#[test]
#[ignore = "make e2e"]
fn a_commit_after_the_exported_time_withholds_the_score() {
    let course = Course::new("withheld-commit", LATE, 0);
    let files = sources(&course.0.join("toy"), &["raft", "kvraft"]);
    workspace::write(&files, &course.0.join("class/al")).unwrap();
    let commit = |file: &str, day: u32| {
        let script = format!(
            "cd class/al; git init -q; echo >> {file}; git add -A
            GIT_COMMITTER_DATE=2026-11-{day}T12:00:00Z git -c user.name=Al \
            -c user.email=al@example.org -c commit.gpgSign=false commit -qm work"
        );
        ended(course.shell(&script), 0);
    };
    let run = |code| course.run("--out=out --tests=3A --times=times.csv", code);

    commit("raft/src/lib.rs", 25);
    commit("README.md", 27);
    expect(&course.run("--out=out --tests=3A", 1), "(time unknown). Add the submission time");
    course.write("times.csv", "submission,time\nal,2026-11-25T11:00Z");
    run(0);
    course.expect_in("out/students.csv", "\nal,5,");

    commit("raft/src/lib.rs", 27);
    expect(&run(1), "later than the submission time). Check out the commit");
    course.expect_in("out/students.csv", "\nal,,");
    course.write("times.csv", "submission,time\nal,2026-11-27T12:00Z");
    run(0);
    course.expect_in("out/students.csv", "\nal,4,");

    let mut without_git = course.command("--list --times=times.csv");
    without_git.env("PATH", "");
    expect(&ended(without_git, 2), "cannot run git");
}

#[test]
#[ignore = "make e2e"]
fn a_rejection_and_an_inner_archive_wait_for_staff_in_every_export() {
    let course = Course::new("withheld-term", TERM, 0);
    course.hand_in("al_11_901_lab", STATIC);
    course.hand_in("bo_12_902_lab/submission", PASS);
    course.write("class/bo_12_902_lab/raft/src/lib.rs", "pub const WORKS: bool = false;");
    course.write("times.csv", "student,time\nAl,2026-11-25T12:00Z\nBo,2026-11-25T12:00Z");
    course.export_from_canvas(100, ["", ""]);
    let run = "--out=out --assignment=lab --roster=roster.csv --times=times.csv";

    let printed = course.run(run, 1);
    expect(&printed, "unreviewed rejection). Read the flagged code");
    expect(&printed, "may be the finished one). Repack");
    expect(&course.run_term(&[], 1), "has 100 points, not 35; pass --scale or --raw");
    assert!(!course.0.join("term/lab-canvas.csv").exists());
    let printed = course.run_term(&["--scale"], 1);
    expect(&printed, "to accept the code and grade it, rerun `grade run` with --reviewed al_11");
    expect(&printed, "earns no points, rerun `grade run` with --confirm al_11");
    assert_eq!(course.scores_in("term/lab-canvas.csv"), "");

    fs::remove_dir_all(course.0.join("class/bo_12_902_lab/raft")).unwrap();
    course.run(&format!("{run} --confirm=al_11"), 0);
    course.run(run, 0);
    course.run_term(&["--scale"], 0);
    assert_eq!(course.scores_in("term/lab-canvas.csv"), "Al,11,,0 Bo,12,,100");

    // Al appeals successfully, and the term switches to raw points.
    course.export_from_canvas(100, ["30", "100"]);
    expect(&course.run_term(&["--raw"], 1), "has another grade (2): Al in lab; Bo in lab\n");
    let lower = ["--raw", "--replace-grade=lab=Bo"];
    course.run_term(&lower, 1);
    assert_eq!(course.scores_in("term/lab-canvas.csv"), "Bo,12,,35");

    course.export_from_canvas(100, ["", "100"]);
    course.run_term(&lower, 0);
    assert_eq!(course.scores_in("term/lab-canvas.csv"), "Al,11,,0 Bo,12,,35");

    // An earlier release exported these points without a choice, and kept no record.
    fs::remove_file(course.0.join("term/lab-canvas.exported.json")).unwrap();
    course.export_from_canvas(100, ["0", "35"]);
    course.run_term(&[], 1);
    course.run_term(&["--scale"], 0);
    assert_eq!(course.scores_in("term/lab-canvas.csv"), "Al,11,,0 Bo,12,,100");

    // These scores would have no late penalty.
    course.run("--out=flags --tests=3A --roster=roster.csv --raw", 1);
    assert!(!course.0.join("flags/canvas.csv").exists());
    course.write("roster.csv", &course.read("roster.csv").replace("Lab", "Quiz").replace("35", ""));
    course.run("--out=flags --tests=3A --roster=roster.csv --raw --assignment=Quiz", 1);
    course.expect_in("flags/canvas.csv", "Bo,12,,5");
}

#[test]
#[ignore = "make e2e"]
fn an_assignments_tests_are_not_exported_without_their_penalty_under_another_title() {
    let first = "[assignments.first]\nparts = ['3A', '3B']\n\
        due = '2026-11-01 23:59 UTC'\npercent_per_day = 10";
    let course = Course::new("withheld-title", &format!("{TERM}\n{first}"), 0);
    course.hand_in("al_11_901_lab", PASS);
    course.export_from_canvas(35, ["", ""]);
    course.write("roster.csv", &course.read("roster.csv").replace("Lab", "Raft"));
    for (out, flag) in [
        ("labs", "--labs=3,4"),
        ("parts", "--tests=3A,3B"),
        ("labs-reversed", "--labs=4,3"),
        ("parts-reversed", "--tests=3B,3A"),
        ("modules", "--tests=raft_3A::,raft_3B"),
        ("all-parts", "--tests=raft_3,kvraft_4"),
        ("crate", "--labs=3,4 --tests=raft"),
    ] {
        let options = format!("--out={out} {flag} --roster=roster.csv --raw --assignment=Raft");
        expect(&course.run(&options, 0), "only `grade term` exports them");
        assert!(!course.0.join(out).join("canvas.csv").exists());
    }
}

#[test]
#[ignore = "make e2e"]
fn a_term_applies_decisions_with_a_newer_roster_and_exports_nothing_without_one() {
    let course = Course::new("withheld-newer", "seeds = 1\nassignments.lab.labs = [3, 4]", 0);
    course.hand_in("al", PASS);
    course.hand_in("mystery", PASS);
    course.export_from_canvas(35, ["", ""]);
    course.run("--out=out --roster=roster.csv --assignment=lab", 1);
    course.write("out/matches.csv", &course.read("out/matches.csv").replace(",\r", ",Bo\r"));
    course.run_term(&[], 0);

    let newer = "Student,ID,SIS Login ID,Lab (5),Quiz (6),Current Score\n\
        Points Possible,,,35,5,(read only)\nAl,11,al,20,5,62.5\nBo,12,bo,35,4,97.5";
    course.write("roster.csv", newer);
    assert!(!course.run_term(&["--keep-grade=lab=Al"], 0).contains("warning"));
    assert_eq!(course.scores_in("term/lab-canvas.csv"), "Bo,12,,35");

    course.run("--out=out --roster=roster.csv --assignment=lab", 0);
    expect(&course.run_term(&["--roster=typo.csv"], 1), "typo.csv is missing");
    course.run_term(&[], 0);
    course.write("roster.csv", &newer.replace("Lab", "Raft"));
    expect(&course.run_term(&[], 1), "the roster has lost their column");
    fs::remove_file(course.0.join("roster.csv")).unwrap();
    expect(&course.run_term(&[], 1), "roster.csv is missing; pass a new download as --roster");
    assert!(!course.0.join("term/lab-canvas.csv").exists());
    course.expect_in("term/term.csv", "\nAl,al,20,35,");
    course.write("download.csv", newer);
    course.run_term(&["--roster=download.csv"], 0);
    assert_eq!(course.scores_in("term/lab-canvas.csv"), "Bo,12,,35");

    course.write("roster.csv", newer);
    expect(&course.run_term(&[], 1), "an earlier export had a newer roster");

    fs::remove_file(course.0.join("out/grading.json")).unwrap();
    expect(&course.run_term(&[], 2), "out has results, but no grading.json");
}

#[test]
#[ignore = "make e2e"]
fn the_term_withholds_a_rejected_lab_that_an_older_gradebook_does_not_mention() {
    let course = Course::new("withheld-older", "seeds = 1\nassignments.lab.labs = [3, 4]", 0);
    let files = sources(&course.0.join("toy"), &["raft", "kvraft"]);
    workspace::write(&files, &course.0.join("class/al")).unwrap();
    let shared = "pub static N: std::sync::Mutex<u64> = std::sync::Mutex::new(0);\n";
    let path = "class/al/kvraft/src/lib.rs";
    course.write(path, &(course.read(path) + shared));
    course.run("--out=out --assignment=lab", 1);

    let field = r#""has_rejected_lab":true,"#;
    course.expect_in("out/gradebook.json", field);
    course.write("out/gradebook.json", &course.read("out/gradebook.json").replace(field, ""));
    expect(&course.run_term(&[], 1), "an unreviewed rejection (1): al in lab");
}

#[test]
#[ignore = "make e2e"]
fn an_export_fits_the_platform_and_replaces_only_its_own_grades() {
    let course = Course::new("withheld-export", "seeds = 1", 0);
    course.hand_in("al_11_901_lab", FAIL);
    course.hand_in("bo_12_902_lab", FAIL);
    course.export_from_canvas(100, ["", ""]);
    // The only column is chosen while it is empty, and then stays chosen.
    let run = "--tests=3A --roster=roster.csv";
    expect(&course.run(&format!("{run} --out=out"), 1), "not 5; pass --scale or --raw");
    assert!(!course.0.join("out/canvas.csv").exists());
    course.run(&format!("{run} --out=out --scale"), 0);
    assert_eq!(course.scores_in("out/canvas.csv"), "Al,11,,0 Bo,12,,0");

    // An earlier release kept no record of its exports.
    fs::remove_file(course.0.join("out/canvas.exported.json")).unwrap();
    course.export_from_canvas(100, ["30.00", "0.00"]);
    course.hand_in("bo_12_902_lab", PASS);
    expect(&course.run(&format!("{run} --out=out --scale"), 1), "the platform has a 0 (1): Bo\n");
    for _ in 0..2 {
        let printed = course.run(&format!("{run} --out=out --scale --replace-zeros"), 1);
        expect(&printed, "has another grade (1): Al\n");
        assert_eq!(course.scores_in("out/canvas.csv"), "Bo,12,,100");
    }
    course.export_from_canvas(100, ["30.00", "100.00"]);
    course.run(&format!("{run} --out=out --scale --keep-grade=Al"), 0);
    ended(command(&course.0, &["merge", "out", "--out=merged"]), 0);
    assert_eq!(course.scores_in("merged/canvas.csv"), "Bo,12,,100");

    // The roster's new grade does not outdate an edited report.
    course.export_from_canvas(100, ["30.00", ""]);
    course.run(&format!("{run} --out=out --scale"), 0);
    course.write("out/bo_12/feedback/report.txt", "Well done.");
    course.export_from_canvas(100, ["30.00", "100.00"]);
    course.run(&format!("{run} --out=out --scale"), 0);
}

#[test]
#[ignore = "make e2e"]
fn a_namesakes_file_does_not_replace_a_certain_one() {
    let course = Course::new("withheld-namesake", "seeds = 1", 0);
    course.hand_in("2026001_Ines_Varga", PASS);
    course.hand_in("Varga_lab3", FAIL);
    course.write("roster.csv", "sid,name\n2026001,Ines Varga");
    let times = "2026001_Ines_Varga,2026-11-25T10:00Z\nVarga_lab3,2026-11-25T11:00Z";
    course.write("times.csv", &format!("submission,time\n{times}"));
    let run = |code| course.run("--out=out --tests=3A --roster=roster.csv --times=times.csv", code);
    expect(&run(1), "matches.csv has 1 file to decide");
    course.expect_in("out/students.csv", "\nInes Varga,,");

    let table = course.read("out/matches.csv");
    for (decision, score) in [("nobody", 5), ("yes", 0)] {
        course.write("out/matches.csv", &table.replace(",\r", &format!(",{decision}\r")));
        run(0);
        course.expect_in("out/students.csv", &format!("\nInes Varga,{score},"));
    }
}

#[test]
#[ignore = "make e2e"]
fn fresh_shards_do_not_regroup_a_merged_class() {
    let course = Course::new("withheld-regrouped", "seeds = 1", 0);
    course.hand_in("team1", PASS);
    let merge = |groups: [&str; 2], code| {
        let [bo, cy] = groups;
        course.write("roster.csv", &format!("student,group\nAl,team1\nBo,{bo}\nCy,{cy}"));
        let _ = fs::remove_dir_all(course.0.join("shard"));
        course.run("--out=shard --tests=3A --roster=roster.csv", 0);
        ended(command(&course.0, &["merge", "shard", "--out=out"]), code)
    };
    merge(["team1", "team2"], 0);
    for groups in [["team2", "team2"], ["team1", "team1"]] {
        expect(&merge(groups, 2), "run `grade run` with `--out out` and no shard");
        course.expect_in("out/students.csv", "\nBo,5,");
    }
    merge(["team1", "team3"], 0);
}

#[test]
#[ignore = "make e2e"]
fn gradescope_applies_the_late_policy_from_each_students_deadline() {
    let course = Course::new("withheld-gradescope", LATE, 0);
    course.hand_in("al", PASS);
    let results = |own_day: u32, code| -> Value {
        let dates = |day| json!({ "due_date": format!("2026-11-{day}T23:59:00.0-05:00") });
        let metadata = json!({
            "created_at": "2026-11-28T20:00:00.0-05:00",
            "assignment": dates(25),
            "users": [{ "assignment": dates(own_day) }],
        });
        course.write("metadata.json", &metadata.to_string());
        course.run("--out=out --metadata=metadata.json --gradescope=results.json", code);
        course.read("results.json").parse().unwrap()
    };
    assert_eq!(results(25, 0)["score"], 24.5);
    course.run("--out=out --metadata=metadata.json --junit=junit.xml", 0);
    expect(&course.read("out/students.csv"), ",24.5,35,");
    expect(results(27, 0)["output"].as_str().unwrap(), "1 day late. That costs 3.5");
    assert!(results(28, 0)["score"].is_null());
    assert_eq!(results(20, 1)["extra_data"]["discard"], true);

    // JUnit has no score, so it needs no time.
    course.run("--out=out --junit=junit.xml", 0);

    fs::remove_dir_all(course.0.join("out")).unwrap();
    course.write("toy/grade.toml", &format!("parts.3B.hidden = true\n{LATE}"));
    let hidden = results(25, 0);
    assert_eq!(hidden["score"], 24.5);
    assert_eq!(hidden["output"], "This submission is late, which costs 30 %.");

    fs::remove_dir_all(course.0.join("out")).unwrap();
    course.write("toy/grade.toml", TERM);
    assert!(results(25, 0)["score"].is_null());
}

#[test]
#[ignore = "make e2e"]
fn an_unreadable_lab_is_withheld_and_explained_while_the_student_can_resubmit() {
    let policy = "seeds = 1\nparts.3B.hidden = true\n[late]\ndue = '2019-12-31T12:00:00Z'\npercent_per_day = 10";
    let course = Course::new("withheld-unreadable", policy, 0);
    let files = sources(&course.0.join("toy"), &["raft", "kvraft"]);
    workspace::write(&files, &course.0.join("class/al")).unwrap();
    course.write("class/al/kvraft/src/lib.rs", &"// More than 1 MiB.\n".repeat(1 << 16));
    for (year, is_discarded) in [(2199, false), (2020, true)] {
        let dates = json!({ "late_due_date": format!("{year}-01-02T00:00:00Z") });
        let metadata = json!({ "created_at": "2020-01-01T00:00:00Z", "assignment": dates });
        course.write("metadata.json", &metadata.to_string());
        course.run("--out=out --metadata=metadata.json --gradescope=results.json", 1);
        let results: Value = course.read("results.json").parse().unwrap();
        assert_eq!(results["extra_data"]["discard"], is_discarded);
        let output = results["output"].as_str().unwrap();
        expect(output, "A lab in this submission cannot be read: ");
        assert!(output.ends_with("costs 10 %."), "points would reveal the hidden tests: {output}");
        course.expect_in("out/al/prairielearn.json", r#""gradable": false"#);
    }
}

/// A stopped process stands for one that gets no CPU. Sleeping beyond the limit is the solution's own doing.
#[test]
#[cfg(target_os = "linux")]
#[ignore = "make e2e"]
fn waiting_for_a_cpu_costs_no_points() {
    use std::process::Command;
    use std::sync::atomic::AtomicBool;
    use std::time::Duration;

    use labstudent::testing::process::{End, Limits};
    use labsupervisor::event::Job;
    use labsupervisor::process::Worker;

    let end = |script: &str| {
        let limits =
            Limits { wall: Duration::from_secs(1), print: 1 << 10, stop: &AtomicBool::new(false) };
        let mut shell = Command::new("sh");
        shell.args(["-c", script]);
        let job = Job::new(Vec::new(), None).unwrap();
        Worker::start(shell, &[], &job, &limits).unwrap().receive::<Value>().unwrap_err()
    };
    assert!(matches!(end("(sleep 3; kill -CONT $$) & kill -STOP $$"), End::Ended(_)));
    assert_eq!(end("sleep 30"), End::OutOfTime);
    assert_eq!(end("kill -STOP $$"), End::Starved);
}
