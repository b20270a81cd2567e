//! Scores this binary's tests according to the course's rubric and the source scan.

use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::path::Path;
use std::process::Command;

use labrecord::{About, words, wrap};
use labscan::course::Course;
use labscan::manifest::Lab;
use labscan::rubric::Rubric;
use labscan::scorecard::{self, Mark};
use labscan::{Warning, test_names};
use labsupervisor::describe;
use labsupervisor::outcome::{NO_SCORE, Outcome, Status};
use labsupervisor::terminal::fit;
use labsupervisor::variables::{Property, VARIABLES, Values};

use crate::exit::{Result, io_error};
use crate::functions::{self, TestFn};

pub(crate) struct Scoring {
    pub(crate) course: Course,
    pub(crate) warning: Warning,
    /// The points for each graded test according to the rubric, keyed by test name. `None` if the rubric does not
    /// change any points, in which case each test is worth what its source declares.
    points: Option<BTreeMap<String, f64>>,
    /// The tests without which their part has no score, whether or not they are selected.
    needed: Vec<About>,
}

impl Scoring {
    /// Prepares to score `tests`. Call this before the tests start, because the user may edit the sources while the
    /// tests run.
    pub(crate) fn prepare(course: Course, tests: &[&TestFn], binary: &Path) -> Result<Scoring> {
        let Some(host) = host(&course) else {
            return Ok(Scoring::plain(course));
        };
        let mut selected: Vec<About> =
            tests.iter().filter_map(|test| by_name(test.name())).collect();
        let (mut points, mut needed) = (None, graded_by_name());
        if course.rubric.changes_points() {
            // Describe every test, including those that were filtered out, because a part's points are divided among
            // all its tests.
            selected = describe(binary)?;
            let points = points.insert(course.points(host, &selected));
            needed.clone_from(&selected);
            needed.retain(|about| points.get(&about.test).is_some_and(|points| *points > 0.0));
            selected.retain(|about| tests.iter().any(|test| test.name() == about.test));
        }
        let program = env::current_exe().ok();
        let seeds_hashers = labrt::sim::can_seed_std_hashers();
        let cache = program.as_deref().map(|program| labscan::Cache { program, seeds_hashers });
        let warning = labscan::warning(&course, host, &selected, cache);
        Ok(Scoring { course, warning, points, needed })
    }

    /// Creates a `Scoring` that uses the points declared in each test's source, ignoring the rubric and the scan.
    pub(crate) fn plain(course: Course) -> Scoring {
        let course = Course { rubric: Rubric::default(), ..course };
        Scoring { course, warning: Warning::default(), points: None, needed: graded_by_name() }
    }

    fn mark(&self, outcome: &Outcome) -> Option<Mark> {
        let record = outcome.about.as_ref()?;
        let (test, part) = (record.test.clone(), record.part.clone());
        let about = About { test, part, points: record.points, ..About::default() };
        let points = match &self.points {
            Some(points) => points.get(&about.test).copied().unwrap_or_default(),
            None => about.points.into(),
        };
        Some(Mark {
            points,
            has_passed: outcome.status == Status::Passed || outcome.fails_remembered_seed,
            fails_remembered_seed: outcome.fails_remembered_seed,
            forfeit: self.warning.forfeits.get(&about.test).cloned(),
            seconds: outcome.seconds_per_seed,
            violation: outcome.violation.clone(),
            about,
        })
    }

    /// Returns the points that a test earned and its maximum points.
    pub(crate) fn points_of(&self, outcome: &Outcome) -> (f64, f64) {
        self.mark(outcome).map_or_default(|mark| (mark.earned(), mark.points))
    }

    pub(crate) fn is_optional(&self, outcome: &Outcome) -> bool {
        self.mark(outcome).is_some_and(|mark| mark.is_optional())
    }

    /// Returns the score summary that is printed after the tests. `is_alone` means that only one test was selected, in
    /// which case the summary does not say how many tests passed.
    pub(crate) fn lines(&self, outcomes: &[Outcome], is_alone: bool) -> String {
        let mut marks: Vec<Mark> =
            outcomes.iter().filter_map(|outcome| self.mark(outcome)).collect();
        if Values::from_env().any(Property::Slow) || !self.course.has_grader() {
            for mark in &mut marks {
                mark.seconds = 0.0;
            }
        }
        let scores = scorecard::scores(&marks, &self.course);

        let was_left_out = |test: &&str| {
            marks.iter().any(|mark| test.contains(&format!("_{}::", mark.about.part)))
                && marks.iter().all(|mark| mark.about.test != *test)
        };
        let not_run = self.course.mit_tests().into_iter().filter(was_left_out).count();
        let counts = if is_alone { String::new() } else { scores.tests(not_run) };
        let caveats = fit(&self.warning.caveats.iter().cloned().collect::<String>());
        let last_line = self.why_no_score(outcomes, &marks).unwrap_or_else(|| scores.points());
        let count = outcomes.iter().map(|outcome| outcome.remembered_seeds).sum();
        let seeds = labrun::remembered().summary(count, self.course.root.path());
        seeds + &counts + &caveats + &scorecard::notes(&marks, &self.course.rubric) + &last_line
    }

    /// Returns a line that says what was run, unless every test of its parts has a verdict on the default seeds.
    fn why_no_score(&self, outcomes: &[Outcome], marks: &[Mark]) -> Option<String> {
        // A worker may be killed before it has said what its test is worth.
        let is_needed = |name: &str| self.needed.iter().any(|about| about.test == name);
        let mut errors = outcomes.iter().filter(|outcome| outcome.is_harness_error());
        if errors.any(|outcome| self.points_of(outcome).1 > 0.0 || is_needed(&outcome.name)) {
            return Some(NO_SCORE.to_owned());
        }
        let graded = marks.iter().filter(|mark| mark.points > 0.0 || mark.is_optional());
        let parts: BTreeSet<&str> = graded.clone().map(|mark| &*mark.about.part).collect();
        let is_missing = |test: &&About| {
            parts.contains(&*test.part) && outcomes.iter().all(|outcome| outcome.name != test.test)
        };
        let (ran, missing) = (graded.count(), self.needed.iter().filter(is_missing).count());
        let other_runs = outcomes.iter().find_map(|outcome| {
            outcome.other_runs.as_ref().filter(|_| self.points_of(outcome).1 > 0.0)
        });
        if missing == 0 && other_runs.is_none() {
            return None;
        }
        let share = if missing > 0 {
            format!("{ran} of the {} tests of ", ran + missing)
        } else {
            String::new()
        };
        let how = other_runs.map_or_default(|phrase| format!(" {phrase}"));
        Some(wrap(&format!("No score: ran {share}{}{how}", words::list(parts)), 2) + "\n")
    }
}

/// Returns the lab whose tests are in the running binary. If several labs share the binary, returns one of them.
pub(crate) fn host(course: &Course) -> Option<&Lab> {
    let test = functions::all().pop()?;
    let labs = course.labs.iter().filter(|lab| lab.binary.replace('-', "_") == test.binary());
    // Binaries in different packages may have the same name, so prefer the lab whose directory contains the test.
    labs.max_by_key(|lab| Path::new(test.file).starts_with(course.root.locate(&lab.tests)))
}

/// Builds a partial description of a graded test from its name alone. The title and the points are left empty, because
/// the source scan does not need them.
pub(crate) fn by_name(test: &str) -> Option<About> {
    let (lab, part) = test_names::crate_and_part(test)?;
    let [test, lab, part, title] = [test, lab, part, ""].map(str::to_owned);
    Some(About { test, lab, part, title, points: 0 })
}

/// Returns the tests that are named after a part, except ignored ones.
fn graded_by_name() -> Vec<About> {
    let tests = functions::all().into_iter().filter(|test| test.ignored.is_none());
    tests.filter_map(|test| by_name(test.name())).collect()
}

/// Asks a worker to describe every test to which a grading policy can assign points.
fn describe(binary: &Path) -> Result<Vec<About>> {
    let mut tests = functions::all();
    tests.retain(|test| test.ignored.is_none() && test_names::is_gradable(test.name()));
    let names: Vec<String> = tests.iter().map(|test| test.name().to_owned()).collect();

    let command = || {
        let mut command = Command::new(binary);
        for variable in VARIABLES {
            command.env_remove(variable.name);
        }
        command
    };
    let suite =
        describe::scenarios(command, &names).map_err(|error| io_error("run", binary, &error))?;
    if suite.is_empty() && !names.is_empty() {
        return Err(format!("cannot read the tests' points from {}", binary.display()).into());
    }
    Ok(suite)
}
