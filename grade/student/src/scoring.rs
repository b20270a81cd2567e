//! Runs the tests that count towards a score, for `points` and `submit`.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use anyhow::{Context as _, Result};
use labbase::Root;
use labrecord::shell::MAKE;
use labrecord::standing::rounded;
use labrecord::{RunRecord, Seed, Verdict, ViewViolation, words, wrap};
use labscan::course::Course;
use labscan::rubric::{self, Rubric};
use labscan::scorecard::{self, Mark};
use labsupervisor::outcome::is_disturbed;
use labsupervisor::remembered::{self, Remembered};
use labsupervisor::variables::Values;
use labworkspace::files::{Files, lenient, text};
use labworkspace::labs::{Lab, Labs, test_names};

use crate::hash;
use crate::testing::cargo;
use crate::testing::suite::TestBinary;
use crate::testing::trial::run_seeds;

/// The number of default seeds, which are those of `cargo test`.
pub(crate) const SEEDS: u64 = remembered::DEFAULT_SEEDS;

/// The number of fresh seeds on which `submit` runs each test, as the grader does by default.
pub(crate) const FRESH_SEEDS: u64 = 20;

pub(crate) struct Test {
    pub(crate) mark: Mark,
    /// The runs so far, starting with the default seeds.
    pub(crate) runs: Vec<RunRecord>,
    /// The number of remembered seeds that ran, once the test had passed the default ones. Some may be among those.
    remembered_seeds: usize,
}

impl Test {
    pub(crate) fn name(&self) -> &str {
        &self.mark.about.test
    }

    /// Returns the first failing run, or the last run if all passed. Returns `None` if the test has not run.
    pub(crate) fn record(&self) -> Option<&RunRecord> {
        self.failure().or(self.runs.last())
    }

    pub(crate) fn failure(&self) -> Option<&RunRecord> {
        self.runs.iter().find(|run| run.verdict != Verdict::Pass)
    }

    /// Returns `true` if the test is worth points, and has failed only because its process was starved or killed from outside.
    pub(crate) fn lacks_verdict(&self) -> bool {
        self.mark.points > 0.0 && self.failure().is_some_and(is_disturbed)
    }

    /// Updates the mark, so that every run so far counts.
    fn score(&mut self) {
        let seconds: f64 = self.runs.iter().filter_map(|run| run.cpu_seconds).sum();
        self.mark.seconds = seconds / self.runs.len().max(1) as f64;
        self.mark.has_passed = !self.runs.is_empty() && self.failure().is_none();
        self.mark.violation = self.runs.iter().find_map(|run| ViewViolation::of(run));
    }
}

/// Reads the course settings, including the rubric, from the workspace at `root`.
pub(crate) fn course(root: &Root, labs: &Labs) -> Result<Course> {
    let rubric = lenient::find(Rubric::locate(root).as_deref(), root, parse)?;
    Ok(Course { root: root.to_owned(), labs: labs.all().to_vec(), rubric })
}

/// Like [`course`], but reads the rubric from the handout's original files, so that a student's edits have no effect.
pub(crate) fn pristine_course(root: &Root, labs: &Labs, pristine: &Files) -> Result<Course> {
    let bytes = pristine.get(rubric::FILE).map_or(&[][..], Vec::as_slice);
    let rubric = text::decode(bytes).and_then(|text| parse(&text)).context(rubric::FILE)?;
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
            let mark = Mark { about, points, ..Mark::default() };
            tests.push(Test { mark, runs: Vec::new(), remembered_seeds: 0 });
        }
    }
    Ok(tests)
}

/// Runs the tests of one binary, and keeps the workspace's list of remembered seeds up to date.
pub(crate) struct Runner<'a> {
    pub(crate) root: &'a Root,
    pub(crate) binary: &'a TestBinary,
    /// Ends the runs early. The marks are then meaningless.
    pub(crate) stop: &'a AtomicBool,
}

impl Runner<'_> {
    /// Scores the tests as `cargo test` does: they run on the default and remembered seeds, and only the former count.
    /// A default seed that a test already has a run for is not run again.
    pub(crate) fn score_on_default_seeds(&self, tests: &mut [Test]) -> Result<()> {
        let missing = |test: &Test, count| {
            let numbers = test.runs.len() as u64..count;
            numbers.map(|n| Seed::derived(test.name(), n)).collect()
        };
        // Try one seed first, so that tests that fail immediately skip the remaining seeds.
        self.run(tests, "1 seed", |test| missing(test, 1))?;
        self.run(tests, &format!("{} more seeds", SEEDS - 1), |test| missing(test, SEEDS))?;
        tests.iter_mut().for_each(Test::score);

        let remembered = remembered(self.root);
        self.run(tests, "remembered seeds", |test| {
            let has_run = |seed: &Seed| test.runs.iter().any(|run| run.seed == *seed);
            remembered.seeds(test.name()).into_iter().filter(|seed| !has_run(seed)).collect()
        })?;
        for test in tests.iter_mut().filter(|test| test.mark.has_passed) {
            test.mark.fails_remembered_seed = test.failure().is_some();
            let seeds = remembered.seeds(test.name());
            for run in test.runs.iter().filter(|run| seeds.contains(&run.seed)) {
                test.remembered_seeds += 1;
                if run.verdict == Verdict::Pass {
                    remembered.note_pass(&run.test, run.seed);
                }
            }
        }
        Ok(())
    }

    /// Scores the tests on the default, remembered and fresh seeds. As in grading, any of them can cost the points.
    pub(crate) fn score_on_all_seeds(&self, tests: &mut [Test]) -> Result<()> {
        self.score_on_default_seeds(tests)?;
        let secret = hash::secret()?;
        let fresh =
            |test: &Test| (0..FRESH_SEEDS).map(|n| hash::seed(&secret, test.name(), n)).collect();
        self.run(tests, &format!("{FRESH_SEEDS} fresh seeds"), fresh)?;
        for test in tests {
            test.mark.fails_remembered_seed = false;
            test.score();
        }
        Ok(())
    }

    /// Runs each test on its `seeds`. Skips tests that have already failed, and tests that use real processes, which are
    /// too slow.
    fn run(
        &self,
        tests: &mut [Test],
        what: &str,
        seeds: impl Fn(&Test) -> Vec<Seed>,
    ) -> Result<()> {
        let mut open = Vec::new();
        for test in tests.iter().filter(|test| test.failure().is_none()) {
            open.push((&test.mark.about, seeds(test)));
        }
        open.retain(|(about, seeds)| !seeds.is_empty() && !test_names::is_real(&about.test));
        if open.is_empty() || self.stop.load(Relaxed) {
            return Ok(());
        }
        let mut records = run_seeds(&open, what, false, self.stop, || self.binary.command())?;

        let remembered = remembered(self.root);
        for test in tests {
            let is_own = |run: &mut RunRecord| run.test == test.name();
            let runs: Vec<RunRecord> = records.extract_if(.., is_own).collect();
            // The list is bounded, so many failures of one bug would push out the seed of a rarer one.
            if let Some(failure) = runs.iter().find(|run| run.verdict != Verdict::Pass) {
                remembered.remember(failure);
            }
            test.runs.extend(runs);
        }
        Ok(())
    }
}

/// Returns the remembered seeds of the workspace at `root`.
pub(crate) fn remembered(root: &Root) -> Remembered {
    Remembered::new(&cargo::target(root).join("lab"), [])
}

/// Returns the results (`Mark`s) of the tests that have been run.
pub(crate) fn marks<'a>(tests: impl IntoIterator<Item = &'a Test>) -> Vec<&'a Mark> {
    tests.into_iter().filter(|test| !test.runs.is_empty()).map(|test| &test.mark).collect()
}

/// Returns the lines to print next to the score of these tests.
pub(crate) fn notes(tests: &[&Test], course: &Course) -> String {
    let count = tests.iter().map(|test| test.remembered_seeds).sum();
    let notes = remembered(&course.root).summary(count, course.root.path())
        + &scorecard::notes(marks(tests.iter().copied()), &course.rubric)
        + &ignored_variables().unwrap_or_default();
    let not_run = tests.iter().filter(|test| test.runs.is_empty());
    let points = rounded(not_run.map(|test| test.mark.points).sum());
    if points <= 0.0 {
        return notes;
    }
    format!("{notes}Not included: {points} points for the tests that `{MAKE} real` runs.\n")
}

/// Returns a line that names the `LAB_` variables which are set. The tests run without them, as they do in grading.
fn ignored_variables() -> Option<String> {
    let Values(mut set) = Values::from_env();
    set.remove(remembered::VARIABLE);
    let note = format!("This command ignores {}.", words::list(set.keys()));
    (!set.is_empty()).then(|| wrap(&note, 2) + "\n")
}
