//! Plays random terms against a model of Canvas, in which staff leave out files, students and options, skip uploads, and
//! edit grades by hand. `TERMS=100..200` selects other seeds.

use std::collections::{BTreeMap, BTreeSet};
use std::{env, fs};

use rand::rngs::Xoshiro256PlusPlus;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::Course;
use super::platform::TERM;
use super::withheld::PASS;
use crate::common::{command, text};

const LATE: &str = "seeds = 1\n[late]\ndue = '2026-11-25 23:59 UTC'\npercent_per_day = 10";

/// The last one hands in nothing. The others' work is correct, but late.
const NAMES: [&str; 4] = ["Al", "Bo", "Cy", "Di"];
const SUBMITTERS: usize = 3;

/// The score after each number of late days, in hundredths.
const SCORES: [u32; 5] = [3500, 3150, 2800, 2450, 2100];

#[derive(Debug, Default)]
struct Student {
    days_late: usize,
    /// The grade on the platform, in hundredths.
    cell: Option<u32>,
    /// Every score that an export has had. If staff type one of these, nobody can tell who wrote the cell.
    exported: BTreeSet<u32>,
    /// Staff have kept the present grade.
    is_kept: bool,
}

/// What one command asks for.
#[derive(Debug, Default)]
struct Asked {
    replace_zeros: bool,
    zero_missing: bool,
    replace: Option<usize>,
    keep: Option<usize>,
}

struct Term<'a> {
    course: &'a Course,
    /// `grade term` exports the scores, and not `grade run`.
    has_assignments: bool,
    students: [Student; 4],
    rng: Xoshiro256PlusPlus,
}

fn file(n: usize) -> String {
    format!("{}_LATE_1{n}_90{n}_lab", NAMES[n].to_lowercase())
}

impl Term<'_> {
    /// Returns everyone, or at times only some students, among whom is a submitter.
    fn some_students(&mut self) -> Vec<usize> {
        let (is_whole, one) = (self.rng.random_bool(0.7), self.rng.random_range(0..SUBMITTERS));
        (0..NAMES.len()).filter(|n| is_whole || *n == one || self.rng.random_bool(0.4)).collect()
    }

    fn edit_by_hand(&mut self) {
        let grades = [None, Some(0), Some(0), Some(1225), Some(3300), Some(2450), Some(3500)];
        let student = &mut self.students[self.rng.random_range(0..NAMES.len())];
        let cell = *grades.choose(&mut self.rng).unwrap();
        student.is_kept &= student.cell == cell;
        student.cell = cell;
    }

    fn download(&self, listed: &[usize]) {
        let row = |n: &usize| {
            let cell = self.students[*n].cell.map(|it| format!("{}.{:02}", it / 100, it % 100));
            format!("\n{0},1{n},{0},{1}", NAMES[*n], cell.unwrap_or_default())
        };
        let rows: String = listed.iter().map(row).collect();
        let header = "Student,ID,SIS Login ID,Lab (5)\nPoints Possible,,,35";
        self.course.write("roster.csv", &format!("{header}{rows}"));
    }

    /// Returns the arguments that grade the files of these students, and writes their times.
    fn run(&self, students: &[usize]) -> Vec<String> {
        let (mut words, mut times) = (vec!["run".to_owned()], vec!["submission,time".to_owned()]);
        for &n in students.iter().filter(|n| **n < SUBMITTERS) {
            words.push(format!("class/{}.tar.gz", file(n)));
            times.push(format!(
                "{}.tar.gz,2026-11-{}T12:00Z",
                file(n),
                25 + self.students[n].days_late
            ));
        }
        self.course.write("times.csv", &times.join("\n"));
        let options = "--secret=s3cret --build=build --out=out --assignment=lab --times=times.csv";
        words.extend(options.split(' ').map(str::to_owned));
        words
    }

    /// Runs a command, and returns its export. Staff upload nothing if the command is refused.
    fn grade(&self, words: &[String]) -> Option<BTreeMap<usize, u32>> {
        let output = command(&self.course.0, &["--root=toy"]).args(words).output().unwrap();
        eprintln!("{words:?}\n{}{}", text(&output.stdout), text(&output.stderr));
        assert!(matches!(output.status.code(), Some(0..=2)));
        let path = if self.has_assignments { "term/lab-canvas.csv" } else { "out/canvas.csv" };
        let export = fs::read_to_string(self.course.0.join(path)).ok();
        let score = |row: &str| {
            let cells: Vec<&str> = row.split(',').collect();
            let hundredths = format!("{:.2}", cells[3].parse::<f64>().unwrap()).replace('.', "");
            (cells[1][1..].parse().unwrap(), hundredths.parse().unwrap())
        };
        Some(
            export
                .filter(|_| output.status.code() != Some(2))?
                .lines()
                .skip(2)
                .map(score)
                .collect(),
        )
    }

    /// Grades some files if it has to, and returns the command that exports the scores.
    fn prepare(&mut self, is_first: bool, asked: &Asked) -> Vec<String> {
        let files = self.some_students();
        let mut words = self.run(&files);
        words
            .extend((is_first || self.rng.random_bool(0.85)).then(|| "--roster=roster.csv".into()));
        if self.has_assignments {
            if is_first || self.rng.random_bool(0.3) {
                self.grade(&words);
            }
            let days = self.rng.random_range(0..3);
            let name = NAMES[self.rng.random_range(0..SUBMITTERS)];
            let exceptions = format!("students.{name}.extra_days.lab = {days}");
            self.course.write("exceptions.toml", if days == 0 { "" } else { &exceptions });
            words = ["term", "out", "--out=term"].map(str::to_owned).into();
            for option in ["--roster=roster.csv", "--exceptions=exceptions.toml"] {
                words.extend(self.rng.random_bool(0.85).then(|| option.to_owned()));
            }
        }
        let prefix = if self.has_assignments { "lab=" } else { "" };
        words.extend(asked.replace_zeros.then(|| "--replace-zeros".to_owned()));
        words.extend(asked.zero_missing.then(|| "--zero-missing".to_owned()));
        words.extend(asked.replace.map(|n| format!("--replace-grade={prefix}{}", NAMES[n])));
        words.extend(asked.keep.map(|n| format!("--keep-grade={prefix}{}", NAMES[n])));
        words
    }

    /// Checks that uploading `export` would do no harm, and returns what kinds of change it would make.
    fn check(&mut self, export: &BTreeMap<usize, u32>, asked: &Asked) -> Vec<&'static str> {
        let mut changes = Vec::new();
        for (&n, &score) in export {
            let student = &mut self.students[n];
            let is_named = asked.replace == Some(n);
            // Only missing work has a 0 here.
            assert!(score > 0 || asked.zero_missing || is_named, "{student:?}");
            changes.push(match student.cell {
                None if score == 0 => "zero",
                None => "filled",
                Some(grade) if grade == score => "same",
                Some(_) if is_named => "replaced",
                Some(0) if asked.replace_zeros && !student.is_kept => "replaced",
                Some(grade) => {
                    let is_own = student.exported.contains(&grade) && !student.is_kept;
                    assert!(is_own && 0 < grade && grade < score, "{score} for {student:?}");
                    "raised"
                }
            });
            student.exported.insert(score);
            student.is_kept &= !is_named;
        }
        changes
    }

    fn step(&mut self, is_first: bool) -> Vec<&'static str> {
        if self.rng.random_bool(0.35) {
            self.edit_by_hand();
        }
        self.students[self.rng.random_range(0..SUBMITTERS)].days_late = self.rng.random_range(1..5);
        let listed = self.some_students();
        self.download(&listed);
        let [replace, keep] = [(); 2]
            .map(|()| listed.choose(&mut self.rng).copied().filter(|_| self.rng.random_bool(0.15)));
        let [replace_zeros, zero_missing] = [(); 2].map(|()| self.rng.random_bool(0.2));
        let asked = Asked { replace_zeros, zero_missing, replace, keep };
        let words = self.prepare(is_first, &asked);
        let Some(export) = self.grade(&words) else { return vec!["refused"] };

        assert!(export.keys().all(|n| listed.contains(n)), "{export:?}");
        let mut changes = self.check(&export, &asked);
        if let Some(n) = keep.filter(|n| self.students[*n].cell.is_some()) {
            assert!(!export.contains_key(&n));
            self.students[n].is_kept = self.is_recorded_as_kept(n);
        }
        if self.rng.random_bool(0.75) {
            for (n, score) in &export {
                self.students[*n].cell = Some(*score);
            }
        }
        if self.rng.random_bool(0.25) {
            self.download(&listed);
            assert_eq!(self.grade(&words), Some(export), "a repeated command has another export");
            changes.push("repeated");
        }
        changes
    }

    /// A student whose score is withheld for another reason has no grade to keep yet.
    fn is_recorded_as_kept(&self, n: usize) -> bool {
        let table = if self.has_assignments { "term/term.csv" } else { "out/students.csv" };
        let is_kept =
            |row: &str| row.starts_with(NAMES[n]) && row.contains("the platform's grade stands");
        self.course.read(table).lines().any(is_kept)
    }

    /// Whatever has happened, one command with every input and every choice gives everyone the right score.
    fn finish(&mut self) {
        let all = [0, 1, 2, 3];
        self.download(&all);
        let mut words = self.run(&all);
        words.push("--roster=roster.csv".to_owned());
        let prefix = if self.has_assignments { "lab=" } else { "" };
        if self.has_assignments {
            self.grade(&words);
            self.course.write("exceptions.toml", "");
            let term = "term out --out=term --roster=roster.csv --exceptions=exceptions.toml";
            words = term.split(' ').map(str::to_owned).collect();
        }
        words.extend(NAMES.map(|name| format!("--replace-grade={prefix}{name}")));
        words.push("--zero-missing".to_owned());
        let score = |n: usize| if n < SUBMITTERS { SCORES[self.students[n].days_late] } else { 0 };
        assert_eq!(self.grade(&words), Some(all.map(|n| (n, score(n))).into()));
    }
}

#[test]
#[ignore = "make e2e"]
fn no_upload_lowers_or_replaces_a_grade_or_gives_a_zero_unless_its_command_asked() {
    let courses = [("random-run", LATE), ("random-term", TERM)].map(|(name, policy)| {
        let course = Course::new(name, policy, 0);
        (0..SUBMITTERS).for_each(|n| course.hand_in(&file(n), PASS));
        course
    });
    let seeds = env::var("TERMS").unwrap_or("0..8".to_owned());
    let (first, end) = seeds.split_once("..").unwrap();
    let mut seen: BTreeMap<&str, u32> = BTreeMap::new();
    for seed in first.parse::<u64>().unwrap()..end.parse().unwrap() {
        let has_assignments = seed % 2 == 1;
        let course = &courses[usize::from(has_assignments)];
        // The submissions' own folders stay, so that their tests run only once.
        assert!(course.shell("rm -rf term out/*.*").status().unwrap().success());
        let students = [1, 2, 3, 0].map(|days_late| Student { days_late, ..Student::default() });
        let rng = Xoshiro256PlusPlus::seed_from_u64(seed);
        let mut term = Term { course, has_assignments, students, rng };
        for step in 0..if has_assignments { 30 } else { 12 } {
            eprintln!("seed {seed}, step {step}: {:?}", term.students);
            term.step(step == 0).into_iter().for_each(|it| *seen.entry(it).or_default() += 1);
        }
        term.finish();
    }
    eprintln!("{seen:?}");
    let kinds = ["filled", "raised", "refused", "repeated", "replaced", "same", "zero"];
    assert!(seen.keys().eq(&kinds), "{seen:?}");
}
