//! `grade points`: runs the tests of all labs as `cargo test` does, and shows their points and what to do next.

mod advice;
mod stand_ins;

use std::fmt::{self, Write as _};
use std::path::Path;
use std::process::ExitCode;

use anyhow::Result;
use labrecord::standing::Scores;
use labrecord::{About, RunRecord, Verdict};
use labworkspace::files::workspace;
use labworkspace::labs::{Lab, Labs};

use super::switch;
use crate::print::print;
use crate::testing::cargo::{Build, CompileError};
use crate::testing::process;
use crate::testing::suite::TestBinary;
use crate::testing::trial::run_each;

/// The number of seeds that a test must pass: those of `cargo test`.
const SEEDS: u64 = 10;

/// How far one lab has come.
struct Standing<'a> {
    lab: &'a Lab,
    tests: Result<Vec<Test>, CompileError>,
}

struct Test {
    about: About,
    /// Its first run that failed, or else its last.
    record: Option<RunRecord>,
}

impl Test {
    fn has_passed(&self) -> bool {
        self.record.as_ref().is_none_or(|record| record.verdict == Verdict::Pass)
    }
}

/// Shows the points. Failing tests are not an error, because parts are written one after the other.
pub fn run(root: &Path) -> Result<ExitCode> {
    let build = Build { root: workspace::find(root)? };
    let labs = Labs::of_course(&build.root)?;
    let mut builds = Vec::new();
    // A supplied crate earns no points.
    let supplied = switch::in_use(&build.root, &labs);
    switch::remind(&build.root, &labs);
    for lab in labs.chosen() {
        if lab.crates.iter().any(|name| supplied.contains(&&**name)) {
            continue;
        }
        let built = match build.tests_of(lab) {
            Err(error) if stand_ins::may_help(&error, lab, &labs, &build.root) => {
                stand_ins::tests_of(lab, &labs, &build.root)
            }
            built => built,
        };
        builds.push((lab, built.and_then(TestBinary::pin)));
    }

    // Everything is built first, so that edits made during the tests affect no lab.
    let mut standings = Vec::new();
    for (lab, built) in builds {
        let tests = match built {
            Ok(binary) => Ok(try_out(&binary, lab)?),
            Err(error) => Err(error.downcast::<CompileError>()?),
        };
        standings.push(Standing { lab, tests });
    }
    print(&table(&standings)?);
    print(&passed_tests(&standings));
    print(&advice::references(&standings, &build.root).unwrap_or_default());
    print(&advice::next_step(&standings, &build.root));
    print(&advice::more_labs(&labs, &build.root).unwrap_or_default());
    Ok(ExitCode::SUCCESS)
}

/// Runs the graded tests of a lab. A test that fails on its first seed gets no others.
fn try_out(binary: &TestBinary, lab: &Lab) -> Result<Vec<Test>> {
    let mut abouts = process::describe(binary.command(), &binary.graded()?)?;
    abouts.retain(|about| lab.parts.contains(&about.part));
    let mut tests: Vec<Test> =
        abouts.into_iter().map(|about| Test { about, record: None }).collect();
    for seeds in [1, SEEDS] {
        let passing = tests.iter().filter(|test| test.has_passed());
        let passing: Vec<About> = passing.map(|test| test.about.clone()).collect();
        if passing.is_empty() {
            break;
        }
        let records = run_each(&passing, seeds, false, || binary.command())?;
        for record in records {
            let test = tests.iter_mut().find(|test| test.about.test == record.test);
            if let Some(test) = test.filter(|test| test.has_passed()) {
                test.record = Some(record);
            }
        }
    }
    Ok(tests)
}

/// Returns the points that these tests have earned, and those that they are worth.
fn points<'a>(tests: impl IntoIterator<Item = &'a Test>) -> (u32, u32) {
    tests.into_iter().fold((0, 0), |(earned, worth), test| {
        let points = test.about.points;
        (if test.has_passed() { earned + points } else { earned }, worth + points)
    })
}

/// Returns one line for each lab, and their total.
fn table(standings: &[Standing]) -> Result<String, fmt::Error> {
    let mut text = String::new();
    for Standing { lab, tests } in standings {
        write!(text, "Lab {:<4}", lab.name)?;
        let Ok(tests) = tests else {
            writeln!(text, "does not compile")?;
            continue;
        };
        let (earned, worth) = points(tests);
        write!(text, "{earned:>3} of {worth:>3}")?;
        for part in &lab.parts {
            let (earned, worth) = points(tests.iter().filter(|test| test.about.part == *part));
            write!(text, "    {part} {earned:>2}/{worth:<2}")?;
        }
        writeln!(text)?;
    }
    let (earned, worth) = points(standings.iter().flat_map(|it| it.tests.iter().flatten()));
    writeln!(text, "total   {earned:>3} of {worth:>3}    on the {SEEDS} seeds of `cargo test`\n")?;
    Ok(text)
}

/// Returns how many of MIT's tests and of the further ones pass in each lab that has points, in the words of `cargo test`.
fn passed_tests(standings: &[Standing]) -> String {
    let of_lab = |Standing { lab, tests }: &Standing| {
        let (mits, mut scores) = (lab.mits_tests(), Scores::default());
        for test in tests.iter().flatten() {
            scores.add(
                &test.about.part,
                test.about.points,
                mits.contains(&&*test.about.test),
                test.has_passed(),
            );
        }
        scores.tests(0)
    };
    let is_begun = |it: &&Standing| it.tests.iter().flatten().any(Test::has_passed);
    let lines: String = standings.iter().filter(is_begun).map(of_lab).collect();
    if lines.is_empty() { lines } else { lines + "\n" }
}
