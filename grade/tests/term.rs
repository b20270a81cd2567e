//! Runs a course through a whole term in the toy workspace, following `book/en/src/staff/term.md`.

use std::fs;
use std::path::PathBuf;

use crate::common::{command, refused, text, toy};

const POLICY: &str = r#"
labs = [3]
seeds = 2

[term]
slip_days = 3
percent_per_day = 10

[assignments.elections]
parts = ["3A"]
due = "2026-10-01 12:00 UTC"
weight = 20

[assignments.log]
parts = ["3B"]
due = "2026-11-01 12:00 UTC"
weight = 40
title = "Lab 3B"
"#;

const LAB_4: &str = r#"
[assignments.service]
labs = [4]
due = "2026-12-01 12:00 UTC"
weight = 40

[parts.4A]
points = 50
"#;

/// A gradebook exported from Canvas.
const ROSTER: &str = "\
Student,ID,SIS Login ID,Section,Elections (1),Lab 3B (2),Service (3)
Points Possible,,,,5,20,50
\"Oduya, Femi\",4101,foduya,A,,,
\"Teller, Mira\",4102,mteller,A,,,
\"Varga, Zoë\",4103,zvarga,A,,,
";

/// A course folder, which holds the workspace in `toy` and all of the course's other files.
struct Course(PathBuf);

impl Course {
    fn write(&self, path: &str, contents: &str) {
        let file = self.0.join(path);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, contents).unwrap();
    }

    fn read(&self, path: &str) -> String {
        fs::read_to_string(self.0.join(path)).unwrap()
    }

    /// Creates the submissions for an assignment. Each is given as its name, whether it passes, and its submission
    /// time.
    fn hand_in(&self, assignment: &str, submissions: &[(&str, bool, &str)]) {
        let mut times = vec!["submission,time".to_owned()];
        for (name, works, time) in submissions {
            for lab in ["raft", "kvraft"] {
                let source = format!("pub const WORKS: bool = {works};");
                self.write(&format!("{assignment}/{name}/{lab}/src/lib.rs"), &source);
            }
            times.push(format!("{name},{time} UTC"));
        }
        self.write(&format!("{assignment}.csv"), &times.join("\n"));
    }

    /// Runs `grade` with `arguments`, followed by the path of every entry in `folder`. Checks the exit code and returns
    /// the output.
    #[track_caller]
    fn grade(&self, arguments: &str, folder: &str, code: i32) -> String {
        let mut grade = command(&self.0, &["--root=toy"]);
        let paths = fs::read_dir(self.0.join(folder)).unwrap().map(|entry| entry.unwrap().path());
        let output = grade.args(arguments.split_whitespace()).args(paths).output().unwrap();
        let printed = text(&[output.stdout, output.stderr].concat());
        assert_eq!(output.status.code(), Some(code), "{printed}");
        printed
    }

    #[track_caller]
    fn run(&self, assignment: &str, options: &str, code: i32) -> String {
        let tables = format!("--assignment={assignment} --times={assignment}.csv --build=build");
        self.grade(&format!("run {tables} {options}"), assignment, code)
    }

    /// Returns the given space-separated `columns` of `term.csv`, as one line per student.
    fn table(&self, columns: &str) -> Vec<String> {
        let mut reader = csv::Reader::from_path(self.0.join("term/term.csv")).unwrap();
        let header = reader.headers().unwrap().clone();
        let at = |column| header.iter().position(|name| name == column).unwrap();
        let line = |row: csv::StringRecord| {
            columns.split(' ').map(|column| &row[at(column)]).collect::<Vec<_>>().join(" ")
        };
        reader.records().map(|row| line(row.unwrap())).collect()
    }
}

#[test]
#[ignore = "make e2e"]
fn a_term_with_a_group_late_days_a_new_lab_and_a_regrade() {
    let course = Course(toy("term").parent().unwrap().to_owned());
    course.write("toy/grade.toml", POLICY);
    course.write("roster.csv", ROSTER);
    let elections = "--roster=roster.csv --out=graded/elections";
    let term = "term --out=term --exceptions=exceptions.toml";
    course.write("exceptions.toml", "[students.zvarga]\nextra_slip_days = 1");

    course.hand_in(
        "elections",
        &[("foduya", true, "2026-10-03 09:00"), ("mteller", true, "2026-09-30 09:00")],
    );
    assert!(course.run("elections", elections, 0).contains("`grade term` to apply late"));
    assert!(course.read("graded/elections/students.csv").contains("5,2,\"before late days"));
    assert!(!course.0.join("graded/elections/canvas.csv").exists());
    assert!(course.grade(term, "graded", 0).contains("log         not graded yet"));
    assert_eq!(
        course.table("id total slip_days_left"),
        ["foduya 20 1", "mteller 20 3", "zvarga 0 4"]
    );

    // Two students hand in together, three days late.
    course.hand_in(
        "log",
        &[("pair", true, "2026-11-04 09:00"), ("zvarga", false, "2026-11-01 12:00")],
    );
    let groups =
        "student,login,group\nFemi Oduya,foduya,pair\nMira Teller,mteller,pair\nZoë Varga,zvarga,";
    course.write("groups.csv", groups);
    course.run("log", "--roster=groups.csv --out=graded/log", 0);
    course.grade(term, "graded", 0);
    assert_eq!(course.table("log_score log_slip_days"), ["16 1", "20 3", "0 0"]);

    // Adding a lab and postponing the first assignment's deadline must not cause that assignment to be regraded.
    let policy = POLICY.replace("labs = [3]", "labs = [3, 4]").replace("10-01", "10-02") + LAB_4;
    course.write("toy/grade.toml", &policy);
    course.write("toy/SYLLABUS.md", "Lab 4 is new.");
    let finished = course.read("graded/elections/foduya/grade.json");
    assert!(!course.run("elections", elections, 0).contains("foduya: building"));
    assert_eq!(course.read("graded/elections/foduya/grade.json"), finished);
    assert!(course.read("graded/elections/foduya/feedback/report.txt").contains("is 1 day late"));
    let said = course.run("log", "--roster=groups.csv --out=graded/elections", 2);
    assert!(said.contains("that run used --assignment elections"), "{said}");

    course.hand_in(
        "service",
        &[("mteller", true, "2026-12-02 09:00"), ("zvarga", true, "2026-12-05 09:00")],
    );
    course.run("service", "--roster=roster.csv --out=graded/service", 0);

    // Change the policy again: later labs are graded with the staff's Raft, and the 3A tests get a third seed.
    course.write("toy/grade.toml", &format!("reference = ['raft']{policy}[parts.3A]\nseeds = 3"));
    let said = course.run("service", "--roster=roster.csv --out=graded/service", 0);
    assert!(said.contains("keeping the original") && !said.contains("zvarga: building"), "{said}");
    assert!(course.run("elections", elections, 2).contains("pass this folder to --regrade"));
    course.run("elections", "--roster=roster.csv --regrade=graded/elections --out=graded/again", 0);
    let seed = |out: &str| {
        crate::common::read_grade(&course.0.join(out), "foduya").tests[0].records[0].seed
    };
    assert_eq!(seed("graded/elections"), seed("graded/again"));
    assert!(course.grade(term, "graded", 2).contains("are both grading runs for elections"));

    course.grade(&format!("{term} elections=graded/again --zero-missing"), "graded", 0);
    assert_eq!(
        course.table("id elections_score log_score service_score total slip_days_left"),
        ["foduya 5 18 0 56 0", "mteller 5 20 45 96 0", "zvarga 0 0 50 40 0"]
    );
    let canvas = course.read("term/service-canvas.csv");
    assert!(canvas.contains("4102,A,45") && canvas.contains("4101,A,0"), "{canvas}");
    let table = course.read("term/term.csv");
    assert!(table.starts_with("student,") && table.contains("Zoë"));
    assert_eq!(course.read("term/term-excel.csv"), format!("\u{feff}{table}"));

    course.write("term/term.csv", &table.replace("96", "97"));
    course.write("exceptions.toml", "");
    let said = course.grade(&format!("{term} elections=graded/again"), "graded", 2);
    assert!(said.contains("were edited"), "{said}");
    assert_eq!(course.read("term/term.csv"), table.replace("96", "97"));
}

#[test]
#[ignore = "make e2e"]
fn a_grading_by_flags_resumes_after_the_course_has_grown() {
    let course = Course(toy("term-flags").parent().unwrap().to_owned());
    course.hand_in("elections", &[("ada", true, "2026-10-02 09:00")]);
    let run = "run --out=graded/first --build=build --times=elections.csv";
    course.write("toy/grade.toml", "parts.3Z.points = 1");
    assert!(course.grade(&format!("{run} --tests=3A"), "elections", 2).contains("part 3Z"));
    course.write("toy/grade.toml", "labs = [3]\nseeds = 2");
    course.grade(&format!("{run} --tests=3A"), "elections", 0);
    let finished = course.read("graded/first/ada/grade.json");

    let policy = POLICY.replace("labs = [3]", "labs = [3, 4]").replace("days = 3", "days = 0");
    course.write("toy/grade.toml", &(policy + LAB_4));
    assert!(course.grade(&format!("{run} --tests=3A"), "elections", 0).contains("no deadline"));
    let summary = course.grade("term --out=term", "graded", 0);
    assert!(summary.contains("another score in the grading's own files (1): ada"), "{summary}");
    assert_eq!(course.table("elections_score"), ["4.5"]);

    course.grade(&format!("{run} --assignment=Elections"), "elections", 0);
    assert_eq!(course.read("graded/first/ada/grade.json"), finished);
}

#[test]
fn an_assignment_must_be_one_of_the_course() {
    let workspace = toy("term-names");
    fs::write(workspace.join("grade.toml"), POLICY).unwrap();
    let said = refused(&workspace, &["run", ".", "--list", "--assignment=lag"]);
    assert!(said.contains("unknown assignment `lag`: the policy defines elections, log"), "{said}");
    let said = refused(&workspace, &["run", ".", "--list", "--assignment=log", "--tests=3A"]);
    assert!(said.contains("omit --labs and --tests"), "{said}");
}
