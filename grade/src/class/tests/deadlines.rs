//! Tests for deadline information in exports, and for counting late days.

use super::tables::{class, in_utc};
use super::*;
use crate::class::tables::unused::Unused;
use crate::policy::late::Clock;

const POLICY: &str = "seeds = 1\n[late]\ndue = '2026-11-25 23:59 UTC'\npercent_per_day = 10";

/// Returns each student's score out of 100 with its notes, or the error that stops the grading run.
fn scores(files: &[&str], roster: &str, times: &str, options: Tables) -> String {
    let trusts_policy = options.trust_policy;
    let class = class(files, roster, times, options);
    let mut class = match class.and_then(|class| class.require_times().map(|()| class)) {
        Ok(class) => class,
        Err(error) => return error.to_string(),
    };
    let policy = Policy::parse(POLICY).unwrap();
    let terms = policy.terms(&[about("raft_3A::a", 100)], &Labs::default()).unwrap();
    class.set_clock(Clock::parse(POLICY).unwrap(), trusts_policy);
    let mut book = class.gradebook(&terms, &policy);
    // Leave only the notes about deadlines.
    book.unused = Unused::default();
    book.guesses.unmatched.clear();
    for row in &mut book.rows {
        row.marks = Some(Marks { complete: true, passed: vec![Some(1)], ..Marks::default() });
    }
    let line = |one: gradebook::StudentScore| {
        let score = one.score.map_or("?".to_owned(), |score| format!("{score:.0}"));
        format!("{} {score} {}", one.student, one.notes.last().map_or("", |note| note.text()))
            .trim()
            .to_owned()
    };
    book.standings().into_iter().map(line).collect::<Vec<_>>().join("; ")
}

const EXTENDED: &str = "Al 100 extended on the platform";
const DISPUTED: &str = "Al ? the platform has another deadline";

#[test]
fn moodles_overrides_and_extensions_are_used() {
    let read = |status: &str, due: &str, extra_days: &str| {
        let worksheet = format!(
            "Identifier,Full name,Status,Due date,Last modified (submission),extra_days\n\
             Participant 71,Al,\"Submitted for grading{status}\",\"{due}\",\"28 November 2026, 9:00 PM\",{extra_days}"
        );
        scores(&["Al_71_assignsubmission_file_a.zip"], &worksheet, &worksheet, in_utc())
    };
    let (usual, later) = ("25 November 2026, 11:59 PM", "Monday, 30 November 2026, 11:59 PM");
    assert_eq!(read(" - 2 days 21 hours late", usual, ""), "Al 70");
    assert_eq!(read("", later, ""), EXTENDED);
    assert_eq!(read(&format!(" - Extension granted until: {later}"), usual, ""), EXTENDED);
    // The same extension, recorded in two places, counts only once.
    assert_eq!(read("", "26 November 2026, 11:59 PM", "1"), "Al 80");
    assert_eq!(read("", "20 November 2026, 11:59 PM", ""), DISPUTED);
    assert_eq!(read(" - 21 hours 1 min late", "", ""), DISPUTED);
    let said = read("", "30 novembre 2026, 23:59", "");
    assert!(said.contains("deadline for `Al`") && said.contains("roster: row 2"), "{said}");
}

#[test]
fn canvas_marks_are_checked_against_the_times() {
    let files = ["al_11_901_lab.zip", "bo_LATE_12_902_lab.zip"];
    let read = |roster: &str, [al, bo]: [u32; 2], options| {
        let times = format!("student,time\nAl,2026-11-{al} 12:00\nBo,2026-11-{bo} 12:00");
        scores(&files, roster, &times, options)
    };
    let roster = "student\nAl\nBo";
    // No file is marked, because the only student who missed the deadline has an extension on Canvas.
    let times = "student,time\nAl,2026-11-28 12:00\nBo,2026-11-25 12:00";
    let unmarked = |options| scores(&[files[0], "bo_12_902_lab.zip"], roster, times, options);
    assert_eq!(unmarked(in_utc()), format!("{DISPUTED}; Bo 100"));
    assert_eq!(unmarked(Tables { trust_policy: true, ..in_utc() }), "Al 70; Bo 100");
    assert_eq!(
        scores(&files, roster, "", Tables::default()),
        "Al 100; Bo ? marked late, time unknown"
    );
    assert_eq!(read(roster, [25, 26], in_utc()), "Al 100; Bo 90");
    assert_eq!(
        read(roster, [27, 25], in_utc()),
        format!("{DISPUTED}; Bo ? the platform has another deadline")
    );
    assert_eq!(read(roster, [27, 25], Tables { trust_policy: true, ..in_utc() }), "Al 80; Bo 100");
    assert_eq!(read("student,extra_days\nAl,2\nBo,", [27, 26], in_utc()), "Al 100; Bo 90");
    let own = "student,due\nAl,2026-11-27 23:59\nBo,";
    assert_eq!(read(own, [27, 26], in_utc()), format!("{EXTENDED}; Bo 90"));
}

#[test]
fn gradescopes_lateness_shows_the_students_own_deadline() {
    let table = |lateness| {
        format!(
            "Name,Submission ID,Submission Time,Lateness (H:M:S)\nAl,500,2026-11-28 12:00:00 +0000,{lateness}"
        )
    };
    let read = |text| scores(&["submission_500"], &table(text), &table(text), Tables::default());
    assert_eq!(read("60:01:00"), "Al 70");
    assert_eq!(read("12:01:00"), "Al 90 extended on the platform");
    assert_eq!(read("00:00:00"), EXTENDED);
    assert_eq!(read("99:00:00"), DISPUTED);
    assert!(read("2.5").contains("`2.5`: expected hours, minutes and seconds"));
    assert_eq!(scores(&["submission_500"], &table("39:01:00"), "", Tables::default()), "Al 80");
}

#[test]
fn gradescopes_scores_of_a_course_need_the_assignment() {
    let columns = |title| {
        format!("{title},{title} - Max Points,{title} - Submission Time,{title} - Lateness (H:M:S)")
    };
    let table = format!(
        "Name,SID,{},{},Total Lateness (H:M:S)\nAl,A1,1,1,,00:00:00,,9,2026-11-26 12:00:00 +0000,12:01:00,12:01:00",
        columns("Extensions"),
        columns("Lab 3")
    );
    let named = || Tables { assignment: Some("lab3".to_owned()), ..Tables::default() };
    assert_eq!(scores(&["A1.zip"], &table, "", named()), "Al 90");
    assert_eq!(scores(&["A1.zip"], &table, &table, named()), "Al 90");
    let by_mail = table.replace("2026-11-26 12:00:00 +0000,12:01:00", ",00:00:00");
    assert_eq!(
        scores(&["A1.zip"], &by_mail, "student,time\nAl,2026-11-27T12:00:00Z", named()),
        "Al 80"
    );
    assert!(class(&["A1.zip"], &table, "", Tables::default()).is_ok(), "without a deadline");
    let said = scores(&["A1.zip"], &table, "", Tables::default());
    assert!(said.contains("deadline for `Al`") && said.contains("--assignment"), "{said}");
}

#[test]
fn prairielearns_credit_is_checked_against_the_times() {
    let read = |day: u32, credit: u32| {
        let times =
            format!("submission_id,Submission date,Credit\n901,2026-11-{day}T12:00:00Z,{credit}");
        let file = "al@example.edu_1_raft_1_1_901_lab.zip";
        scores(&[file], "UID,UIN,Name\nal@example.edu,1,Al", &times, Tables::default())
    };
    assert_eq!([read(25, 100), read(26, 80)], ["Al 100", "Al 90"]);
    assert_eq!([read(26, 100), read(24, 80)], [DISPUTED, DISPUTED]);
}

#[test]
fn an_unknown_column_about_deadlines_withholds_the_score_that_may_depend_on_it() {
    for header in ["Days late", "Extension", "Override", "new_due_time"] {
        let times = format!("student,time,{header}\nAl,2026-11-25 12:00,0\nBo,2026-11-27 12:00,2");
        let said = scores(&["Al.zip", "Bo.zip"], "", &times, in_utc());
        assert_eq!(said, "Al 100; Bo ? the platform has another deadline");
    }
    let roster = "student,extra_days,Notes,Template,Credit,Status,Assignment: Late days (Real)\nAl,1,ill,a,3,Late add,9";
    assert_eq!(
        scores(&["Al.zip"], roster, "student,time\nAl,2026-11-25 12:00", in_utc()),
        "Al 100"
    );
}

#[test]
fn github_classroom_grades_identify_repository_owners() {
    let grades = "github_username,roster_identifier,student_repository_name,submission_timestamp\n\
        al,Al,lab-al-1,2026-11-26 12:00:00 UTC\nbo,Bo,lab-bo,2026-11-25 12:00:00 UTC";
    for roster in [grades, "identifier,github_username\nAl,al\nBo,bo"] {
        let read = |files: &[&str]| scores(files, roster, grades, Tables::default());
        assert_eq!(read(&["lab-al-1", "lab-bo"]), "Al 90; Bo 100");
        assert_eq!(
            read(&["lab-al.zip", "lab-al-1", "lab-bo"]),
            "Al 90; Bo 100; lab-al ? time unknown"
        );
    }
}

#[test]
fn a_refusal_says_what_to_export() {
    let index = "---\nsubmission_500:\n  :submitters:\n  - :name: Al\n";
    for (file, roster, times, export) in [
        ("submission_500", index, "", "this assignment's grades"),
        ("Al_71_assignsubmission_file_a.zip", "", "First name,Last name\nAl,Wu", "worksheet"),
        ("al_11_901_lab.zip", "Nom;Note\nAl;1", "", "export the gradebook"),
    ] {
        let said = scores(&[file], roster, times, Tables::default());
        assert!(said.contains(export), "{said}");
    }
}

#[test]
fn late_days_follow_daylight_saving_time() {
    let days = |due: &str, grace, at: &str| {
        let [due, at] = [due, at].map(|time| format!("2026-{time} America/New_York"));
        Clock::new(Some(&due), grace).days(time(&due), time(&at))
    };
    for (due, grace, at, expected) in [
        ("10-30 23:59", 0, "10-30 23:59:59", 0),
        ("10-30 23:59", 0, "10-31 00:00:00", 1),
        ("10-30 23:59:30", 0, "10-30 23:59:31", 1),
        ("10-30 23:59", 0, "11-01 23:59:59", 2),
        ("10-30 23:59", 0, "11-02 00:00:00", 3),
        ("03-06 23:59", 0, "03-08 23:59:59", 2),
        ("03-06 23:59", 0, "03-09 00:00:00", 3),
        ("10-30 23:59", 10, "10-31 00:09:59", 0),
        ("10-30 23:59", 10, "10-31 00:10:00", 1),
        ("10-30 23:59", 10, "11-02 00:09:59", 2),
    ] {
        assert_eq!(days(due, grace, at), expected, "{due} {grace} {at}");
    }
}

#[test]
fn the_summary_has_no_control_characters() {
    let summary = book("", &[("al\x1b[2J", "", Some(1)), ("bo", "", Some(1))]).summary();
    assert!(summary.contains("al?[2J"), "{summary:?}");
}

#[test]
fn names_with_commas_are_kept_apart_in_the_summary() {
    let summary = book("", &[("Li, Bo", "", Some(1)), ("Wu, Al", "", Some(1))]).summary();
    assert!(summary.contains("not on the roster (2): Li, Bo; Wu, Al\n"), "{summary}");
}
