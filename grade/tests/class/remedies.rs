//! Follows what the class's page and the summaries tell staff to do.

use regex::Regex;

use super::platform::{RUN, TERM, course};
use super::withheld::{FAIL, PASS, expect};
use super::{Course, ended};

const OPTIONS: &str = "--out=out --roster=roster.csv --assignment=Lab";

/// Returns the part of the page that lists what needs a review.
fn review(course: &Course) -> String {
    let page = course.read("out/index.html");
    page.split("<section").nth(1).unwrap().to_owned()
}

#[test]
#[ignore = "make e2e"]
fn the_page_lists_each_student_once_and_every_remedy_clears_its_item() {
    let course = Course::new("remedies-page", "seeds = 1", 0);
    course.hand_in("al_11_901_lab", r#"let _ = std::env::var("VERBOSE"); "pass""#);
    course.hand_in(
        "bo_12_902_lab",
        r#"static N: std::sync::Mutex<u64> = std::sync::Mutex::new(0); "pass""#,
    );
    course.hand_in("cy_13_903_lab/submission", PASS);
    course.write("class/cy_13_903_lab/raft/src/lib.rs", "pub const WORKS: bool = false;");
    for name in ["di_14_904_lab", "ed_15_905_lab", "flo_16_906_lab"] {
        course.hand_in(name, PASS);
    }
    let rows = "Al,11,al,,private\nBo,12,bo,,\nCy,13,cy,,\nDi O'Neil,14,di,20,\nEd,15,ed,0,\n\
        Flo,16,flo,EX,ill\nGus,17,gus,,";
    course.write("roster.csv", &format!("Student,ID,SIS Login ID,Lab (5),Notes\n{rows}"));
    course.write("out/matches.csv", "file,suggestion,decision\ndi_14/,,di");
    course.run(OPTIONS, 1);
    ended(course.shell("cp -a out first"), 0);

    let page = review(&course);
    let cases = Regex::new("<summary>.*?</summary>").unwrap().replace_all(&page, "");
    for name in ["Al", "Bo", "Cy", "Di O", "Ed", "Flo", "Gus"] {
        assert_eq!(cases.matches(&format!(">{name}")).count(), 1, "{name}: {cases}");
    }
    course.expect_in("out/summary.txt", "findings of the scan (1): Al\n");
    assert!(!course.read("out/summary.txt").contains("_1"), "students are named, not their files");
    assert!(!course.read("out/index.html").contains("grades-excel.csv"));
    course.expect_in("out/grades.csv", "\ndi_14,35,35,true,,0,true,");

    let remedy = Regex::new("<p class=remedy>To (.*?), rerun .*? <kbd>(.*?)</kbd>").unwrap();
    let remedies = |page: &str| -> Vec<(String, String)> {
        let apostrophe = Regex::new("&(#39|#x27|apos);").unwrap();
        let plain = |text: &str| apostrophe.replace_all(text, "'").into_owned();
        remedy.captures_iter(page).map(|it| (plain(&it[1]), plain(&it[2]))).collect()
    };
    let results = [
        ("accept the code and grade it", "Bo,35,"),
        ("uphold the rejection, so that it earns no points", "Bo,0,"),
        ("let the score of the graded version stand", "Cy,0,"),
        ("keep the platform's 0", "Ed,0,"),
        ("replace it with 35", "Ed,35,"),
        ("keep the platform's 20", "Di O'Neil,20,"),
        ("replace it with 35", "Di O'Neil,35,"),
        ("accept what was flagged", "Al,35,"),
    ];
    let all = remedies(&page);
    assert_eq!(all.len(), results.len(), "{all:?}");
    for ((effect, option), (expected, score)) in all.iter().zip(results) {
        assert_eq!(effect, expected);
        ended(course.within(&format!("rm -r out; cp -a first out; \"$@\" {option}"), OPTIONS), 1);
        course.expect_in("out/students.csv", &format!("\n{score}"));
        let student = option.split_once(' ').unwrap().1;
        let others = all.iter().filter(|(_, other)| !other.ends_with(student));
        assert!(remedies(&review(&course)).iter().eq(others), "{option}");
    }
}

/// Pastes the printed command that has this effect, and returns what it prints.
#[track_caller]
fn paste(course: &Course, printed: &str, effect: &str, code: i32) -> String {
    let line = printed.split_once(&format!("to {effect}: ")).expect(printed).1.lines().next();
    let mut shell = course.shell(line.unwrap());
    shell.env_remove("CARGO_TARGET_DIR");
    ended(shell, code)
}

#[test]
#[ignore = "make e2e"]
fn each_printed_command_has_the_choices_that_were_already_given() {
    let late = "seeds = 1\n[late]\ndue = '2026-11-25 23:59 UTC'\npercent_per_day = 10";
    for (name, policy, export) in
        [("remedies-term", TERM, "term/lab-canvas.csv"), ("remedies-run", late, "out/canvas.csv")]
    {
        let course = course(name, policy);
        course.export_from_canvas(35, ["0", "20"]);
        let mut printed = course.run(RUN, i32::from(policy == late));
        if policy == TERM {
            printed = course.run_term(&[], 1);
        }
        assert!(!printed.contains("s3cret"), "{printed}");
        let is_deferred = course.read("out/index.html").contains(">Scores before late penalties (");
        assert_eq!(is_deferred, policy == TERM);
        let printed = paste(&course, &printed, "replace all of these zeros", 1);
        paste(&course, &printed, "replace it with 0", 0);
        assert_eq!(course.scores_in(export), "Al,11,,31.5 Bo,12,,0");
        paste(&course, &printed, "keep the platform's 20", 0);
        assert_eq!(course.scores_in(export), "Al,11,,31.5");
    }
}

#[test]
#[ignore = "make e2e"]
fn one_command_lowers_the_graders_own_grades_and_no_others() {
    const ALL: &str = "replace all that the grader exported itself";
    let late = "seeds = 1\n[late]\ndue = '2026-11-25 23:59 UTC'\npercent_per_day = 10";
    for (name, policy, export) in
        [("lowered-term", TERM, "term/lab-canvas.csv"), ("lowered-run", late, "out/canvas.csv")]
    {
        let course = course(name, policy);
        let grade = |code| {
            let printed = course.run(RUN, if policy == TERM { 0 } else { code });
            if policy == TERM { course.run_term(&[], code) } else { printed }
        };
        course.hand_in("bo_12_902_lab", PASS);
        grade(0);
        course.hand_in("al_LATE_11_901_lab", FAIL);
        course.hand_in("bo_12_902_lab", FAIL);
        course.write("times.csv", "submission,time\nal_11,2026-11-26T13:00Z");

        course.export_from_canvas(35, ["31.5", "24"]);
        assert!(!grade(1).contains(ALL), "staff entered Bo's grade");
        course.export_from_canvas(35, ["31.5", "35"]);
        paste(&course, &grade(1), ALL, 0);
        assert_eq!(course.scores_in(export), "Al,11,,0 Bo,12,,0");
    }
}

#[test]
#[ignore = "make e2e"]
fn a_report_promises_only_the_files_that_its_folder_has() {
    let course = Course::new("remedies-files", "seeds = 1", 0);
    course.hand_in("al", FAIL);
    course.run("--out=out --tests=3A", 0);
    // The toy's tests write no timeline.
    let report = course.read("out/al/feedback/report.txt");
    expect(&report, "This folder also has replay files");
    assert!(!report.contains("timelines"), "{report}");
}
