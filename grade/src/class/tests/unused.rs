//! Checks that the grader reports the uploads and table cells that it ignores.

use super::tables::{class, in_utc};
use super::*;

/// Loads a class, and lists the kinds of unused input reported for each student, as in `al Draft; bo Unmatched`.
fn noted(files: &[&str], roster: &str, times: &str) -> String {
    let options = if times.is_empty() { Tables::default() } else { in_utc() };
    kinds(&class(files, roster, times, options).unwrap())
}

fn kinds(class: &Class) -> String {
    let facts = |student| {
        class.known.unused.of(student).map(move |fact| format!("{student} {:?}", fact.kind))
    };
    let mut lines: Vec<String> =
        class.identities.keys().map(String::as_str).flat_map(facts).collect();
    lines.dedup();
    lines.join("; ")
}

#[test]
fn skipped_uploads_are_reported_and_later_code_needs_review() {
    let brightspace = |time: &str, file: &str| format!("5-77 - Al - Nov 25, 2026 {time} PM|{file}");
    for (time, file, expected) in [
        ("1005", "lib.rs", "Al_5 LaterCode"),
        ("805", "src/log.rs", "Al_5 LaterCode"),
        ("755", "lib.rs", "Al_5 Upload"),
        ("805", "report.pdf", "Al_5 Upload"),
    ] {
        assert_eq!(
            noted(&[&brightspace("800", "a.zip"), &brightspace(time, file)], "", ""),
            expected
        );
    }
    assert_eq!(noted(&["al_11_999_a.zip", "al_11_1000_lib.rs"], "", ""), "al_11 LaterCode");
    assert_eq!(noted(&["al|1.zip", "al|2.zip", "al|lib.rs"], "", ""), "al Upload");
    let typed = ["L_al_attempt_2026-11-25-20-00-00_a.zip", "L_al_attempt_2026-11-26-20-00-00.txt"];
    assert_eq!(noted(&typed, "", ""), "al Upload");
}

#[test]
fn row_data_is_reported_unless_it_agrees_with_the_download() {
    let blackboard = "Lab 3 [Total Pts: 35 Score] |7";
    for (column, [with_work, without], expected) in [
        ("Status", ["Submitted for grading", "No submission"], ""),
        ("Status", ["Draft (not submitted)", "Submitted for grading"], "al Draft; bo Unmatched"),
        ("Status", ["Missing", "Excused"], "al Cell; bo Excused"),
        ("excused", ["TRUE", "no"], "al Excused"),
        ("excused", ["lab 2", ""], "al Cell"),
        (blackboard, ["Exempt", "Needs Grading"], "al Excused; bo Unmatched"),
        ("Remarks", ["was ill", ""], "al Cell"),
        ("Grade can be changed", ["Yes", "No"], "bo Cell"),
        ("Course", ["Systems", "Systems"], ""),
        ("Section", ["A", "B"], ""),
    ] {
        let roster = format!("Username,{column}\nal,{with_work}\nbo,{without}");
        assert_eq!(noted(&["al.zip"], &roster, ""), expected, "{roster}");
    }
    let times = "student,time,status\nal,2026-11-25 12:00,draft";
    assert_eq!(noted(&["al.zip"], "", times), "al Draft");
}

#[test]
fn a_doubtful_row_does_not_stop_the_others() {
    let worksheet = "Identifier,Full name,time\n\
        Participant 71,Košič,2026-11-25 12:00\nParticipant 72,Bo,2026-11-25 12:00";
    let files = ["Ko┼бi─Н_71_assignsubmission_file|a.zip", "Bo_72_assignsubmission_file|a.zip"];
    assert_eq!(noted(&files, worksheet, worksheet), "Košič Unmatched");
    assert_eq!(noted(&files[1..], worksheet, worksheet), "Košič Unmatched");
}

#[test]
fn a_grade_that_is_not_understood_needs_review() {
    for (header, cells, expected) in [
        ("Lab 3 (5)", ["N/A", "N/A"], "al UnknownGrade; bo Excused"),
        ("Lab 3 （5）", ["", "n/a"], "bo Excused"),
        ("Lab 3 (5)", ["B+", "?"], "al UnknownGrade; bo UnknownGrade"),
        ("Lab 3 (5)", ["", "missing (hospital)"], "bo UnknownGrade"),
        ("Lab 3 (5)", ["85 %", "12.500"], "al Grade; bo Grade"),
        ("Lab 3 (5)", ["Needs Grading(30.00)", "Missing"], ""),
        ("Assignment: Lab 3 (Real)", ["30", "pending"], "bo UnknownGrade"),
        ("Assignment: Lab 2 (Real)", ["30", "pending"], ""),
    ] {
        let roster =
            format!("Student,ID,SIS Login ID,{header}\nal,11,a,{}\nbo,12,b,{}", cells[0], cells[1]);
        let options = Tables { assignment: Some("Lab 3".to_owned()), ..Tables::default() };
        assert_eq!(kinds(&class(&["al.zip"], &roster, "", options).unwrap()), expected, "{roster}");
    }
    // Without --assignment, any grade column could belong to this assignment. So a student who submitted nothing does
    // not get a zero if any column has an unrecognized grade for them, such as `INC`.
    let roster = "Student,ID,SIS Login ID,A (5),B (6)\nal,11,a,1,INC\nbo,12,b,1,INC";
    assert_eq!(noted(&["al.zip"], roster, ""), "bo UnknownGrade");
    assert_eq!(noted(&["al.zip"], "student,score\nal,\nbo,ask me", ""), "bo UnknownGrade");
}

#[test]
fn non_numeric_grade_columns_are_read() {
    let [symbol, both] =
        ["Lab 3 Scheme Symbol", "Lab 3 Points Grade <Numeric>,Lab 3 Scheme Symbol"];
    for (headers, cells, expected) in [
        (symbol, ["94 %", "Incomplete"], "al Grade; bo UnknownGrade"),
        (symbol, ["-%", "Exempt"], "bo Excused"),
        (both, ["30,B+", ",Incomplete"], "al Grade; bo UnknownGrade"),
        (both, [",Incomplete", "0,Incomplete"], "al UnknownGrade; bo UnknownGrade; bo Grade"),
        ("LAB 3 SCHEME SYMBOL", ["", "Incomplete"], "bo UnknownGrade"),
        ("Lab 3 Text Grade <Text>", ["", "see me"], "bo UnknownGrade"),
        ("Assignment: Lab 3 (Letter)", ["-", "INC"], "bo UnknownGrade"),
        ("Lab 2 Scheme Symbol,Adjusted Final Grade Scheme Symbol", ["Pass,A", "Pass,F"], ""),
    ] {
        let [al, bo] = cells;
        let roster = format!("Username,{headers},End-of-Line Indicator\nal,{al},#\nbo,{bo},#");
        let options = Tables { assignment: Some("Lab 3".to_owned()), ..Tables::default() };
        assert_eq!(kinds(&class(&["al.zip"], &roster, "", options).unwrap()), expected, "{roster}");
    }
}

const GRADEBOOK: &str = "First name,Last name,Username,Campus,Assignment: Lab 3 (Real),Penalty
    A,L,al,North,-,
    B,O,bo,,-,
    C,Y,cy,South,-,";

#[test]
fn profile_fields_are_ignored_only_for_moodle() {
    let noted = |roster: &str| noted(&["al.zip"], roster, "");
    assert_eq!(noted(GRADEBOOK), "");
    assert_eq!(noted(&GRADEBOOK.replace("South", "excused")), "C Y Cell");
    for (old, new) in
        [("Campus", "Suspended"), ("Assignment: Lab 3 (Real)", "Lab 3"), ("h,-,", "h,-,copied")]
    {
        assert_eq!(noted(&GRADEBOOK.replace(old, new)), "A L Cell; C Y Cell", "{new}");
    }
    assert_eq!(noted("student,Penalty\nal,-5\nbo,\ncy,plagiarism -50%"), "al Cell; cy Cell");
}

#[test]
fn a_grade_in_another_form_than_points_is_noted() {
    let symbols = "Username,Lab 3 Scheme Symbol,End-of-Line Indicator\nal,94 %,#\nbo,Incomplete,#";
    let options = Tables { assignment: Some("Lab 3".to_owned()), ..Tables::default() };
    assert_eq!(
        kinds(&class(&["al.zip"], symbols, "", options).unwrap()),
        "al Grade; bo UnknownGrade"
    );
}

#[test]
fn routine_columns_are_not_reported() {
    for headers in [
        "ID,Section,Override Score,Override Grade (Fall),Override Status,Late Labs Unposted Final Score",
        "Institution,Department,Marker,Marking workflow state,Last downloaded from this course",
        "Weighted Total [Total Pts: up to 35 Percentage] |9,Child Course ID",
        "github_username,identifier,name,points_available",
        "UID,UIN,Role,HW1,E2",
        "Feedback comments,Feedback to Learner,院系,班级,领取时间,作业批语",
    ] {
        let cells = |name| vec![name; headers.split(',').count() + 1].join(",");
        let roster = format!("Username,{headers}\n{}\n{}", cells("al"), cells("bo"));
        assert_eq!(noted(&["al.zip", "bo.zip"], &roster, ""), "", "{roster}");
    }
    assert_eq!(noted(&["al.zip"], "student,ill\nal,no\nbo,yes\ncy,no", ""), "bo Cell");
}

#[test]
fn the_canvas_posting_row_is_not_a_student() {
    let roster = "Student,ID,Lab (5)\n,,Posted by hand\nPoints Possible,,35\nal,11,";
    assert_eq!(noted(&["al.zip"], roster, ""), "");
}

#[test]
fn points_are_not_exported_to_a_moodle_scale() {
    let has_sheet = |column| {
        let roster = format!("Identifier,Full name,Grade,{column}\nParticipant 72,Bo,,5");
        let files = ["Bo_72_assignsubmission_file|a.zip"];
        class(&files, &roster, "", Tables::default()).unwrap().sheet.is_some()
    };
    assert!(has_sheet("Maximum grade") && !has_sheet("Scale"));
}

#[test]
fn a_web_learning_list_is_a_table_of_times() {
    let folder = tempfile::tempdir().unwrap();
    let [file, list] = ["1001.zip", "list.csv"].map(|name| folder.path().join(name));
    fs::write(&file, "").unwrap();
    fs::write(&list, "学号,姓名,上交时间\n1001,甲,2026-11-25 20:00Z\n1002,乙,").unwrap();
    let class = find(&[file], Some(&list), Some(&list)).unwrap();
    assert_eq!(class.entries[0].time, Some(time("2026-11-25T20:00:00Z")));
}

#[test]
fn a_chaoxing_sheet_has_numbers_names_and_statuses() {
    let sheet = "实验三,,\n学号/工号,学生姓名,状态\n1001,甲,待批阅\n1002,乙,未交\n1003,丙,待批阅";
    assert_eq!(noted(&["1001.zip"], sheet, ""), "丙 Unmatched");
    assert_eq!(noted(&["1001.zip"], "学号,状态\n1001,在读\n1002,在读", ""), "");
}
