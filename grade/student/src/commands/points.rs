//! `grade points`: runs the tests of all labs as `cargo test` does, and shows their points and what to do next.

mod advice;
mod edits;
mod goals;
mod reuse;
mod stand_ins;

use std::collections::BTreeSet;
use std::fmt::{self, Write as _};
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::AtomicBool;

use anyhow::Result;
use labrecord::About;
use labrecord::standing::rounded;
use labscan::course::{Course, supplied_reminder};
use labscan::scorecard::{self, Mark};
use labscan::sources::Sources;
use labsupervisor::outcome::NO_SCORE;
use labworkspace::files::workspace;
use labworkspace::labs::{Lab, Labs};

use self::edits::Edits;
use super::switch;
use crate::print::print;
use crate::scoring::{self, Runner, SEEDS, Test};
use crate::testing::cargo::{Build, CompileError};
use crate::testing::sources;

/// The student's progress in one lab.
struct Standing<'a> {
    lab: &'a Lab,
    tests: Result<Vec<Test>, CompileError>,
}

/// Prints the points. Failing tests are not an error, because students implement one part at a time. A test
/// without a verdict is.
pub fn run(root: &Path) -> Result<ExitCode> {
    let build = Build { root: workspace::find(root)? };
    let labs = Labs::of_course(&build.root)?;
    let course = scoring::course(&build.root, &labs)?;
    let edits = Edits::read(&build.root, &labs)?;
    let tested = sources::refresh(&build.root, &labs)?;
    let mut builds = Vec::new();
    let mut warnings = Vec::new();
    let mut caveats = BTreeSet::from_iter(supplied_reminder(&build.root, labs.all()));
    // Skip a lab if the student uses the supplied version of one of its crates. Such a lab earns no points.
    let supplied = switch::in_use(&build.root, &labs);
    for lab in labs.chosen() {
        if lab.crates.iter().any(|name| supplied.contains(&&**name)) {
            continue;
        }
        let built = match sources::current_tests(&build, lab, &labs) {
            Err(error) if stand_ins::may_help(&error, lab, &labs, &build.root) => {
                stand_ins::tests_of(lab, &labs, &build.root)
            }
            built => built,
        };
        let binary = match built {
            Ok(binary) => binary.pin()?,
            Err(error) => {
                builds.push((Standing { lab, tests: Err(error.downcast()?) }, None));
                continue;
            }
        };

        let mut tests = scoring::list(&binary, lab, &labs, &course)?;
        tests.retain(|test| lab.lab_of(&test.mark.about, labs.all()) == Some(lab));
        let abouts: Vec<About> = tests.iter().map(|test| test.mark.about.clone()).collect();
        let mut warning = labscan::warning(&course, lab, &abouts, None);
        for Test { mark, .. } in &mut tests {
            mark.forfeit = warning.forfeits.remove(&mark.about.test);
        }
        if let Some(edits) = edits.as_ref().filter(|_| course.has_grader()) {
            edits.check_dependencies(lab, &mut tests)?;
        }
        if !warnings.contains(&warning.text) {
            warnings.push(warning.text);
        }
        caveats.extend(warning.caveats);
        builds.push((Standing { lab, tests: Ok(tests) }, Some(binary)));
    }
    caveats.extend(edits.and_then(|edits| edits.note()));

    // Run the tests only after every lab has been built and scanned, so that edits made while they run do not affect
    // the results.
    let mut standings = Vec::new();
    let mut reused = 0;
    for (mut standing, binary) in builds {
        if let (Ok(tests), Some(binary)) = (&mut standing.tests, binary) {
            let stop = &AtomicBool::new(false);
            let runner = Runner { root: &build.root, binary: &binary, stop };
            reused += reuse::score(&runner, standing.lab, tests)?;
            if !course.has_grader() {
                // Without a grader there is no time limit. Clear the measured times to suppress the warning about slow
                // tests.
                for test in tests {
                    test.mark.seconds = 0.0;
                }
            }
        }
        standings.push(standing);
    }
    let tests: Vec<&Test> =
        standings.iter().flat_map(|standing| standing.tests.iter().flatten()).collect();
    if tests.iter().any(|test| test.lacks_verdict()) {
        print(NO_SCORE);
        return Ok(ExitCode::FAILURE);
    }
    print(&table(&standings)?);
    if Sources::read(&build.root, labs.all()) != tested {
        print("The sources changed during this run, so run it again to score them.\n");
    }
    print(
        &(reuse::note(reused, &build.root).unwrap_or_default()
            + &scoring::notes(&tests, &course)
            + &String::from_iter(caveats)
            + &warnings.concat()
            + "\n"),
    );
    print(&passed_tests(&standings, &course));
    print(&goals::table(&standings)?);
    print(&advice::references(&standings, &build.root).unwrap_or_default());
    print(&advice::next_step(&standings, &course));
    print(&advice::more_labs(&labs, &build.root).unwrap_or_default());
    Ok(ExitCode::SUCCESS)
}

/// Returns the points earned and the points available.
fn points<'a>(marks: impl IntoIterator<Item = &'a Mark>) -> (f64, f64) {
    let (mut earned, mut worth) = (0.0, 0.0);
    for mark in marks {
        earned += mark.earned();
        worth += mark.points;
    }
    (rounded(earned), rounded(worth))
}

/// Formats the points table, with one line for each lab and a final line for the total.
fn table(standings: &[Standing]) -> Result<String, fmt::Error> {
    let mut text = String::new();
    for Standing { lab, tests } in standings {
        write!(text, "Lab {:<4}", lab.name)?;
        let Ok(tests) = tests else {
            writeln!(text, "does not compile")?;
            continue;
        };
        let marks = scoring::marks(tests);
        let (earned, worth) = points(marks.iter().copied());
        write!(text, "{earned:>3} of {worth:>3}")?;
        let parts = lab.parts.iter().chain(marks.iter().map(|mark| &mark.about.part));
        for part in parts.collect::<BTreeSet<_>>() {
            let (earned, worth) =
                points(marks.iter().copied().filter(|mark| mark.about.part == *part));
            write!(text, "    {part} {earned:>2}/{worth:<2}")?;
        }
        text.truncate(text.trim_end().len());
        writeln!(text, "{}", caveat(&marks))?;
    }
    let marks =
        scoring::marks(standings.iter().flat_map(|standing| standing.tests.iter().flatten()));
    let (caveat, (earned, worth)) = (caveat(&marks), points(marks));
    writeln!(
        text,
        "total   {earned:>3} of {worth:>3}    on the {SEEDS} seeds of `cargo test`{caveat}"
    )?;
    Ok(text)
}

/// Returns the end of a line of points, which must not look like plain full marks if a test is known to fail.
fn caveat(marks: &[&Mark]) -> &'static str {
    let has_one = marks.iter().any(|mark| mark.fails_remembered_seed);
    if has_one { "; a remembered seed fails" } else { "" }
}

/// Reports how many tests pass in each lab that the student has started, using the same wording as `cargo test`.
fn passed_tests(standings: &[Standing], course: &Course) -> String {
    let labs = standings.iter().flat_map(|standing| &standing.tests).map(scoring::marks);
    let begun = labs.filter(|marks| marks.iter().any(|mark| mark.has_passed));
    let lines: String = begun.map(|marks| scorecard::scores(marks, course).tests(0)).collect();
    if lines.is_empty() { lines } else { lines + "\n" }
}
