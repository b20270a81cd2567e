//! A dry run of grading: builds each lab with the same crates that the grader would use.
//!
//! Every build is in a copy of the handout, to which the submission is written from memory. So it has exactly the bytes
//! that are packed, whatever the student edits meanwhile, and whatever the times of their files.

use std::collections::BTreeSet;

use anyhow::Result;
use labscan::assessment::Assessment;
use labscan::course::Course;
use labscan::dependencies::correct_advice;
use labscan::work::Work;
use labworkspace::files::{Files, workspace};
use labworkspace::labs::{Labs, Place, Recipe};

use crate::commands::scan;
use crate::scoring::{self, Test};
use crate::testing::cargo::CompileError;
use crate::testing::suite::PinnedBinary;
use crate::testing::variant;

pub(super) struct Rehearsal<'a> {
    pub(super) course: &'a Course,
    /// The labs as the grader sees them.
    pub(super) labs: &'a Labs,
    pub(super) pristine: &'a Files,
    pub(super) submission: &'a Work,
}

#[derive(Default)]
pub(super) struct Outcome {
    pub(super) suites: Vec<Suite>,
    /// `true` if the grader would be able to build at least one lab.
    pub(super) compiles: bool,
    /// The title of each lab that the grader would fail to build, and the reason.
    pub(super) failed: Vec<(String, String)>,
    /// Other problems to report to the student.
    pub(super) warnings: Vec<String>,
    /// The titles of the labs that the grader would reject, or that could not be tested.
    pub(super) to_fix: BTreeSet<String>,
}

/// A test binary, and the tests to run in it.
pub(super) struct Suite {
    pub(super) binary: PinnedBinary,
    pub(super) tests: Vec<Test>,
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
    pub(super) fn build_all(&self) -> Result<Outcome> {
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
            outcome.suites.push(Suite { binary, tests });
        }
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
        let mut sources = workspace::sources(&self.submission.files, &recipe.students);
        sources.extend(self.labs.staffs_sources(self.pristine, &recipe.staffs)?);
        let files = workspace::overlay(self.pristine, &sources);
        match variant::tests_of(recipe.lab, self.labs, &files, &self.course.root) {
            Err(error) if error.is::<CompileError>() => Ok(Err(correct_advice(&error.to_string()))),
            built => built?.pin().map(Ok),
        }
    }
}
