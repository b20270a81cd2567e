//! Tests `matches.csv`, in which staff settle the files that the rule does not match.

use std::collections::BTreeSet;
use std::fs;

use super::matching::{ROSTER, list, rng, students};
use super::{Course, ended};
use crate::common::{command, text};

const TABLE: &str = "file,suggestion,decision
2026001_nessa.zip,Ines Varga (2026001),yes
0012.zip,,2026003
'=1.zip,,nobody
2026317_王伟.zip,王伟 (2 026 005),
";

/// Returns the students of the files in `TABLE`, or the error.
fn settled(table: impl AsRef<[u8]>) -> String {
    let names = ["0012", "2026001_nessa", "=1", "2026317_王伟"];
    let output = list(&names, ROSTER, table.as_ref(), &[]);
    if output.status.code() == Some(2) {
        return text(&output.stderr);
    }
    students(&output).into_values().collect::<Vec<_>>().join("; ")
}

#[test]
fn the_table_is_read_however_a_spreadsheet_saves_it() {
    let expected = "Mara Quill; Ines Varga; ?王伟";
    for table in [
        TABLE.to_owned(),
        format!("\u{feff}{}", TABLE.replace(',', ";").replace('\n', "\r\n")),
        format!("Table 1\n\n{}\t\t\n", TABLE.replace(',', "\t").replace("yes", " Yes ")),
        TABLE.replace("'=", "=").replace("2026003", "2.026003E+06"),
        TABLE.replace("2026003", "\"2,026,003\""),
        TABLE.replace("2026003", "mara quill"),
        TABLE.replace("0012.zip", "class\\0012.ZIP").replace("_nessa.zip", "_Nessa"),
        TABLE.replace("decision", "reason,decision").replace("005),", "005),the name fits"),
        format!("{TABLE}{TABLE}gone.zip,Has Left (2026999),yes"),
        "Decision,Notes,File,Suggestion\nnobody,,=1.zip\n,asked,0012.zip\nMara Quill,,0012/\n\
         TRUE,,2026001_nessa,Ines Varga (2026001)"
            .to_owned(),
    ] {
        assert_eq!(settled(&table), expected, "{table}");
    }
    assert_eq!(
        settled(
            format!("\u{feff}{TABLE}")
                .encode_utf16()
                .flat_map(u16::to_le_bytes)
                .collect::<Vec<_>>()
        ),
        expected
    );
}

#[test]
fn a_decision_may_name_any_student_or_group() {
    for (decision, expected) in [
        ("26007", "苏晚晴"),
        ("Sam Roe (2026012)", "Sam Roe (2026012)"),
        ("t1", "Mara Quill+Müller, Ines"),
        ("no", "?"),
    ] {
        let found = settled(TABLE.replace("2026003", decision));
        assert_eq!(found.split("; ").next(), Some(expected));
    }
}

#[test]
fn a_row_corrects_the_rule_and_the_suggestion() {
    for (row, expected) in [
        ("2026001_v2.zip,,2026003", "Mara Quill; Ines Varga"),
        ("2026001_x.zip,,no", "Ines Varga; ?Ines Varga"),
        ("2026001_x.zip,Mara Quill,", "Ines Varga; Mara Quill"),
        // The row may be meant for the file, or for one that has been removed.
        ("2026001-v2.7z,,nobody", "?Ines Varga; Ines Varga"),
    ] {
        let (names, table) =
            (["2026001_v2", "2026001_x"], format!("file,suggestion,decision\n{row}"));
        let output = list(&names, ROSTER, table.as_bytes(), &["--accept-suggestions"]);
        assert_eq!(students(&output).into_values().collect::<Vec<_>>().join("; "), expected);
    }
}

#[test]
fn a_table_that_could_be_misread_is_refused() {
    for (usual, other, said) in [
        ("2026003", "2026999", "row 3: `2026999` is not exactly one student"),
        ("2026003", "Sam Roe", "row 3: `Sam Roe` is not exactly one student"),
        ("2026003", "2026003 Varga", "row 3: `2026003 Varga` is not exactly one student"),
        ("2026003", "Quill", "row 3: `Quill` is not exactly one student"),
        ("2026003", "8", "row 3: `8` may be an answer or a name"),
        ("2026003", "?", "row 3: `?` is a question"),
        ("yes", "yes？", "row 2: `yes?` is a question"),
        ("2026003", "2.02601E+06", "row 3: `2.02601E+06` was rounded"),
        ("2026003", "yes", "row 3: there is no suggestion to confirm"),
        ("2026003", "Quill, Mara", "row 3: a cell is beyond the last column"),
        ("(2026001)", "(2026003)", "row 2: `Ines Varga (2026003)` is not exactly one student"),
        ("0012.zip", "", "row 3: `2026003` is beside no file"),
        ("'=1.zip", "0012.zip", "row 4: an earlier row has another decision for `0012.zip`"),
        ("decision", "answer", "no header row found"),
        ("decision", "decision,decision", "no header row found"),
    ] {
        let error = settled(TABLE.replace(usual, other));
        assert!(error.contains(&format!("matches.csv: {said}")), "{error}");
    }
    let said = text(&list(&["2026001"], ROSTER, TABLE.as_bytes(), &[]).stderr);
    assert!(said.contains("has a decision for `0012.zip`, which is no submission"), "{said}");
}

const OPTIONS: &str = "--out=out --roster=roster.csv --assignment=lab";

impl Course {
    /// Creates a class in which Di is absent and two files wait: Bo's, and that of a namesake of Al's.
    fn with_waiting_files(name: &str) -> Course {
        let policy = "seeds = 1\ncounts = 'best'\n[assignments.lab]\nparts = ['3A', '3B', '4A']";
        let course = Course::new(name, policy, 0);
        course.write("roster.csv", "name,sid,due\nAl,1001,\nBo,1002,\nCy,1003,\nDi,1004,");
        for name in ["1001_Al", "1002_bobby", "1003", "1003_v2"] {
            course.hand_in(name, r#""pass""#);
        }
        course.hand_in("1317_Al", r#""safety""#);
        course
    }

    fn decide(&self, suggestion: &str, decision: &str) {
        let table = self.read("out/matches.csv");
        let row = table.lines().find(|row| row.contains(suggestion) && row.ends_with(',')).unwrap();
        self.write("out/matches.csv", &table.replace(row, &format!("{row}{decision}")));
    }

    /// Returns the score of each student on the roster in `students.csv` or `term.csv`.
    fn scores(&self, file: &str, column: &str) -> String {
        let mut table = csv::Reader::from_path(self.0.join(file)).unwrap();
        let column = table.headers().unwrap().iter().position(|one| one == column).unwrap();
        let rows = table.records().map(Result::unwrap).filter(|row| row[0].len() == 2);
        rows.map(|row| format!("{}={}", &row[0], &row[column])).collect::<Vec<_>>().join(" ")
    }

    #[track_caller]
    fn term(&self, options: &[&str], code: i32) -> String {
        let term = ["term", "--root=toy", "--out=term", "out"];
        ended(command(&self.0, &[&term, options].concat()), code)
    }
}

#[test]
#[ignore = "make e2e"]
fn a_suggestion_changes_no_score_until_it_is_confirmed() {
    let course = Course::with_waiting_files("class-matches-run");
    assert!(course.run(OPTIONS, 1).contains("out/matches.csv has 2 files to decide"));
    assert_eq!(course.scores("out/students.csv", "score"), "Al=35 Bo= Cy=35 Di=");
    let table = course.read("out/matches.csv");

    course.run(&format!("{OPTIONS} --accept-suggestions"), 0);
    course.expect_in("out/students.csv", "Bo,35,35,1002_bobby,35,0,match inferred");
    assert!(course.read("out/matches.csv").lines().skip(1).all(|row| row.ends_with(',')));
    course.write("out/matches.csv", &table);

    course.decide("Bo (1002)", "yes");
    course.run(OPTIONS, 1);
    assert_eq!(course.scores("out/students.csv", "score"), "Al=35 Bo=35 Cy=35 Di=");
    course.decide("Al (1001)", "nobody");
    course.run(OPTIONS, 0);
    assert_eq!(course.scores("out/students.csv", "score"), "Al=35 Bo=35 Cy=35 Di=0");

    // A regrade and a merge take the table along.
    let mut regrade = command(&course.0, &["run", "--root=toy", "--build=build", "--regrade=out"]);
    regrade.args(OPTIONS.replace("=out", "=again").split(' '));
    regrade.args(fs::read_dir(course.0.join("class")).unwrap().map(|entry| entry.unwrap().path()));
    ended(regrade, 0);
    ended(command(&course.0, &["merge", "again", "--out=merged"]), 0);
    assert_eq!(course.read("merged/matches.csv"), course.read("out/matches.csv"));
    course.run("--out=merged --roster=roster.csv --assignment=lab", 0);
    course.expect_same("out", "merged");
}

#[test]
#[ignore = "make e2e"]
fn a_student_number_is_no_version_but_a_date_is() {
    let course = Course::new("class-matches-numbers", "seeds = 1", 0);
    course.write("roster.csv", "name,sid\nAl,20261001\nBo,7654321");
    for (better, last) in
        [("20261001_Al", "20261091_Al"), ("7654321_Bo_20261125", "7654321_Bo_20261126")]
    {
        course.hand_in(better, r#""pass""#);
        course.hand_in(last, r#""safety""#);
    }
    course.run("--out=out --roster=roster.csv --accept-suggestions", 1);
    assert_eq!(course.scores("out/students.csv", "score"), "Al= Bo=0");
}

#[test]
#[ignore = "make e2e"]
fn a_merge_names_a_step_that_works_and_gives_no_folder_to_another_student() {
    let course = Course::new("class-matches-merge", "seeds = 1", 0);
    course.hand_in("x", r#""pass""#);
    course.write("roster.csv", "name,sid\nAl,1001\nBo,1002");
    course.run("--out=first --roster=roster.csv", 1);
    let merge = |shard, code| ended(command(&course.0, &["merge", shard, "--out=out"]), code);
    assert!(merge("first", 1).contains("and run `grade run` with `--out out` and no shard"));
    course.decide("x.tar.gz", "1001");
    assert!(merge("first", 1).contains("to apply it, run `grade run` with `--out out`"));
    course.run("--out=out --roster=roster.csv", 0);
    course.write("second/matches.csv", "file,suggestion,decision\nx,,1002");
    course.run("--out=second --roster=roster.csv", 0);
    assert!(merge("second", 2).contains("out/x is another student's"));
}

#[test]
#[ignore = "make e2e"]
fn a_merged_note_is_not_left_behind() {
    let course = Course::new("class-matches-notes", "seeds = 1", 0);
    course.hand_in("x", r#""pass""#);
    course.write("roster.csv", "name,sid,alias\nAl,1001,x");
    course.run("--out=shard --roster=roster.csv", 0);
    let edited = course.read("shard/x/feedback/report.txt") + "See me.";
    course.write("shard/x/feedback/report.txt", &edited);
    course.write("shard/x/feedback/note.txt", "See me.");
    ended(command(&course.0, &["merge", "shard", "--out=out"]), 0);
    course.run("--out=out --roster=roster.csv", 0);
    assert_eq!(course.read("out/x/feedback/report.txt"), edited);

    course.write("roster.csv", "name,sid,alias\nAl,1010,x");
    let said = course.run("--out=out --roster=roster.csv", 2);
    assert!(said.contains("out/x/feedback/note.txt") && said.contains("/report.txt"), "{said}");
    fs::remove_dir_all(course.0.join("shard/x")).unwrap();
    course.run("--out=shard --roster=roster.csv", 0);
    let said = ended(command(&course.0, &["merge", "shard", "--out=out"]), 2);
    assert!(said.contains("out/x/feedback/note.txt"), "{said}");
}

#[test]
#[ignore = "make e2e"]
fn an_edited_table_is_only_appended_to() {
    let course = Course::with_waiting_files("class-matches-append");
    course.run(OPTIONS, 1);
    // As long as nobody has edited the table, it follows the roster.
    course.write("roster.csv", "name,sid,alias\nAl,1001,\nBo,1002,\nCy,1003,1317_Al\n=Di,1004,");
    course.run(OPTIONS, 1);
    assert!(!course.read("out/matches.csv").contains("1317"));

    let table = "\u{feff}Lab 3\r\nnote;decision;file;suggestion\r\nasked;yes;1002_bobby.tar.gz;Bo (1002)\r\n\
        ;nobody;1003_v2;\r\n";
    course.write("out/matches.csv", table);
    fs::remove_file(course.0.join("class/1002_bobby.tar.gz")).unwrap();
    course.hand_in("007/lab", r#""pass""#);
    course.hand_in("@1004_x", r#""pass""#);
    for _ in 0..2 {
        course.run(OPTIONS, 1);
        let added = ";;007/;\r\n;;'@1004_x.tar.gz;'=Di (1004)\r\n";
        assert_eq!(course.read("out/matches.csv"), format!("{table}{added}"));
    }
    course.expect_in("out/index.html", "1003_v2");
    course.expect_in("out/1003/feedback/report.txt", "a file that staff have marked as nobody's\n");

    // The confirmation is for the name, whatever the file now holds.
    course.hand_in("1002_bobby", r#""safety""#);
    course.run(OPTIONS, 1);
    course.expect_in("out/students.csv", "Bo,0,35,1002_bobby");
}

#[test]
#[ignore = "make e2e"]
fn a_table_of_times_may_name_the_student_of_a_waiting_file() {
    let course = Course::new("class-matches-times", "seeds = 1", 0);
    course.write("roster.csv", "name,sid\nBo,1002");
    course.hand_in("1002_bobby", r#""pass""#);
    for column in ["submission", "student"] {
        course.write("times.csv", &format!("{column},time\nBo,2026-11-25T10:00:00Z"));
        course.run("--out=out --roster=roster.csv --times=times.csv", 1);
    }
    course.decide("Bo (1002)", "yes");
    course.run("--out=out --roster=roster.csv --times=times.csv", 0);
    course.expect_in("out/gradebook.json", r#""student":"Bo","time":"2026-11-25T10:00:00Z""#);
}

#[test]
#[ignore = "make e2e"]
fn each_file_has_its_own_row_even_beside_a_namesake_or_a_groups_file() {
    let course = Course::new("class-matches-rows", "seeds = 1", 0);
    course.write("roster.csv", "name,sid,group\nAl,1001,T1\nBo,1002,T1\nCy,1003,\nDi,1004,");
    for (name, verdict) in [("T1", "pass"), ("1001", "safety"), ("homework", "safety")] {
        course.hand_in(name, &format!("{verdict:?}"));
    }
    fs::copy(course.0.join("class/T1.tar.gz"), course.0.join("class/homework.zip")).unwrap();
    course.run("--out=out --roster=roster.csv", 1);
    assert_eq!(course.scores("out/students.csv", "score"), "Al= Bo=35 Cy= Di=");
    course.decide("Al (1001)", "nobody");
    course.decide("homework.zip,", "1003");
    course.decide("homework.tar.gz,", "1004");
    course.run("--out=out --roster=roster.csv", 0);
    assert_eq!(course.scores("out/students.csv", "score"), "Al=35 Bo=35 Cy=35 Di=0");
}

#[test]
#[ignore = "make e2e"]
fn a_term_gives_the_same_results_before_and_after_the_run_is_repeated() {
    let policy = "seeds = 1\n[assignments.lab]\nparts = ['3A']\npercent_per_day = 10\n";
    let course =
        Course::new("class-matches-agree", &format!("{policy}due = '2026-11-20 0:00Z'"), 0);
    let roster =
        "name,sid,group,due\nAl,1001,T1,\nBo,1002,T1,2026-11-22 0:00Z\nCy,1003,,\nDi,1004,,";
    course.write("roster.csv", roster);
    for name in ["al_11_901_lab", "bobby_12_902_lab", "cy_13_903_lab", "cyrus_14_904_lab", "Di"] {
        course.hand_in(name, if name.len() > 13 { r#""pass""# } else { r#""safety""# });
    }
    course.write("class/1001_essay.pdf", "");
    let files = ["al_11", "bobby_12", "cy_13", "cyrus_14", "Di", "1001_essay.pdf"];
    let times = files.iter().zip(20..).map(|(file, day)| format!("{file},2026-11-{day} 9:00Z\n"));
    course.write("times.csv", &format!("submission,time\n{}", times.collect::<String>()));
    let run = |flag| {
        course
            .command(&format!("{OPTIONS} --times=times.csv --trust-policy{flag}"))
            .output()
            .unwrap()
    };
    let term = |flag: &str| {
        let mut term = command(&course.0, &["term", "--root=toy", "--out=term", "out"]);
        let ended = term.args(flag.split_whitespace()).output().unwrap().status;
        (ended.code().unwrap(), course.read("term/term.csv"), course.read("term/lab-canvas.csv"))
    };
    let mut codes = BTreeSet::new();
    for seed in 0..20 {
        let _ = fs::remove_file(course.0.join("out/matches.csv"));
        run("");
        let (mut below, answers) = (rng(seed), ["", "1001", "1002", "Cy", "Di", "T1", "nobody"]);
        let rows = files.map(|file| format!("{file},Di,{}\n", answers[below(answers.len())]));
        course.write("out/matches.csv", &format!("file,suggestion,decision\n{}", rows.concat()));
        let flag = ["", " --accept-suggestions"][below(2)];
        let before = term(flag);
        assert_ne!(run(flag).status.code(), Some(2));
        assert_eq!(before, term(""), "{rows:?}");
        codes.insert(before.0);
    }
    assert_eq!(codes, [0, 1].into());
}

#[test]
#[ignore = "make e2e"]
fn a_term_that_lacks_the_runs_inputs_leaves_the_changed_rows_waiting() {
    let course = Course::with_waiting_files("class-matches-term");
    course.run(&format!("{OPTIONS} --accept-suggestions"), 0);
    course.write("roster.csv", "name,sid\nAl,1002\nBo,1001");
    course.term(&[], 0);
    course.decide("Bo (1002)", "1004");
    assert!(course.term(&[], 1).contains("out: rerun `grade run` to apply matches.csv"));
    assert_eq!(course.scores("term/term.csv", "lab_score"), "Al=35 Bo= Cy=35 Di=");
}

#[test]
#[ignore = "make e2e"]
fn a_waiting_file_needs_staff_even_if_everyone_has_a_score() {
    let course = Course::with_waiting_files("class-matches-everyone");
    course.write("roster.csv", "name,sid\nCy,1003");
    course.run(OPTIONS, 1);
    course.term(&[], 1);
    assert_eq!(course.scores("term/term.csv", "lab_score"), "Cy=35");
    let drop = |name| format!("students.{name}.dropped = true\n");
    course.write("exceptions.toml", &["1001_Al", "1002_bobby", "1317_Al"].map(drop).concat());
    course.term(&["--exceptions=exceptions.toml"], 0);
}
