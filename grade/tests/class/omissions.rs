//! Leaves a file, a table or an option out of a command. No other student's result may change.

use std::fs;

use super::platform::{RUN, TERM, course};
use super::withheld::{FAIL, PASS, expect};
use super::{Course, ended};
use crate::common::command;

const LATE: &str = "seeds = 1\n[late]\ndue = '2026-11-25 23:59 UTC'\npercent_per_day = 10";
const AL: &str = "al_LATE_11_901_lab";

impl Course {
    pub(super) fn withdraw(&self, name: &str) {
        fs::remove_file(self.0.join(format!("class/{name}.tar.gz"))).unwrap();
    }
}

#[test]
#[ignore = "make e2e"]
fn a_term_stops_without_its_exceptions_until_an_empty_file_ends_them() {
    let course = course("omitted-exceptions", TERM);
    course.run(RUN, 0);
    course.write("exceptions.toml", "students.Al.extra_days.lab = 1\nstudents.Gone.dropped = true");
    let with = ["--exceptions=exceptions.toml"];
    expect(&course.run_term(&with, 0), "warning: [students.\"Gone\"]: no student has this name");
    course.export_from_canvas(35, ["35", "0"]);
    expect(&course.run_term(&[], 2), "pass --exceptions exceptions.toml again, or an empty file");
    assert_eq!(course.scores_in("term/lab-canvas.csv"), "Al,11,,35 Bo,12,,0");

    course.write("exceptions.toml", "");
    for options in [&with[..], &[]] {
        expect(&course.run_term(options, 1), "Al in lab: 35 on the platform, 31.5 here");
        assert_eq!(course.scores_in("term/lab-canvas.csv"), "Bo,12,,0");
    }
}

#[test]
#[ignore = "make e2e"]
fn a_rerun_and_a_regrade_keep_the_results_of_files_that_were_not_passed() {
    let course = course("omitted-files", &format!("{TERM}\n[term]\nslip_days = 2"));
    course.write("times.csv", &format!("submission,time\n{AL}.tar.gz,2026-11-26T12:00Z"));
    course.run(RUN, 0);
    expect(&course.run_term(&[], 0), "turn off the platform's own late policy");
    let (table, report) =
        (course.read("term/term.csv"), course.read("out/al_11/feedback/report.txt"));
    expect(&table, "\nAl,al,35,35,100,1,1,");

    course.withdraw(AL);
    // This time belongs to a newer upload, which was not passed.
    course.write("times.csv", &course.read("times.csv").replace("-26T", "-29T"));
    for (out, options) in [("out", ""), ("again", " --regrade=out"), ("again", "")] {
        let mut run = command(&course.0, &["run", "--root=toy", "--build=build"]);
        run.arg("class/bo_12_902_lab.tar.gz");
        run.args(format!("{}{options}", RUN.replace("=out", &format!("={out}"))).split(' '));
        expect(&ended(run, 0), "not graded again (1): Al\n");
        assert_eq!(course.read(&format!("{out}/al_11/feedback/report.txt")), report);
        course.run_term(&[&format!("lab={out}")], 0);
        assert_eq!(course.read("term/term.csv"), table);
    }
    expect(&course.run(&format!("{RUN} --confirm=al_11"), 2), "pass the files of `al_11` too");

    // A section's roster lacks Al, whose cell is then unknown.
    course.write("roster.csv", &course.read("roster.csv").replace("Al,11,al,\n", ""));
    course.run(RUN, 0);
    expect(&course.run_term(&[], 0), "not exported, because the roster lacks them (1): Al in lab");
    course.expect_in("term/term.csv", "\nAl,al,35,35,100,1,1,");
    assert_eq!(course.scores_in("term/lab-canvas.csv"), "Bo,12,,0");

    course.export_from_canvas(35, ["", ""]);
    course.write("times.csv", "submission,time");
    course.write("out/matches.csv", "file,suggestion,decision\nal_11/,,nobody");
    for _ in 0..2 {
        assert!(!course.run(RUN, 0).contains("warning"));
        course.expect_in("out/students.csv", "\nAl,0,35,,,0,nothing handed in");
    }
}

#[test]
#[ignore = "make e2e"]
fn a_regrade_with_other_points_withholds_the_results_that_it_cannot_keep() {
    let course = Course::new("omitted-points", "seeds = 1", 0);
    course.hand_in("al", PASS);
    course.hand_in("bo", PASS);
    course.run("--out=out --tests=3A", 0);
    course.withdraw("al");
    course.write("toy/grade.toml", "seeds = 1\nparts.3A.points = 8");
    let mut regrade =
        command(&course.0, &["run", "class/bo.tar.gz", "--root=toy", "--build=build"]);
    regrade.args(["--regrade=out", "--out=again", "--tests=3A"]);
    expect(&ended(regrade, 1), "al has no results for these tests and points; pass it too");
    course.expect_in("again/students.csv", "\nal,,8,");

    // `nobody` needs no roster.
    course.write("again/matches.csv", "file,suggestion,decision\nal.tar.gz,,nobody");
    let mut rerun = command(&course.0, &["run", "class/bo.tar.gz", "--root=toy", "--build=build"]);
    rerun.args(["--regrade=out", "--out=again", "--tests=3A"]);
    ended(rerun, 0);
    assert_eq!(course.read("again/students.csv").lines().count(), 2);
}

#[test]
#[ignore = "make e2e"]
fn a_file_that_was_not_passed_keeps_waiting_and_takes_no_new_student() {
    let course = Course::new("omitted-waiting", "seeds = 1", 0);
    course.write("roster.csv", "name,sid\nAl,1001\nBo,1002");
    course.hand_in("1001", FAIL);
    course.hand_in("mystery", PASS);
    let run = |code| course.run("--out=out --tests=3A --roster=roster.csv", code);
    run(1);
    course.withdraw("mystery");
    expect(&run(1), "matches.csv has 1 file to decide");
    course.write("out/matches.csv", &course.read("out/matches.csv").replace(",\r", ",Bo\r"));
    expect(&run(1), "mystery.tar.gz was not passed, so its new decision cannot apply yet");
    course.expect_in("out/students.csv", "\nBo,,5,");
    course.hand_in("mystery", PASS);
    run(0);
    course.expect_in("out/students.csv", "\nBo,5,5,");
}

#[test]
#[ignore = "make e2e"]
fn without_the_column_a_score_below_the_last_export_is_withheld() {
    let course = course("omitted-column", LATE);
    let run = |day: u32, options: &str, code| {
        course.write("times.csv", &format!("submission,time\nal_11,2026-11-{day}T12:00Z"));
        course.run(&format!("--out=out --assignment=Lab --times=times.csv{options}"), code)
    };
    expect(&run(27, "", 0), "canvas.csv: turn off the platform's own late policy");
    run(26, "", 0);
    assert_eq!(course.scores_in("out/canvas.csv"), "al_11,11,,31.5 bo_12,12,,0");
    expect(&run(27, "", 1), "al_11: 31.5 in the last export, 28 here");
    assert_eq!(course.scores_in("out/canvas.csv"), "bo_12,12,,0");
    for options in [" --replace-grade=al_11", ""] {
        run(27, options, 0);
        assert_eq!(course.scores_in("out/canvas.csv"), "al_11,11,,28 bo_12,12,,0");
    }

    // Once a roster has shown the cells, leaving it out does not make them blank.
    run(27, " --roster=roster.csv", 0);
    expect(&run(26, "", 0), "the earlier run had a --roster; without one, no score is exported");
    assert_eq!(course.scores_in("out/canvas.csv"), "");
}

#[test]
#[ignore = "make e2e"]
fn without_a_late_penalty_the_zero_waits_only_for_the_students_deadline() {
    let course = Course::new("omitted-penalty", "seeds = 1\nassignments.lab.labs = [3, 4]", 0);
    course.hand_in("al_11_901_lab", PASS);
    course.export_from_canvas(35, ["", ""]);
    course.run("--out=out --assignment=lab --roster=roster.csv", 0);
    course.write("times.csv", "submission,time\nal_11,2019-01-01T00:00Z");
    course.run(RUN, 0);
    for (due, extra_days, has_zero) in
        [("", 0, true), ("2020", 0, true), ("2020", 99_999, false), ("2199", 0, false)]
    {
        let due = if due.is_empty() {
            String::new()
        } else {
            format!("percent_per_day = 0\ndue = {due}-01-01T00:00:00Z")
        };
        course.write("term.toml", &format!("[assignments.lab]\nlabs = [3, 4]\n{due}"));
        course.write("hand.toml", &format!("students.Bo.extra_days.lab = {extra_days}"));
        course.run_term(&["--policy=term.toml", "--exceptions=hand.toml", "--zero-missing"], 0);
        let scores = course.scores_in("term/lab-canvas.csv");
        assert_eq!(scores.ends_with("Bo,12,,0"), has_zero, "{due} {extra_days}");
    }
}

#[test]
#[ignore = "make e2e"]
fn a_late_resubmission_needs_no_time_for_the_upload_that_was_on_time() {
    let course = course("omitted-time", LATE);
    course.hand_in("al_11_800_lab", FAIL);
    course.write("times.csv", "submission,time\nal_11@901,2026-11-26T12:00Z");
    course.run(RUN, 0);
    assert_eq!(course.scores_in("out/canvas.csv"), "Al,11,,31.5 Bo,12,,0");

    // This upload is the newer one, so Al must have been given an extension.
    course.withdraw("al_11_800_lab");
    course.hand_in("al_11_999_lab", FAIL);
    expect(&course.run(RUN, 1), "time unknown (1): Al");
}
