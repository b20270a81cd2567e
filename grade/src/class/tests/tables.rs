//! Tests for reading realistic rosters and tables of submission times, and for exporting scores.

use super::*;
use crate::class::tables::people;
use crate::policy::time::{Order, Zone};

const CANVAS: [&str; 2] = ["brandtzoë_11_901_lab.zip", "ruizomar_LATE_12_902_lab.zip"];
const MOODLE: [&str; 2] =
    ["Zoë Brandt_71_assignsubmission_file_a.zip", "Omar Ruiz_72_assignsubmission_file_a.zip"];

const ROSTER: &str = "student,alias,extra_days\nzoë,11,0\nomar,12,2\n";
const TIMES: &str =
    "submission,time\nbrandtzoë_11,2026-11-25T20:00:00Z\nruizomar_12,2026-12-01T09:00:00Z\n";
const CLEAN: &str =
    "omar +2 ruizomar_12 2026-12-01T09:00:00Z; zoë +0 brandtzoë_11 2026-11-25T20:00:00Z";

/// Creates `files`, and loads a class from them as `grade run` would.
///
/// Each file is given as `PATH` or `PATH=CONTENTS`. A `|` in a path stands for `/`, but only the part before the `|` is
/// passed on the command line. For example, `a|b.zip` creates `a/b.zip` and passes `a`.
///
/// `roster` is the text of the roster, and `times` is the text of the table of submission times. An empty table is not
/// passed.
pub(super) fn class(
    files: &[&str],
    roster: impl AsRef<[u8]>,
    times: &str,
    tables: Tables,
) -> Result<Class> {
    let folder = Scratch::new(&env::temp_dir())?;
    let write = |name: &str, bytes: &[u8]| {
        let path = folder.0.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, bytes).unwrap();
        path
    };
    let create = |file: &&str| {
        let (name, contents) = file.split_once('=').unwrap_or((file, ""));
        write(&name.replace('|', "/"), contents.as_bytes());
        folder.0.join(name.split('|').next().unwrap())
    };
    let mut paths: Vec<PathBuf> = files.iter().map(create).collect();
    paths.dedup();
    let table = |name, bytes: &[u8]| (!bytes.is_empty()).then(|| write(name, bytes));
    let (roster, times) = (table("roster", roster.as_ref()), table("times", times.as_bytes()));
    let class =
        Class::find(&paths, &Tables { roster, times, ..tables }, Layout::Class, &Labs::default());
    let prefix = format!("{}/", folder.0.display());
    class.map_err(|error| anyhow::Error::msg(format!("{error:#}").replace(&prefix, "")))
}

pub(super) fn in_utc() -> Tables {
    Tables { time_zone: Some(Zone::Offset(0)), ..Tables::default() }
}

/// Describes each submission: its student, extension, name and time.
fn read(files: &[&str], roster: impl AsRef<[u8]>, times: &str) -> String {
    let options = if times.is_empty() { Tables::default() } else { in_utc() };
    let class = match class(files, roster, times, options) {
        Ok(class) => class,
        Err(error) => return error.to_string(),
    };
    let line = |Entry { student, name, time, .. }: &Entry| {
        let days =
            class.roster.get(student).map_or("unknown".to_owned(), |days| format!("+{days}"));
        format!("{student} {days} {name} {}", time.map_or_default(String::from)).trim().to_owned()
    };
    class.entries.iter().map(line).collect::<Vec<_>>().join("; ")
}

/// Returns the score export and the summary, assuming that every submission earns 80 of 100 points.
pub(super) fn sheet(class: &Class) -> (String, String) {
    let policy = Policy::parse("seeds = 5\ncurve.slope = {}").unwrap();
    let mut book = class
        .gradebook(&policy.terms(&[about("raft_3A::a", 100)], &Labs::default()).unwrap(), &policy);
    for row in &mut book.rows {
        row.marks = Some(Marks { complete: true, passed: vec![Some(4)], ..Marks::default() });
    }
    (
        book.export(&book.standings())
            .map_or(Ok(String::new()), |(sheet, export)| sheet.text(book.total(), &export))
            .unwrap()
            .replace('\r', ""),
        book.summary(),
    )
}

#[test]
fn a_roster_is_read_however_it_was_saved() {
    for roster in [
        ROSTER,
        "\u{feff}Student;Alias;Extra days\r\nzoë;11;\r\nomar;12,0;2,0\r\n;;\r\n",
        "Students\n\nEXTRA-DAYS\talias\tstudent\n-\t11\tzoë\n2 days\t12\tomar",
        "sep=,\rstudent, remark, alias, extra_days,\rzoë, \"a, \"\"b\"\"\", 11\r\romar, , =\"12\", 2.0,\rTotal,,,2",
        "```\n| student | alias | extra_days |\n| --- | --- | --- |\n| zoë | 11 | 0 |\n| omar | 12 | 2 |\n```",
        "学生,别名,延期天数\nzoë,Brandt Zoë,0\nomar,ruizomar_12,2\n",
    ] {
        assert_eq!(read(&CANVAS, roster, TIMES), CLEAN, "{roster}");
    }
    let utf16: Vec<u8> =
        format!("\u{feff}{ROSTER}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(read(&CANVAS, utf16, TIMES), CLEAN);
}

#[test]
fn a_table_is_unicode_or_in_the_named_encoding() {
    let (files, roster) = (["李娜.zip", "2302.zip"], "学号,姓名\n2301,李娜\n2302,李华\n");
    let gbk = encoding_rs::GBK.encode(roster).0;
    let utf16: Vec<u8> = ROSTER.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for table in [&*gbk, &utf16, b"\xef\xbb\xbfstudent\nZo\xeb\n"] {
        let said = read(&files, table, "");
        assert!(said.starts_with("roster is not UTF-8 text; save it as \"CSV UTF-8\""), "{said}");
        assert!(said.contains("--encoding"), "{said}");
    }
    // The table of times stays UTF-8.
    let times = "姓名,时间\n李娜,2026-11-25T20:00Z\n李华,2026-11-26T20:00Z\n";
    let tables = Tables { encoding: Some(encoding_rs::GBK), ..Tables::default() };
    let entries = class(&files, gbk, times, tables).unwrap().entries;
    let found: Vec<_> = entries.iter().map(|it| (&*it.student, it.time.unwrap())).collect();
    assert_eq!(found, [("李华", time("2026-11-26T20:00Z")), ("李娜", time("2026-11-25T20:00Z"))]);
}

#[test]
fn a_name_matches_however_its_accents_are_composed() {
    assert_eq!(read(&["Zoe\u{308}.zip"], "student\nZoë\n", ""), "Zoë +0 Zoe\u{308}");
}

#[test]
#[cfg(target_os = "linux")]
fn names_and_receipts_in_other_encodings_are_accepted() {
    use std::os::unix::ffi::OsStrExt as _;

    let folder = tempfile::tempdir().unwrap();
    let names = |files: &[&[u8]]| {
        let path = |name: &&[u8]| folder.path().join(std::ffi::OsStr::from_bytes(name));
        let paths: Vec<_> = files.iter().map(path).collect();
        paths.iter().try_for_each(|path| fs::write(path, b"Name: Zo\xeb (z_b)\n")).unwrap();
        find(&paths, None, None).unwrap().entries.into_iter().map(|it| it.name).collect::<Vec<_>>()
    };
    let [long, longer] = [200, 202].map(|bytes| [&vec![0xc0; bytes][..], b".zip"].concat());
    for name in names(&[b"\xc0\xee.zip", b"\xc4\xc8.zip", &long, &longer]) {
        fs::create_dir(folder.path().join(name)).unwrap();
    }
    let attempt = "Lab_z_b_attempt_2026-11-25-20-00-00";
    let [receipt, upload] = [".txt", "_lab.zip"].map(|ending| format!("{attempt}{ending}"));
    assert_eq!(names(&[receipt.as_bytes(), upload.as_bytes()]), ["z_b"]);
}

#[test]
fn a_roster_that_could_be_misread_is_refused() {
    for (usual, other, said) in [
        (
            "extra_days",
            "extra_dyas",
            "row 1: unknown column `extra_dyas` (did you mean `extra_days`?)",
        ),
        ("extra_days", "Slip days", "row 1: unknown column `Slip days`"),
        (
            "alias",
            "Extension",
            "row 1: unknown column `Extension` (did you mean `extra_days`?); move",
        ),
        ("extra_days", "Extension", "row 1: unknown column `Extension`"),
        ("omar,12", "omar,2.02601E+07", "row 3, column `alias`: `2.02601E+07` was rounded"),
        ("alias", "alais", "row 1: unknown column `alais` (did you mean `alias`?)"),
        (
            "alias",
            "Extra Days",
            "row 1: columns `Extra Days` and `extra_days` have the same meaning",
        ),
        ("12,2", "12,1.5", "row 3, column `extra_days`: `1.5` is not a whole number"),
        ("12,2", "12,-2", "row 3, column `extra_days`: `-2` is not a whole number"),
        ("omar", "Ruiz, Omar", "row 3: `2` is beyond the last column"),
        ("omar", "Zoë", "row 2, column `student`: `zoë` is in the roster twice, here and in row 3"),
        ("omar,12", ",", "row 3, column `student`: missing student name"),
        ("zoë", "\"zoë", "row 2: missing closing quote"),
        ("student,alias,extra_days\n", "", "no header row found"),
    ] {
        let error = read(&CANVAS, ROSTER.replace(usual, other), "");
        assert!(error.starts_with(&format!("roster: {said}")), "{error}");
    }
}

#[test]
fn times_are_read_however_they_name_a_submission() {
    for times in [
        "Submission;Time\nbrandtzoë_11;25.11.2026 20:00\nruizomar_12;01.12.2026 09:00",
        "student,submitted at\nzoë,11/25/26 8:00 PM\nOmar,12/1/26 9:00 AM\nnobody,",
        "submission,date,time\nzoë,25/11/2026,20:00\n12,01/12/2026,10:00 +0100",
        "file,timestamp\nbrandtzoë_11_901_lab.zip,1795636800\nruizomar_LATE_12_902_lab.zip,1796115600",
        "user_id,submitted_at\n11,2026-11-25T20:00:00Z\n12,2026-12-01T09:00:00Z",
    ] {
        assert_eq!(read(&CANVAS, ROSTER, times), CLEAN, "{times}");
    }
}

#[test]
fn times_that_could_be_misread_are_refused() {
    for (usual, other, said) in [
        ("ruizomar_12", "zoë", "row 3, column `time`: `brandtzoë_11` already has a time, in row 2"),
        (
            "ruizomar_12",
            "ruizomar_13",
            "row 3, column `submission`: `ruizomar_13` matches no submission",
        ),
        (
            "2026-12-01T",
            "01/12/2026 ",
            "row 3, column `time`: `01/12/2026 09:00:00Z` is an ambiguous date",
        ),
        ("09:00:00Z", "09:00:00", "row 3, column `time`: `2026-12-01T09:00:00` has no time zone"),
        ("T09:00:00Z", "", "row 3, column `time`: `2026-12-01` is not a valid date with a time"),
        (",time", ",tiem", "row 1: unknown column `tiem` (did you mean `time`?)"),
        (",time", ",when", "row 1: missing `time` column"),
    ] {
        let error =
            class(&CANVAS, ROSTER, &TIMES.replace(usual, other), Tables::default()).unwrap_err();
        assert!(error.to_string().starts_with(&format!("times: {said}")), "{error}");
    }
}

#[test]
fn the_canvas_export_does_not_credit_a_namesake() {
    let export = "\u{feff}Student,ID,SIS User ID,SIS Login ID,Section,Extra day trip (4),Lab 3 (5),Current Score\n\
        ,,,,,,Manual Posting,\n    Points Possible,,,,,10.00,50.00,(read only)\n\
        \"Brandt, Zoë\",11,S1,zb,A,9.00,,90\n\"Ruiz, Omar\",13,S3,or2,A,,,\n\"Ruiz, Omar\",12,S2,or1,B,,,\n";
    let options =
        |scale| Tables { assignment: Some("lab 3".to_owned()), scale, ..Tables::default() };
    let (file, summary) = sheet(&class(&CANVAS, export, "", options(true)).unwrap());
    let expected = "Student,ID,Section,Lab 3 (5)\nPoints Possible,,,50\n\"Brandt, Zoë\",11,A,40\n\
        \"Ruiz, Omar (12)\",12,B,40\n";
    assert_eq!((&*file, summary.contains("--scale")), (expected, false));
    let (file, summary) = sheet(&class(&CANVAS, export, "", options(false)).unwrap());
    let said = "no canvas.csv: the assignment has 50 points, not 100; pass --scale or --raw";
    assert!(file.is_empty() && summary.contains(said), "{summary}");
    let raw = Tables { raw: true, ..options(false) };
    assert!(sheet(&class(&CANVAS, export, "", raw).unwrap()).0.contains(",11,A,80\n"));

    let (file, _) = sheet(&class(&CANVAS[1..], "", "", Tables::default()).unwrap());
    assert_eq!(file, "Student,ID,Section,raftlab\nPoints Possible,,,100\nruizomar_12,12,,80\n");
    let error = class(&CANVAS, export.replace("Lab 3", "Lab 4"), "", options(false)).unwrap_err();
    assert!(error.to_string().ends_with("must name one of `Extra day trip (4)`, `Lab 4 (5)`"));
}

#[test]
fn a_moodle_worksheet_serves_as_roster_times_and_export() {
    let worksheet = "Identifier,\"Full name\",\"Email address\",Status,Grade,\"Maximum grade\",\"Grade can be changed\",\
        \"Last modified (submission)\",\"Last modified (grade)\",\"Feedback comments\"\n\
        \"Participant 71\",\"Zoë Brandt\",z@example.edu,\"Submitted for grading\",,100.00,Yes,\
        \"Wednesday, 25 November 2026, 8:00 PM\",-,\"Two\nlines\"\n\
        \"Participant 72\",\"Omar Ruiz\",o@example.edu,\"Submitted for grading\",,100.00,Yes,-,-,\n\
        \"Participant 73\",\"Al Wu\",a@example.edu,\"No submission\",,100.00,Yes,\"Monday, 2 November 2026, 1:00 PM\",-,\n";
    let expected = "Omar Ruiz +0 Omar Ruiz_72; Zoë Brandt +0 Zoë Brandt_71 2026-11-25T20:00:00Z";
    assert_eq!(read(&MOODLE, worksheet, worksheet), expected);
    let expected = "Identifier,Full name,Last modified (grade),Grade\n\
        Participant 72,Omar Ruiz,-,80\nParticipant 71,Zoë Brandt,-,80\n";
    assert_eq!(sheet(&class(&MOODLE, worksheet, "", Tables::default()).unwrap()).0, expected);

    let gradebook = "First name,Last name,ID number,Email address\nOmar,Ruiz,71,o@example.edu\nAl,Wu,72,a@example.edu";
    let (file, summary) = sheet(&class(&MOODLE, gradebook, "", Tables::default()).unwrap());
    assert_eq!(file, "Email address,raftlab\no@example.edu,80\n");
    assert!(summary.contains("one of those not on the roster (1): Al Wu\n"), "{summary}");
    assert!(summary.contains("not in moodle.csv (1): Zoë Brandt_71"), "{summary}");
}

#[test]
fn gradescopes_scores_are_roster_and_times_even_for_a_group() {
    let scores = "First Name,Last Name,SID,Email,Total Score,Status,Submission ID,Submission Time,Lateness (H:M:S)\n\
        Al,Wu,1,a@example.edu,0.0,Graded,500,2026-11-25 15:00:00 -0500,00:00:00\n\
        Bo,Li,2,b@example.edu,0.0,Graded,500,2026-11-25 15:00:00 -0500,00:00:00\n\
        Cy,Ng,3,c@example.edu,,Missing,,,\n";
    let expected = "Al Wu +0 submission_500 2026-11-25T20:00:00Z; Bo Li +0 submission_500~2 2026-11-25T20:00:00Z";
    assert_eq!(read(&["submission_500", "submission_metadata.yml"], scores, scores), expected);
}

#[test]
fn columns_that_only_look_helpful_do_not_outweigh_a_name() {
    let roster = "id,student,name\n1,ruizomar,\n2,ro2,Ruiz Omar";
    assert_eq!(read(&CANVAS[1..], roster, ""), "ruizomar +0 ruizomar_12");
}

#[test]
fn names_that_are_each_others_reverse_are_not_guessed() {
    let found = read(&["liwei_1_9_a.zip", "weili_2_8_a.zip"], "name\nWei Li\nLi Wei", "");
    assert_eq!(found, "liwei_1 unknown liwei_1; weili_2 unknown weili_2");
}

#[test]
fn a_year_of_two_digits_can_be_at_either_end() {
    let times = "submission,time\nbrandtzoë_11,26/11/25 20:00";
    let read = |date_order| class(&CANVAS, "", times, Tables { date_order, ..in_utc() });
    let error = read(None).unwrap_err().to_string();
    assert!(error.ends_with("pass --date-order day-first, month-first or year-first"), "{error}");
    for (order, expected) in [(Order::YearFirst, "2026-11-25"), (Order::DayFirst, "2025-11-26")] {
        let found = read(Some(order)).unwrap().entries[0].time;
        assert_eq!(found, Some(time(&format!("{expected}T20:00:00Z"))));
    }
    let error = read(Some(Order::MonthFirst)).unwrap_err().to_string();
    assert!(error.ends_with("the date does not match --date-order"), "{error}");
}

#[test]
fn a_huge_table_is_refused_in_a_few_words() {
    let wide = format!("student{}\n", ",x".repeat(1_999));
    for (roster, said) in [
        ("a".repeat(crate::files::text::MAX_BYTES + 1), "is larger than 16 MiB"),
        ("a".repeat(100_000), "no header row found"),
        (format!("student\n{}", "a".repeat(100_000)), "is longer than 500 bytes"),
        (format!("student\nada,{}", "a".repeat(100_000)), "is beyond the last column"),
        (format!("student{}", ",x".repeat(2_000)), "at most 2000 columns"),
        (wide + &"ada\n".repeat(1_001), "at most 2000000 cells"),
        (format!("student{}", "\n-".repeat(100_000)), "at most 100000 rows"),
    ] {
        let error = read(&CANVAS, roster, "");
        assert!(error.contains(said) && error.len() < 400, "{error}");
    }
    let comment = format!("student,comment\nada,\"{}\"", "a,".repeat(100_000));
    assert_eq!(read(&["ada.zip"], comment, ""), "ada +0 ada");
}

#[test]
fn the_manual_lists_every_accepted_header() {
    use crate::class::tables::columns::Column::{Credit, Date, ExtraDays, Submission, Time};
    let listed: Vec<_> =
        include_str!("../../../CLASS.md").split('`').map(crate::files::text::key).collect();
    let others = [ExtraDays, Submission, Time, Date, Credit];
    for column in [&people::columns()[..], &claims::COLUMNS, &others].concat() {
        for header in column.spellings().split_whitespace() {
            assert!(listed.iter().any(|one| one == header), "{header}");
        }
    }
}

#[test]
fn staff_are_listed_only_if_they_submit() {
    let roster = "Name,Role\nal,Student\nbo,TA\ncy,Instructor\ndi,Reader\ned,";
    let class = class(&["bo.zip"], roster, "", Tables::default()).unwrap();
    assert!(class.roster.keys().eq(["al", "bo", "ed"]));
}

#[test]
fn a_gradebooks_rows_of_dates_and_points_are_no_students() {
    let roster = "Last Name,First Name,Email Address,Lab 2,Lab 3\nDate,,,9-Oct-26,25-Nov-26\nPoints,,,100,35\n\
        ,,Class average,90,\nDate,Ken,k@example.edu,90,";
    for (roster, students) in [(roster, "Ken Date"), ("student,extra_days\nDate,2", "Date")] {
        let class = class(&["x.zip"], roster, "", Tables::default()).unwrap();
        assert!(class.roster.keys().eq([students]), "{:?}", class.roster);
    }
}
