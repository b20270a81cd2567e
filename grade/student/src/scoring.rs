//! Runs the tests that count towards a score, for `points` and `submit`.

use std::path::Path;

use anyhow::{Context as _, Result};
use labrecord::shell::MAKE;
use labrecord::standing::rounded;
use labrecord::{About, RunRecord, Verdict, ViewViolation};
use labscan::course::Course;
use labscan::rubric::{self, Rubric};
use labscan::scorecard::{self, Mark};
use labworkspace::files::{Files, lenient, text};
use labworkspace::labs::{Lab, Labs, test_names};

use crate::testing::suite::TestBinary;
use crate::testing::trial::run_each;

pub(crate) struct Test {
    pub(crate) mark: Mark,
    /// The first failing run, or the last run if all passed. `None` if the test has not run.
    pub(crate) record: Option<RunRecord>,
}

/// Reads the course settings, including the rubric, from the workspace at `root`.
pub(crate) fn course(root: &Path, labs: &Labs) -> Result<Course> {
    let rubric = lenient::find(Rubric::locate(root).as_deref(), root, parse)?;
    Ok(Course { root: root.to_owned(), labs: labs.all().to_vec(), rubric })
}

/// Like [`course`], but reads the rubric from the handout's original files, so that a student's edits have no effect.
pub(crate) fn pristine_course(root: &Path, labs: &Labs, pristine: &Files) -> Result<Course> {
    let text = pristine.get(rubric::FILE).map(|text| String::from_utf8_lossy(text));
    let rubric = parse(&text.unwrap_or_default()).context(rubric::FILE)?;
    Ok(Course { root: root.to_owned(), labs: labs.all().to_vec(), rubric })
}

fn parse(policy: &str) -> Result<Rubric> {
    Rubric::parse(&text::normalized(policy)).map_err(text::brief)
}

/// Lists the tests in `binary` that belong to `labs`, with their points. `host` is the lab that `binary` was built for.
/// Stress tests are included only if the course gives them points.
pub(crate) fn list(
    binary: &TestBinary,
    host: &Lab,
    labs: &Labs,
    course: &Course,
) -> Result<Vec<Test>> {
    let names =
        if course.rubric.changes_points() { binary.gradable()? } else { binary.graded()? };
    let suite = binary.scenarios(&names, host, labs)?;
    let points = course.points(host, &suite);

    let mut tests = Vec::new();
    for about in suite {
        let points = points.get(&about.test).copied().unwrap_or_default();
        if points > 0.0 || test_names::is_graded(&about.test) {
            let mark = Mark {
                fails_remembered_seed: false,
                about,
                points,
                has_passed: false,
                forfeit: None,
                seconds: 0.0,
                violation: None,
            };
            tests.push(Test { mark, record: None });
        }
    }
    Ok(tests)
}

/// Runs each test on its first `seeds` seeds. Skips tests that have already failed, and tests that use real processes,
/// which are too slow.
pub(crate) fn run(tests: &mut [Test], seeds: u64, binary: &TestBinary) -> Result<()> {
    let is_open = |test: &&mut Test| {
        !test_names::is_real(&test.mark.about.test)
            && (test.record.is_none() || test.mark.has_passed)
    };
    let open: Vec<&mut Test> = tests.iter_mut().filter(is_open).collect();
    if open.is_empty() {
        return Ok(());
    }
    let abouts: Vec<About> = open.iter().map(|test| test.mark.about.clone()).collect();
    let records = run_each(&abouts, seeds, false, || binary.command())?;

    for Test { mark, record } in open {
        let runs: Vec<&RunRecord> =
            records.iter().filter(|run| run.test == mark.about.test).collect();
        let failure = runs.iter().find(|run| run.verdict != Verdict::Pass);
        mark.has_passed = failure.is_none();
        mark.violation = runs.iter().find_map(|run| ViewViolation::of(run));
        mark.seconds = runs.iter().filter_map(|run| run.cpu_seconds).sum::<f64>() / seeds as f64;
        *record = failure.or(runs.last()).copied().cloned();
    }
    Ok(())
}

/// Returns the results (`Mark`s) of the tests that have been run.
pub(crate) fn marks<'a>(tests: impl IntoIterator<Item = &'a Test>) -> Vec<&'a Mark> {
    tests.into_iter().filter(|test| test.record.is_some()).map(|test| &test.mark).collect()
}

/// Returns the lines to print next to the score of these tests.
pub(crate) fn notes(tests: &[&Test], course: &Course) -> String {
    let notes = scorecard::notes(marks(tests.iter().copied()), &course.rubric);
    let not_run = tests.iter().filter(|test| test.record.is_none());
    let points = rounded(not_run.map(|test| test.mark.points).sum());
    if points <= 0.0 {
        return notes;
    }
    format!("{notes}Not included: {points} points for the tests that `{MAKE} real` runs.\n")
}
