//! Follows the grader's scores and the platform's gradebook through a term, in which they must not disagree in silence.

use std::fs;

use grade::files::archive;

use super::withheld::{FAIL, PASS, expect};
use super::{Course, ended};
use crate::common::command;

pub(super) const TERM: &str = "seeds = 1\n[assignments.lab]\nlabs = [3, 4]\n\
    due = '2026-11-25 23:59 UTC'\npercent_per_day = 10";
pub(super) const RUN: &str = "--out=out --assignment=lab --roster=roster.csv --times=times.csv";

/// Returns a course in which Al's work came a day late and earns 31.5 of 35 points. Bo's came on time, and earns none.
pub(super) fn course(name: &str, policy: &str) -> Course {
    let course = Course::new(name, policy, 0);
    course.hand_in("al_LATE_11_901_lab", PASS);
    course.hand_in("bo_12_902_lab", FAIL);
    course.write("times.csv", "submission,time\nal_11,2026-11-26T12:00Z");
    course.export_from_canvas(35, ["", ""]);
    course
}

#[test]
#[ignore = "make e2e"]
fn the_term_follows_a_choice_until_either_value_changes() {
    let course = course("platform-term", TERM);
    assert!(!course.run(RUN, 0).contains("time unknown"));
    course.export_from_canvas(35, ["0.00", "20.00"]);
    let printed = course.run_term(&[], 1);
    expect(&printed, "the platform has a 0 (1): Al in lab\n");
    expect(&printed, "--out=term --replace-zeros\n");
    expect(&printed, "Bo in lab: 20 on the platform, 0 here\n    to keep the platform's 20: ");
    course.expect_in("term/term.csv", "\nAl,al,,35,");
    assert_eq!(course.scores_in("term/lab-canvas.csv"), "");

    course.run_term(&["--replace-zeros"], 1);
    expect(&course.run_term(&["--keep-grade=Bo"], 2), "must be ASSIGNMENT=STUDENT");
    expect(&course.run_term(&["--keep-grade=lab=Cy"], 2), "has no student `Cy`");
    expect(&course.run_term(&["--keep-grade=lab=Bo", "--replace-grade=lab=Bo"], 2), "omit one");
    course.run_term(&["--keep-grade=lab=Bo", "--replace-zeros"], 0);
    course.run(RUN, 0);
    expect(&course.run_term(&[], 1), "the platform has a 0 (1): Al in lab\n");
    course.run_term(&["--replace-zeros"], 0);
    assert_eq!(course.scores_in("term/lab-canvas.csv"), "Al,11,,31.5");
    course.expect_in("term/term.csv", "\nBo,bo,20,35,");
    course.expect_in("term/feedback/Bo.txt", "lab: 20 of 35 points\n  the platform's grade stands");

    // Staff upload the export, and keep it when Al's score falls.
    course.export_from_canvas(35, ["31.50", "20.00"]);
    course.run_term(&[], 0);
    course.write("exceptions.toml", "students.Al.score.lab = 5");
    course.run_term(&["--exceptions=exceptions.toml", "--keep-grade=lab=Al"], 0);
    course.run_term(&["--exceptions=exceptions.toml"], 0);
    course.expect_in("term/term.csv", "\nAl,al,31.5,35,");
    course.write("exceptions.toml", "students.Al.score.lab = 6");
    for _ in 0..2 {
        let printed = course.run_term(&["--exceptions=exceptions.toml"], 1);
        expect(&printed, "31.5 on the platform, 5.4 here");
    }

    // They later give Al a 0 for cheating. Keeping it outlasts the next batch of zeros.
    course.export_from_canvas(35, ["0.00", "20.00"]);
    course.write("exceptions.toml", "");
    course.run_term(&["--exceptions=exceptions.toml"], 1);
    course.run_term(&["--keep-grade=lab=Al"], 0);
    course.run_term(&["--replace-zeros"], 0);
    course.expect_in("term/feedback/Al.txt", "lab: 0 of 35 points\n  1 day late\n  the platform's");

    course.write("exceptions.toml", "students.Bo.score.lab = 25");
    let by_hand = "--exceptions=exceptions.toml";
    expect(&course.run_term(&[by_hand], 1), "20 on the platform, 25 here");
    course.run_term(&[by_hand, "--replace-grade=lab=Bo"], 0);
    assert_eq!(course.scores_in("term/lab-canvas.csv"), "Bo,12,,25");
    course.export_from_canvas(35, ["0.00", "21.00"]);
    expect(&course.run_term(&[by_hand], 1), "21 on the platform, 25 here");

    // A cell that is not a number counts too, although it is newer than the grading run.
    course.export_from_canvas(35, ["EX", "B+"]);
    course.write("exceptions.toml", "");
    expect(&course.run_term(&[by_hand], 1), "a grade cell needs manual review (1): Bo in lab");
    course.expect_in("term/term.csv", "\nAl,al,0,0,");
    course.run(RUN, 1);
    course.export_from_canvas(35, ["", ""]);
    course.run_term(&[], 0);
    assert_eq!(course.scores_in("term/lab-canvas.csv"), "Al,11,,31.5 Bo,12,,0");
}

#[test]
#[ignore = "make e2e"]
fn a_single_assignment_follows_a_choice_in_its_export_table_and_report() {
    let late = "seeds = 1\n[late]\ndue = '2026-11-25 23:59 UTC'\npercent_per_day = 10";
    let course = course("platform-run", late);
    course.export_from_canvas(70, ["0", "40"]);
    let run = |options: &str, code| course.run(&format!("{RUN} {options}"), code);
    expect(&run("--scale", 1), "Bo: 40 on the platform, 0 here\n  Bo: to keep the platform's 40: ");
    course.expect_in("out/bo_12/feedback/report.txt", "on hold");
    course.expect_in("out/index.html", "withheld: needs staff, the platform has a 0");
    assert_eq!(course.read("out/summary.txt").matches("Bo").count(), 1);

    for options in ["--scale --replace-zeros --keep-grade=Bo", "--scale --replace-zeros"] {
        run(options, 0);
        assert_eq!(course.scores_in("out/canvas.csv"), "Al,11,,63");
        course.expect_in("out/students.csv", "\nBo,20,35,");
        course.expect_in("out/bo_12/feedback/report.txt", "it counts as 20 points");
        course.expect_in("out/summary.txt", "mean 25.75");
        course.expect_in("out/index.html", "<b>25.75</b> mean");
    }
    course.export_from_canvas(70, ["63", "40"]);
    run("--scale", 0);
    ended(command(&course.0, &["merge", "out", "--out=merged"]), 0);
    course.expect_in("merged/students.csv", "\nBo,20,35,");

    run("--scale --replace-grade=Bo", 0);
    assert_eq!(course.scores_in("out/canvas.csv"), "Al,11,,63 Bo,12,,0");
    assert!(!course.read("out/bo_12/feedback/report.txt").contains("platform"));
}

#[test]
#[ignore = "make e2e"]
fn a_missing_submission_gets_its_zero_on_request_once_nothing_can_change_it() {
    let course = Course::new("platform-absent", TERM, 0);
    course.hand_in("al_11_901_lab", PASS);
    course.write("times.csv", "submission,time\nal_11,2026-11-25T12:00Z");
    let roster = |bo: &str| {
        let header = "Student,ID,SIS Login ID,Lab (5),due\nPoints Possible,,,35,";
        let rows = format!("Al,11,al,,\n\"Li, Bo\",12,bo,{bo}\n\"Student, Test\",99,0a1b,,");
        course.write("roster.csv", &format!("{header}\n{rows}"));
    };
    let has_zero = |options: &[&str], code| {
        let printed = course.run_term(&[options, &["--zero-missing"]].concat(), code);
        let has_zero = course.scores_in("term/lab-canvas.csv").ends_with(",12,,0");
        assert_eq!(printed.contains("only with the whole class"), code == 0 && !has_zero);
        assert_eq!(printed.contains("lab: zeros exported for missing work: 1\n"), has_zero);
        has_zero
    };
    roster(",");
    course.run(RUN, 0);
    let printed = course.run_term(&[], 0);
    expect(&printed, "nothing handed in (1): Li, Bo in lab\n  --zero-missing exports it");
    assert_eq!(course.scores_in("term/lab-canvas.csv"), "Al,11,,35");
    assert!(has_zero(&[], 0));
    assert_eq!(course.read("term/term.csv").lines().count(), 3, "the test student is left out");

    course.write("exceptions.toml", "students.'Bo Li'.extra_days.lab = 36500");
    assert!(!has_zero(&["--exceptions=exceptions.toml"], 0));
    course.write("exceptions.toml", "");
    roster("18,");
    assert!(!has_zero(&["--exceptions=exceptions.toml"], 1));
    assert!(!course.run_term(&[], 1).contains("nothing handed in"), "Bo is listed once");
    roster(",2199-01-01T00:00Z");
    assert!(!has_zero(&[], 0));

    roster(",");
    course.hand_in("mystery", PASS);
    course.run(RUN, 1);
    assert!(!has_zero(&[], 1));
}

#[test]
#[ignore = "make e2e"]
fn a_regrade_of_one_student_exports_no_zero_for_missing_work() {
    let late = "seeds = 1\n[late]\ndue = '2026-11-25 23:59 UTC'\npercent_per_day = 10";
    let course = course("platform-appeal", late);
    course.run(RUN, 0);
    let mut regrade = command(&course.0, &["run", "--root=toy", "--build=build", "--regrade=out"]);
    regrade.args(RUN.replace("=out", "=appeal").split(' ')).arg("class/al_LATE_11_901_lab.tar.gz");
    ended(regrade, 0);
    assert_eq!(course.scores_in("appeal/canvas.csv"), "Al,11,,31.5 Bo,12,,0");
    course.expect_in("appeal/students.csv", "\nBo,0,35,bo_12,0,0,not graded again");

    // A new run cannot tell that Bo was left out, so it leaves the cell blank.
    fs::remove_file(course.0.join("class/bo_12_902_lab.tar.gz")).unwrap();
    let printed = course.run(&RUN.replace("=out", "=new"), 0);
    expect(&printed, "no 0 for missing work in canvas.csv (1): Bo\n  --zero-missing exports it");
    assert_eq!(course.scores_in("new/canvas.csv"), "Al,11,,31.5");
    let printed = course.run(&RUN.replace("=out", "=new --zero-missing"), 0);
    expect(&printed, "canvas.csv: zeros exported for missing work: 1");
    assert_eq!(course.scores_in("new/canvas.csv"), "Al,11,,31.5 Bo,12,,0");
}

#[test]
#[ignore = "make e2e"]
fn the_term_follows_a_choice_that_its_grading_run_made_later() {
    let course = course("platform-later-choice", "seeds = 1");
    let run = |options: &str| course.run(&format!("{RUN}{options}"), 0);
    let term = || course.run_term(&["--policy=term.toml"], 0);
    course.write("term.toml", "seeds = 1\n[assignments.lab]\nlabs = [3, 4]");
    run("");
    term();

    course.export_from_canvas(35, ["35.00", "0.00"]);
    course.hand_in("al_LATE_11_901_lab", FAIL);
    // Staff may change their minds before they upload.
    for _ in 0..2 {
        run(" --keep-grade=Al");
        term();
        course.expect_in("term/term.csv", "\nAl,al,35,35,");
        assert_eq!(course.scores_in("term/lab-canvas.csv"), "Bo,12,,0");

        run(" --replace-grade=Al");
        expect(&course.run_term(&["--policy=term.toml"], 1), "35 on the platform, 0 here");
        course.run_term(&["--policy=term.toml", "--replace-grade=lab=Al"], 0);
        assert_eq!(course.scores_in("term/lab-canvas.csv"), "Al,11,,0 Bo,12,,0");
    }

    course.run_term(&["--policy=term.toml", "--keep-grade=lab=Al"], 0);
    term();
    course.expect_in("term/term.csv", "\nAl,al,35,35,");
}

#[test]
#[ignore = "make e2e"]
fn a_group_set_takes_the_maximum_and_the_grades_from_the_gradebook() {
    let course = Course::new("platform-groups", TERM, 0);
    course.hand_in("team1_11_901_lab", PASS);
    course.write("times.csv", "submission,time\nteam1_11,2026-11-25T12:00Z");
    course.export_from_canvas(100, ["", "0"]);
    let printed = course.run(RUN, 1);
    assert!(
        printed.contains("Canvas's group set") && !printed.contains("matches.csv"),
        "{printed}"
    );

    course.write(
        "groups.csv",
        "name,canvas_user_id,login_id,group_name\nAl,11,al,Team 1\nBo,12,bo,Team 1",
    );
    course.run(&RUN.replace("roster.csv", "groups.csv"), 0);
    expect(&course.run_term(&["--scale"], 1), "--scale needs the assignment's maximum");
    expect(&course.run_term(&["--roster=roster.csv"], 1), "has 100 points, not 35");
    course.run_term(&["--roster=roster.csv", "--scale"], 1);
    course.run_term(&["--roster=roster.csv", "--scale", "--replace-zeros"], 0);
    assert_eq!(course.scores_in("term/lab-canvas.csv"), "Al,11,,100 Bo,12,,100");
}

#[test]
#[ignore = "make e2e"]
fn a_typed_time_does_not_pass_to_the_next_upload() {
    let course = course("platform-replaced", TERM);
    course.hand_in("cy", FAIL);
    course.write("roster.csv", &(course.read("roster.csv") + "\nCy,13,cy,"));
    let times =
        |day| format!("submission,time\nal_11,2026-11-{day}T12:00Z\ncy,2026-11-{day}T12:00Z");
    course.write("times.csv", &times(26));
    course.run(RUN, 0);

    let [first, second] =
        [901, 977].map(|id| course.0.join(format!("class/al_LATE_11_{id}_lab.tar.gz")));
    fs::rename(first, second).unwrap();
    course.hand_in("cy", PASS);
    for _ in 0..2 {
        expect(&course.run(RUN, 1), "Al: its time in --times is that of the upload it replaced");
        expect(&course.run_term(&[], 1), "time unknown (2): Al in lab; Cy in lab");
    }
    course.write("times.csv", &times(30));
    course.run(RUN, 0);
    course.run_term(&[], 0);
    assert_eq!(course.scores_in("term/lab-canvas.csv"), "Al,11,,17.5 Bo,12,,0 Cy,13,,17.5");
}

#[test]
#[ignore = "make e2e"]
fn a_students_time_does_not_pass_to_an_upload_with_another_name() {
    let course = Course::new("platform-renamed", TERM, 0);
    course.hand_in("al_v1", FAIL);
    course.hand_in("test-student", PASS);
    course.write("roster.csv", "student\nAl\nTest Student");
    course.write("times.csv", "student,time\nAl,2026-11-25T12:00Z\nTest Student,2026-11-25T12:00Z");
    course.run(RUN, 0);
    // Only Canvas adds a test student of its own.
    course.expect_in("out/students.csv", "\nTest Student,35,");

    fs::remove_file(course.0.join("class/al_v1.tar.gz")).unwrap();
    course.hand_in("al_v2", PASS);
    expect(&course.run(RUN, 0), "time unknown (1): Al");
    expect(&course.run_term(&[], 1), "Al in lab: its time in --times is that of the upload it");

    fs::remove_file(course.0.join("class/al_v2.tar.gz")).unwrap();
    course.hand_in("al_v3", PASS);
    expect(&course.run(RUN, 0), "time unknown (1): Al");
}

#[test]
#[ignore = "make e2e"]
fn a_percentage_on_the_platform_is_compared_and_kept_as_points() {
    let course = Course::new("platform-percent", "seeds = 1", 0);
    course.hand_in("Al Wu_7_assignsubmission_file", PASS);
    let run = |cell: &str, code| {
        let header = "First name,Last name,Email address,Assignment: Lab (Percentage)";
        course.write("roster.csv", &format!("{header}\nAl,Wu,a@b.c,{cell}"));
        course.run("--out=out --assignment=Lab --roster=roster.csv", code)
    };
    run("100.00 %", 0);
    expect(&run("80.00 %", 1), "28 on the platform, 35 here");
    let mut keep = course.command("--out=out --assignment=Lab --roster=roster.csv");
    keep.arg("--keep-grade=Al Wu");
    ended(keep, 0);
    course.expect_in("out/students.csv", "\nAl Wu,28,35,");
}

#[test]
#[ignore = "make e2e"]
fn a_moodle_export_answers_the_newest_worksheet() {
    let course = Course::new("platform-moodle", "seeds = 1\nassignments.lab.labs = [3, 4]", 0);
    course.hand_in("Al Wu_7_assignsubmission_file", PASS);
    let header = "Identifier,Full name,Grade,Maximum Grade,Last modified (grade)";
    course.write("roster.csv", &format!("{header}\nParticipant 7,Al Wu,,35.00,-"));
    course.run("--out=out --assignment=lab --roster=roster.csv", 0);

    course.write("new.csv", &format!("{header}\nParticipant 7,Al Wu,12.00,70.00,Monday"));
    let options = ["--roster=new.csv", "--scale", "--replace-grade=lab=Al Wu"];
    expect(&course.run_term(&options[..2], 1), "--replace-grade 'lab=Al Wu'");
    course.run_term(&options, 0);
    course.expect_in("term/lab-moodle.csv", "Participant 7,Al Wu,Monday,70");
}

#[test]
#[ignore = "make e2e"]
fn an_unclosed_brace_gets_the_score_of_code_that_does_not_compile() {
    let course = Course::new("platform-brace", "seeds = 1", 0);
    course.hand_in("al", r#"{ "pass""#);
    course.run("--out=out --tests=3A", 0);
    course.expect_in("out/students.csv", "\nal,0,5,al,0,0,does not compile");

    // The compiler skips the first line, so this file has tokens. The scan could not check them.
    let nested = format!("#!\"\nconst N: bool = {}1{};", "(".repeat(200), ")".repeat(200));
    let files = [("raft/src/lib.rs".to_owned(), nested.into_bytes())].into();
    fs::write(course.0.join("class/al.tar.gz"), archive::pack(&files).unwrap()).unwrap();
    expect(&course.run("--out=out --tests=3A", 1), "an unreviewed rejection");
}
