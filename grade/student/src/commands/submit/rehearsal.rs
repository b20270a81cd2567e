//! Builds and tests a student's work lab by lab, with the crates that a grader uses.

use std::path::Path;

use anyhow::Result;
use labrecord::{About, Record};
use labscan::work::Work;
use labscan::{dependencies, scanner};
use labworkspace::files::{Files, workspace};
use labworkspace::labs::{Labs, Place, Recipe, crates_of, test_names};

use crate::commands::{scan, switch};
use crate::print::print;
use crate::testing::cargo::{Build, CompileError};
use crate::testing::suite::PinnedBinary;
use crate::testing::{process, trial, variant};

pub(super) struct Rehearsal<'a> {
    pub(super) root: &'a Path,
    /// The labs as graders have them.
    pub(super) labs: &'a Labs,
    pub(super) pristine: &'a Files,
    pub(super) submission: &'a Work,
    /// `true` if the student's folder differs from `pristine` only by the submission.
    pub(super) is_as_graded: bool,
    /// The crates that are still skeletons.
    pub(super) untouched: &'a [&'a str],
}

#[derive(Default)]
pub(super) struct Outcome {
    pub(super) records: Vec<Record>,
    /// `true` if a grader can build at least one lab.
    pub(super) compiles: bool,
    /// The labs that a grader cannot build, each with the reason.
    pub(super) failed: Vec<(String, String)>,
    /// What else the student must know.
    pub(super) warnings: Vec<String>,
}

/// A test binary, or why there is none.
type Built = Result<PinnedBinary, String>;

impl Rehearsal<'_> {
    pub(super) fn run(&self) -> Result<Outcome> {
        let mut outcome = Outcome::default();
        let mut tests: Vec<About> = Vec::new();
        let mut left = self.labs.recipes();
        left.retain(|recipe| scan::is_handed_in(recipe, self.submission));
        while !left.is_empty() {
            let recipe = left.remove(0);
            let Some((built, binary)) = self.binary_for(&recipe, &mut outcome)? else { continue };
            // The next build may replace this binary.
            let mut served: Vec<Recipe> =
                left.extract_if(.., |other| built.serves(other)).collect();
            served.push(recipe);
            let mut own = Vec::new();
            for about in process::describe(binary.command(), &binary.graded()?)? {
                let lab = self.labs.of_test(&about, built.lab)?;
                if served.contains(&self.labs.recipe_for(lab, &about)) {
                    own.push(about);
                }
            }
            outcome.records.extend(trial::run_all(&own, 1, false, || binary.command())?);
            tests.extend(own);
        }
        test_names::sort(&mut tests);
        outcome.records.sort_by_key(|record| tests.iter().position(|it| it.test == record.test));
        outcome.failed.reverse();
        Ok(outcome)
    }

    /// Builds a recipe as a grader does. Returns a binary that can run its tests, with what it was built from.
    fn binary_for<'a>(
        &self,
        recipe: &Recipe<'a>,
        outcome: &mut Outcome,
    ) -> Result<Option<(Recipe<'a>, PinnedBinary)>> {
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
                     With that, your work {why}\n\nUnless you fix this, graders use your own {crates}, and staff are told."
                ));
                (other, binary)
            }
        };
        outcome.compiles = true;

        // The skeleton has stood in for the crates that only graders have. It can show that the work compiles, but no more.
        let runnable = built.with_own(&self.labs.placed(Place::Grader));
        if runnable.staffs == built.staffs {
            return Ok(Some((built, binary)));
        }
        let crates = built.given_up_by(&runnable).join(" and ");
        let binary = self.build(&runnable)?.ok();
        if binary.is_none() {
            outcome.warnings.push(format!(
                "{title} compiles with the interface of the staff's {crates}, and will be graded. \
                 It cannot be tested here, because it does not compile with yours."
            ));
        }
        Ok(binary.map(|binary| (runnable, binary)))
    }

    /// Returns the first alternative of a recipe that compiles.
    fn alternative<'a>(&self, recipe: &Recipe<'a>) -> Result<Option<(Recipe<'a>, PinnedBinary)>> {
        for other in recipe.alternatives(|name| self.submission.has(name)) {
            if let Ok(binary) = self.build(&other)? {
                return Ok(Some((other, binary)));
            }
        }
        Ok(None)
    }

    fn build(&self, recipe: &Recipe) -> Result<Built> {
        if let Some(why) = recipe.students.iter().find_map(|it| self.submission.why_left_out(it)) {
            return Ok(Err(format!("cannot be read: {why}")));
        }
        // The compiler would say so too, but only after it has built the whole harness.
        for added in dependencies::added(self.root, &recipe.students) {
            let sources = workspace::sources(&self.submission.files, &[&added.owner]);
            if scanner::needs(&sources, &added.name) {
                return Ok(Err(format!(
                    "uses the crate `{}`, which grading does not have",
                    added.name
                )));
            }
        }
        let built = if self.is_in_place(recipe) {
            Build { root: self.root.to_owned() }.tests_of(recipe.lab)
        } else {
            let mut sources = workspace::sources(&self.submission.files, &recipe.students);
            sources.extend(self.labs.staffs_sources(self.pristine, &recipe.staffs)?);
            let files = workspace::overlay(self.pristine, &sources);
            print(&format!("building {} in the tree as it was handed out\n", recipe.title()));
            variant::tests_of(recipe.lab, self.labs, &files, self.root)
        };
        match built {
            Err(error) if error.is::<CompileError>() => Ok(Err(error.to_string())),
            built => built?.pin().map(Ok),
        }
    }

    /// Returns `true` if cargo builds exactly this recipe in the student's folder, which is quicker.
    fn is_in_place(&self, recipe: &Recipe) -> bool {
        let switched = switch::in_use(self.root, self.labs);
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
