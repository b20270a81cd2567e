//! Tests `grade term` on synthetic grading runs. Each run has a single test with 100 seeds, and each passing seed earns
//! one point.

mod identities;
mod slip_days;

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::json;

use super::*;
use crate::class::gradebook::{Gradebook, Marks, Row};
use crate::class::lateness::deadlines::{Claim, Mark};
use crate::class::matching::identity::Identity;
use crate::commands::run::settings::Settings;
use crate::fixtures::about;
use crate::policy::late::Late;
use crate::policy::time::Time;

/// A policy with three assignments. Their names deliberately sort in a different order from their deadlines.
const COURSE: &str = "
[term]
slip_days = 3
percent_per_day = 10
[assignments.one]
parts = ['3A']
due = 2026-10-01T12:00:00Z
[assignments.two]
parts = ['3B']
due = 2026-11-01T12:00:00Z
[assignments.three]
labs = [4]
due = 2026-12-01T12:00:00Z
";

/// Builds a grading run from a comma-separated list of students, or returns `None` for `-` (not graded).
///
/// Each student is a name, followed by ids such as `login=ada` and submissions such as `80@2` (80 points, two days
/// late). In a submission, `?` stands for an unknown score or time. `+1` is a one-day extension. Everyone is on the
/// roster unless marked `stray` or `staff`.
fn grading(words: &str, due: Option<Time>) -> Option<Graded> {
    let policy = Policy::parse("seeds = 100\ncurve.slope = {}").unwrap();
    let tests = policy.terms(&[about("raft_3A::a", 100)], &Labs::default()).unwrap();
    let mut book = Gradebook { tests, late: due.map(Late::deferred), ..Gradebook::default() };
    let (mut identities, mut staff) = (BTreeMap::new(), Vec::new());
    for student in words.split(", ").filter(|student| *student != "-") {
        let mut words = student.split(' ');
        let student = words.next().unwrap().to_owned();
        let name = student.trim_end_matches(char::is_numeric).to_owned();
        let mut identity = Identity { name, ..Identity::default() };
        book.roster.insert(student.clone(), 0);
        for (n, word) in words.enumerate() {
            if let Some((kind, id)) = word.split_once('=') {
                identity.ids.insert(kind.to_owned(), id.to_owned());
            } else if let Some((score, days)) = word.split_once('@') {
                let after = |days: u64| Some(Time(due?.0 + Duration::from_hours(24 * days)));
                let passed = vec![score.parse().ok()];
                let needs_staff = score == "?";
                book.rows.push(Row {
                    submission: format!("{student}@{n}"),
                    student: student.clone(),
                    time: days.parse().ok().and_then(after),
                    marks: Some(Marks { complete: true, needs_staff, passed, ..Marks::default() }),
                });
            } else if word == "stray" || word == "staff" {
                staff.extend((word == "staff").then(|| identity.clone()));
                book.roster.remove(&student);
            } else {
                book.roster.insert(student.clone(), word.parse().unwrap());
            }
        }
        identities.insert(student, identity);
    }
    let settings = json!({
        "secret": "s", "sources": "", "policy": {}, "assignment": "any", "identities": identities,
        "staff": staff
    });
    let settings: Settings = serde_json::from_value(settings).unwrap();
    (words != "-").then(|| Graded::new(Path::new("graded"), settings, book))
}

fn try_term(policy: &str, gradings: [&str; 3], exceptions: &str) -> Result<Term> {
    let course = Course::parse(policy, &Labs::default())?;
    let gradings = gradings.iter().zip(&course.assignments);
    let gradings = gradings.map(|(words, assignment)| grading(words, assignment.due)).collect();
    let exceptions = Exceptions::parse(exceptions, &course)?;
    Term::new(course, gradings, exceptions, Policy::parse(policy)?.counts)
}

/// Computes the results for the whole term, and formats each student's row as in `ada 100/2 80/1 ?/? 0`.
///
/// After the name comes `SCORE/SLIP_DAYS_SPENT` for each assignment, and then the number of slip days left. `?` stands
/// for an empty cell.
fn results(policy: &str, gradings: [&str; 3], exceptions: &str) -> String {
    let shown = |cell: &String| if cell.is_empty() { "?".to_owned() } else { cell.clone() };
    let mut lines = Vec::new();
    for row in rows(&try_term(policy, gradings, exceptions).unwrap()) {
        let [one, two, three] = ["one", "two", "three"].map(|name| {
            let [score, days] =
                ["score", "slip_days"].map(|column| &row[&format!("{name}_{column}")]);
            format!("{}/{}", shown(score), shown(days))
        });
        let (student, left) = (&row["student"], shown(&row["slip_days_left"]));
        lines.push(format!("{student} {one} {two} {three} {left}"));
    }
    lines.join(", ")
}

fn rows(term: &Term) -> Vec<BTreeMap<String, String>> {
    let table = term.table().unwrap();
    ::csv::Reader::from_reader(table.as_bytes()).deserialize().map(Result::unwrap).collect()
}

fn refusal(gradings: [&str; 3], exceptions: &str) -> String {
    format!("{:#}", try_term(COURSE, gradings, exceptions).err().expect("an error"))
}

#[test]
fn the_total_omits_ungraded_and_excused_assignments() {
    let weighted = COURSE
        .replace("['3A']", "['3A']\nweight = 10")
        .replace("['3B']", "['3B']\nweight = 30")
        .replace("[4]", "[4]\nweight = 60");
    let gradings = ["ada 50@0, bob 0@0, cyd ?@0", "ada 100@0, bob 50@0, cyd 50@0", "-"];
    let totals = |policy: &str| {
        let term = try_term(policy, gradings, "students.bob.excused = ['One']").unwrap();
        let total = |row: &BTreeMap<String, String>| {
            format!("{} of {}, {} %", row["total"], row["max_total"], row["percent"])
        };
        rows(&term).iter().map(total).collect::<Vec<_>>()
    };
    assert_eq!(totals(&weighted), ["35 of 40, 87.5 %", "15 of 30, 50 %", " of 40,  %"]);
    assert_eq!(totals(COURSE), ["150 of 200, 75 %", "50 of 100, 50 %", " of 200,  %"]);
}

#[test]
fn the_summary_of_a_large_class_fits_on_a_screen() {
    let kinds = ["?@0", "50@?", "+0", "50@9", "100@0"].iter().cycle();
    let class = (0..200).zip(kinds).map(|(n, kind)| format!("s{n}x {kind}"));
    let class = class.collect::<Vec<_>>().join(", ");
    let summary = try_term(COURSE, [&class; 3], "").unwrap().summary("grade term").unwrap();
    assert!(summary.contains("120 of 200 students have a total"), "{summary}");
    assert!(summary.contains("time unknown (120): "), "{summary}");
    assert!(summary.lines().count() < 20 && summary.lines().all(|line| line.len() <= 100));
}

#[test]
fn a_platforms_mark_replaces_a_missing_time_only_for_work_that_is_not_late() {
    let course = Course::parse(COURSE, &Labs::default()).unwrap();
    let mut graded = grading("ada 50@?, bob 50@?, cyd 50@?", course.assignments[0].due).unwrap();
    let marks = [("ada@0", Mark::NotLate), ("bob@0", Mark::Late { least: 0, most: None })];
    graded.book.deadlines.claims = marks
        .map(|(name, mark)| (name.to_owned(), Claim { mark: Some(mark), ..Claim::default() }))
        .into();
    let exceptions = Exceptions::parse("", &course).unwrap();
    let term = Term::new(course, vec![Some(graded), None, None], exceptions, Counts::Last).unwrap();
    assert!(rows(&term).iter().map(|row| &row["one_score"]).eq(["50", "", ""]));
}

#[test]
fn a_deadline_that_differs_from_the_grading_runs_is_noted() {
    let mut term = try_term(COURSE, ["ada 50@0", "-", "-"], "").unwrap();
    assert!(!term.summary("grade term").unwrap().contains("deadline"));
    term.course.assignments[0].due = term.course.assignments[1].due;
    let summary = term.summary("grade term").unwrap();
    assert!(
        summary.contains("one: the policy's deadline (2026-11-01T12:00:00Z) differs"),
        "{summary}"
    );
    assert!(summary.contains("that run used 2026-10-01T12:00:00Z"), "{summary}");
}

#[test]
fn a_mistake_in_the_exceptions_is_named() {
    for (exceptions, said) in [
        ("students.eve.extra_slip_days = 1", "[students.\"eve\"]: no student has this name"),
        ("students.ada.slip_days = 1", "unknown field `slip_days`"),
        ("ada.dropped = true", "unknown field `ada`"),
        ("students.ada.excused = ['four']", "unknown assignment `four`"),
        ("students.ada.score.one = 101", "exceeds the assignment's 100 points"),
        ("students.ada.score.one = nan", "must not be negative"),
        ("students.ada = { score.one = 1, excused = ['one'] }", "is excused, but has a score"),
        ("students.ada.dropped = true\nstudents.al.dropped = false", "are the same student"),
        ("students.ada.name.one = 'eve'", "`eve` is not in graded"),
        ("students.ada.name.one = 'bob'", "this student is `ada`, not `bob`"),
    ] {
        let error = refusal(["ada login=al 1@0, bob 1@0", "-", "-"], exceptions);
        assert!(error.contains(said), "{exceptions}: {error}");
    }
}
