//! Tests which scores are withheld, and which reach an export.

use std::collections::BTreeSet;

use super::tables::class;
use super::*;
use crate::class::export::rule::{Basis, Verdict};
use crate::class::export::sheet::{self, Sheet, Total};
use crate::files::ledger;

const LATE: &str = "[late]\ndue = '2026-11-10T00:00:00Z'\npercent_per_day = 10";

/// Returns Ada's score, or the reasons why it is withheld.
fn of_ada(book: &Gradebook) -> Result<f64, Vec<Note>> {
    let ada = book.standings().remove(0);
    ada.score.ok_or(ada.withheld)
}

fn with_marks(mut book: Gradebook, change: impl Fn(&mut Marks)) -> Gradebook {
    change(book.rows[0].marks.as_mut().unwrap());
    book
}

#[test]
fn a_missing_time_matters_only_if_it_could_cost_points() {
    let untimed = |policy, points| of_ada(&book(policy, &[("ada", "", Some(points))]));
    assert_eq!(untimed(LATE, 80), Err(vec![Note::TimeUnknown]));
    assert_eq!(untimed(LATE, 0), Ok(0.0));
    assert_eq!(untimed("", 80), Ok(80.0));
}

#[test]
fn late_looping_and_flagged_work_is_final() {
    let late = book(LATE, &[("ada", "11T12:00:00", Some(50))]);
    let book = with_marks(late, |marks| (marks.timed_out, marks.findings) = (true, 2));
    assert_eq!(of_ada(&book), Ok(40.0));
}

#[test]
fn a_rejection_or_another_version_waits_for_staff_unless_it_cannot_matter() {
    type Change = fn(&mut Marks);
    let changes: [(Change, Note); 3] = [
        (|marks| marks.problem = Some("rejected".to_owned()), Note::Rejected),
        (|marks| marks.has_rejected_lab = true, Note::Rejected),
        (|marks| marks.passed_over = 1, Note::OtherVersion),
    ];
    for (change, reason) in changes {
        let alone = |points| with_marks(book("", &[("ada", "", Some(points))]), change);
        assert_eq!(of_ada(&alone(20)), Err(vec![reason]));
        assert_eq!(of_ada(&with_marks(alone(20), |marks| marks.confirmed = true)), Ok(20.0));
        assert_eq!(of_ada(&alone(100)), Ok(100.0));

        let first_of_two = |policy, points| {
            let rows = [("ada", "01T00:00:00", Some(0)), ("ada", "02T00:00:00", Some(points))];
            of_ada(&with_marks(book(policy, &rows), change))
        };
        assert_eq!(first_of_two("", 50), Ok(50.0));
        assert_eq!(first_of_two("counts = 'best'", 50), Err(vec![reason]));
        assert_eq!(first_of_two("counts = 'best'", 100), Ok(100.0));
    }
}

#[test]
fn a_waiting_file_withholds_only_a_score_that_it_could_change() {
    let beside = |day, points| {
        let mut book = book("", &[("ada", "05T00:00:00", Some(50)), ("lab", day, Some(points))]);
        book.guesses.unmatched.insert("ada".to_owned(), ["lab".to_owned()].into());
        of_ada(&book)
    };
    assert_eq!(beside("06T00:00:00", 90), Err(vec![Note::UnmatchedFile]));
    assert_eq!(beside("", 10), Err(vec![Note::UnmatchedFile]));
    assert_eq!(beside("04T00:00:00", 90), Ok(50.0));
    assert_eq!(beside("06T00:00:00", 50), Ok(50.0));
}

#[test]
fn a_name_that_a_namesake_could_have_written_waits_beside_a_clearer_one() {
    let waiting = |files: &[&str]| {
        let class = class(files, "sid,name\n2026001,Ines Varga", "", Tables::default()).unwrap();
        class.known.guesses.waiting
    };
    for file in ["Varga_lab3.zip", "2026001_Eva_Varga.zip"] {
        assert_eq!(waiting(&["2026001_Ines_Varga.zip", file]), [file.to_owned()].into());
        assert_eq!(waiting(&[file, &file.replace('.', "_v2.")]), BTreeSet::new());
    }
    for file in ["2026001_v2.zip", "Ines_Varga_final.zip", "2026001_Varga.zip"] {
        assert_eq!(waiting(&["2026001_Ines_Varga.zip", file]), BTreeSet::new());
    }
}

#[test]
fn bonus_points_fit_the_platform_and_stop_at_moodles_maximum() {
    let total = Total { points: 110.0, bonus: 10.0 };
    let sheet = |file: &str, maximum| Sheet {
        rows: [("ada".to_owned(), Vec::new())].into(),
        maximum: Some(maximum),
        ..Sheet::with_header(file, &[])
    };
    let fits = |maximum| sheet(sheet::CANVAS, maximum).misfit(total).is_none();
    assert_eq!([100.0, 110.0, 105.0, 50.0].map(fits), [true, true, false, false]);

    let export = |file| sheet(file, 100.0).export(total, [("ada", 107.0)].into_iter());
    assert_eq!(export(sheet::CANVAS).scores, [("ada", 107.0)]);
    let moodle = export(sheet::MOODLE);
    assert_eq!((moodle.scores, moodle.capped), (vec![("ada", 100.0)], vec!["ada"]));
}

#[test]
fn no_platforms_export_replaces_a_grade_that_somebody_entered() {
    let moodle = "Al Wu_7_assignsubmission_file_a.zip";
    for (file, roster) in [
        ("al.zip", "Student,ID,SIS Login ID,Lab (5)\nAl,11,al,GRADE"),
        ("al.zip", "Username,Lab [Total Pts: 100 Score] |7\nal,GRADE"),
        ("al.zip", "Username,Lab [Total Pts: 100 Score] |7\nal,Needs Grading(GRADE)"),
        ("al.zip", "Username,Lab Points Grade <Numeric>,End-of-Line Indicator\nal,GRADE,#"),
        (moodle, "Identifier,Full name,Grade\nParticipant 7,Al Wu,GRADE"),
        (moodle, "First name,Last name,Email address,Assignment: Lab (Real)\nAl,Wu,a@b.c,GRADE"),
        (
            moodle,
            "First name,Last name,Email address,Assignment: Lab (Percentage)\nAl,Wu,a@b.c,GRADE %",
        ),
    ] {
        let total = Total { points: 100.0, bonus: 0.0 };
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("scores.csv");
        // Exports `score` while the platform shows `grade`, and returns whether the student is in the file.
        let is_exported = |grade: &str, score: f64| {
            let options = Tables { assignment: Some("Lab".to_owned()), ..Tables::default() };
            let table = roster.replace("GRADE", grade).replace("()", "").replace(", %", ",-");
            let class = class(&[file], table, "", options).unwrap();
            let mut sheet = class.sheet.unwrap();
            sheet.recall(Some(&path), None).unwrap();
            sheet.normalize(&class.known.unused, 100.0);
            let al = &*class.entries[0].student;
            let is_final = sheet.judge(total, al, score, Basis::Work) == Some(Verdict::Export);
            let export = sheet.export(total, is_final.then_some((al, score)).into_iter());
            ledger::save(&path, sheet.text(total, &export).unwrap()).unwrap();
            sheet.remember(&path, &export, []).unwrap();
            assert_eq!(export.scores.len(), usize::from(is_final), "{roster}");
            is_final
        };
        assert!(is_exported("", 24.5) && is_exported("24.50", 28.0), "{roster}");
        assert!(is_exported("24.50", 35.0) && !is_exported("35.00", 28.0), "{roster}");
        assert!(!is_exported("30.00", 35.0) && !is_exported("30.00", 35.0), "{roster}");
        assert!(is_exported("30.00", 30.0), "{roster}");
    }
}

#[test]
fn a_grade_is_kept_in_the_default_column_and_for_a_student_without_a_number() {
    let kept = |roster: &str, assignment: Option<&str>| {
        let options = Tables { assignment: assignment.map(str::to_owned), ..Tables::default() };
        let class = class(&["al.zip", "bo.zip"], roster, "", options).unwrap();
        let (mut sheet, total) = (class.sheet.unwrap(), Total { points: 100.0, bonus: 0.0 });
        let scores = |al, bo| [(&*class.entries[0].student, al), (&*class.entries[1].student, bo)];
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("scores.csv");
        let first = sheet.export(total, scores(30.0, 10.0).into_iter());
        ledger::save(&path, sheet.text(total, &first).unwrap()).unwrap();
        sheet.recall(Some(&path), None).unwrap();
        sheet.normalize(&class.known.unused, 100.0);
        let differs =
            |it: &(&str, f64)| sheet.judge(total, it.0, it.1, Basis::Work) != Some(Verdict::Export);
        scores(35.0, 10.0)
            .into_iter()
            .filter(differs)
            .map(|it| it.0.to_lowercase())
            .collect::<String>()
    };
    assert_eq!(kept("Student,ID,SIS Login ID,raftlab (7)\nAl,11,al,30\nBo,12,bo,30", None), "bo");
    let header = "OrgDefinedId,Username,Lab Points Grade <Numeric>,End-of-Line Indicator";
    assert_eq!(kept(&format!("{header}\n,al,30,#\n,bo,30,#"), Some("Lab")), "bo");
}
