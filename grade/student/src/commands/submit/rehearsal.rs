//! A dry run of grading: builds and tests each lab with the same crates that the grader would use.

use std::collections::BTreeSet;

use anyhow::Result;
use labscan::assessment::Assessment;
use labscan::course::Course;
use labscan::dependencies::correct_advice;
use labscan::work::Work;
use labworkspace::files::{Files, workspace};
use labworkspace::labs::{Labs, Place, Recipe, crates_of};

use crate::commands::{scan, switch};
use crate::print::print;
use crate::scoring::{self, Test};
use crate::testing::cargo::{Build, CompileError};
use crate::testing::suite::PinnedBinary;
use crate::testing::variant;

pub(super) struct Rehearsal<'a> {
    pub(super) course: &'a Course,
    /// The labs as the grader sees them.
    pub(super) labs: &'a Labs,
    pub(super) pristine: &'a Files,
    pub(super) submission: &'a Work,
    /// `true` if the student has changed nothing outside the submitted sources, so that their folder matches what the
    /// grader would build.
    pub(super) is_as_graded: bool,
    /// The crates that the student has not started, and that are therefore still skeletons.
    pub(super) untouched: &'a [&'a str],
}

#[derive(Default)]
pub(super) struct Outcome {
    pub(super) tests: Vec<Test>,
    /// `true` if the grader would be able to build at least one lab.
    pub(super) compiles: bool,
    /// The title of each lab that the grader would fail to build, and the reason.
    pub(super) failed: Vec<(String, String)>,
    /// Other problems to report to the student.
    pub(super) warnings: Vec<String>,
    /// The titles of the labs that the grader would reject, or that could not be tested.
    pub(super) to_fix: BTreeSet<String>,
}

/// A test binary, or the reason why the build failed.
type Built = Result<PinnedBinary, String>;

/// A test binary that has been built for a recipe and is ready to run.
struct Ready<'a> {
    /// The recipe that the grader would build.
    graded: Recipe<'a>,
    /// The recipe that `binary` was built from. Some staff crates exist only on the grader, so this recipe uses the
    /// student's versions of those crates. Otherwise it is the same as `graded`.
    built: Recipe<'a>,
    binary: PinnedBinary,
}

impl Rehearsal<'_> {
    pub(super) fn run(&self) -> Result<Outcome> {
        let mut outcome = Outcome::default();
        let mut left = self.labs.recipes();
        left.retain(|recipe| scan::is_handed_in(recipe, self.submission));
        while !left.is_empty() {
            let recipe = left.remove(0);
            let Some(Ready { graded, built, binary }) = self.binary_for(&recipe, &mut outcome)?
            else {
                outcome.to_fix.insert(recipe.title());
                continue;
            };
            let mut served = vec![(self.assess(&graded).why_no_points(), recipe)];
            for other in left.extract_if(.., |other| built.serves(other)) {
                served.push((self.assess(&other).why_no_points(), other));
            }

            let mut tests = Vec::new();
            for mut test in scoring::list(&binary, built.lab, self.labs, self.course)? {
                let about = &test.mark.about;
                let recipe = self.labs.recipe_for(self.labs.of_test(about, built.lab)?, about);
                let Some((forfeit, _)) = served.iter().find(|(_, other)| *other == recipe) else {
                    continue;
                };
                if test.mark.is_optional() {
                    continue;
                }
                if forfeit.is_some() {
                    outcome.to_fix.insert(recipe.title());
                }
                test.mark.forfeit.clone_from(forfeit);
                tests.push(test);
            }
            scoring::run(&mut tests, 1, &binary)?;
            outcome.tests.extend(tests);
        }
        outcome.tests.sort_by(|a, b| a.mark.about.part.cmp(&b.mark.about.part));
        outcome.failed.reverse();
        Ok(outcome)
    }

    fn assess(&self, recipe: &Recipe) -> Assessment {
        Assessment::of(self.course, self.submission, &recipe.students)
    }

    /// Builds a test binary for `recipe`. Like the grader, this tries fallback recipes if `recipe` does not compile.
    ///
    /// Returns `None` if no binary that can run the tests could be built, and records the reason in `outcome`.
    fn binary_for<'a>(
        &self,
        recipe: &Recipe<'a>,
        outcome: &mut Outcome,
    ) -> Result<Option<Ready<'a>>> {
        let title = recipe.title();
        let (built, binary) = match self.build(recipe)? {
            Ok(binary) => (recipe.clone(), binary),
            Err(why) => {
                let Some((other, binary)) = self.alternative(recipe)? else {
                    outcome.failed.push((title, why));
                    return Ok(None);
                };
                let crates = recipe.given_up_by(&other).join(" and ");
                outcome.warnings.push(format!(
                    "{title} is graded on the staff's {crates}, which has only the interface that you were given. \
                     Built against that interface, your work {why}\n\nUnless you fix this, the grader will \
                     use your own {crates} instead and notify the staff."
                ));
                (other, binary)
            }
        };
        outcome.compiles = true;

        // Some staff crates exist only on the grader, so the build above used their skeletons. That is enough to show
        // that the submission compiles, but not to run its tests. Rebuild with the student's versions of those crates.
        let runnable = built.with_own(&self.labs.placed(Place::Grader));
        if runnable.staffs == built.staffs {
            return Ok(Some(Ready { graded: built.clone(), built, binary }));
        }
        let crates = built.given_up_by(&runnable).join(" and ");
        let binary = self.build(&runnable)?.ok();
        if binary.is_none() {
            outcome.warnings.push(format!(
                "{title} compiles with the interface of the staff's {crates}, and will be graded. \
                 It cannot be tested here, because it does not compile with yours."
            ));
        }
        Ok(binary.map(|binary| Ready { graded: built, built: runnable, binary }))
    }

    /// Tries the fallbacks of `recipe` in order. Returns the first one that compiles, along with its binary.
    fn alternative<'a>(&self, recipe: &Recipe<'a>) -> Result<Option<(Recipe<'a>, PinnedBinary)>> {
        for other in recipe.alternatives(|name| self.submission.has(name)) {
            if let Ok(binary) = self.build(&other)? {
                return Ok(Some((other, binary)));
            }
        }
        Ok(None)
    }

    fn build(&self, recipe: &Recipe) -> Result<Built> {
        // Check for missing crates first. The compiler would report them too, but only after building the whole
        // harness.
        if let Some(why) = self.assess(recipe).why_unbuildable() {
            return Ok(Err(why));
        }
        let built = if self.is_in_place(recipe) {
            Build { root: self.course.root.clone() }.tests_of(recipe.lab)
        } else {
            let mut sources = workspace::sources(&self.submission.files, &recipe.students);
            sources.extend(self.labs.staffs_sources(self.pristine, &recipe.staffs)?);
            let files = workspace::overlay(self.pristine, &sources);
            print(&format!("building {} in a clean copy of the handout\n", recipe.title()));
            variant::tests_of(recipe.lab, self.labs, &files, &self.course.root)
        };
        match built {
            Err(error) if error.is::<CompileError>() => Ok(Err(correct_advice(&error.to_string()))),
            built => built?.pin().map(Ok),
        }
    }

    /// Returns `true` if the student's folder already has exactly the code that `recipe` calls for. The tests can then
    /// be built in that folder, which is faster than building them in a clean copy.
    fn is_in_place(&self, recipe: &Recipe) -> bool {
        let switched = switch::in_use(&self.course.root, self.labs);
        let hosted = self.labs.hosted_by(recipe.lab);
        let is_as_wanted = |name: &str| {
            if switched.contains(&name) || self.labs.place_of(name) == Some(Place::Src) {
                recipe.staffs.contains(&name)
            } else if recipe.students.contains(&name) {
                self.submission.has(name)
            } else {
                !recipe.staffs.contains(&name) && self.untouched.contains(&name)
            }
        };
        self.is_as_graded && crates_of(self.labs.used_by(hosted)).into_iter().all(is_as_wanted)
    }
}
