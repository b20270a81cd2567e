//! Determines what a grading run covers: either a course assignment, or the labs and tests selected by flags.

use anyhow::{Result, ensure};
use labbase::Root;

use super::Options;
use crate::labs::{Choice, Labs};
use crate::policy::course::{Assignment, Course};
use crate::policy::{Policy, UNGRADED_PARTS};

pub(super) struct Scope {
    pub(super) course: Course,
    pub(super) assignment: Option<Assignment>,
    pub(super) choice: Choice,
    /// The filters that select tests, from `--tests` or from the assignment. Empty if whole labs are graded.
    pub(super) tests: Vec<String>,
    /// `--assignment` was given, if only as the title of a column on the platform.
    is_named: bool,
    /// All labs in the workspace, before any selection.
    all: Labs,
}

impl Scope {
    pub(super) fn new(options: &Options, root: &Root, all: Labs) -> Result<Scope> {
        let (file, named) = (options.policy.as_deref(), options.tables.assignment.as_deref());
        let mut choice = Choice::find(file, root)?;
        // When a platform such as Gradescope grades a single submission, ignore the policy's assignments unless
        // `--assignment` is given. The platform has its own deadlines, and the autograder package does not contain the
        // labs of other assignments.
        let course = if options.is_single() && named.is_none() {
            Course::default()
        } else {
            // The policy may name labs that this workspace lacks. That is not an error here, because --labs can
            // override the policy's selection.
            let labs = all.clone().with(&choice).unwrap_or_else(|_| all.clone());
            Course::find(file, root, &labs)?
        };

        let has_flags = !options.labs.is_empty() || !options.tests.is_empty();
        let assignment = match named.filter(|_| !course.assignments.is_empty()) {
            None => None,
            // With --labs or --tests, --assignment does not select tests. It is only the assignment's title on the
            // course platform, so it must not name one of the policy's assignments.
            Some(name) if has_flags => {
                ensure!(
                    course.assignment(name).is_err(),
                    "the policy already defines the tests for assignment `{name}`: omit --labs \
                     and --tests"
                );
                None
            }
            Some(name) => Some(course.assignment(name)?.clone()),
        };
        let (labs, tests) = match &assignment {
            Some(assignment) => (&assignment.labs, assignment.tests.clone()),
            None => (&options.labs, options.tests.clone()),
        };
        if !labs.is_empty() {
            choice.labs.clone_from(labs);
        }
        Ok(Scope { course, assignment, choice, tests, is_named: named.is_some(), all })
    }

    /// Returns the labs to read and build: those in `choice`, and those that the test filters refer to.
    pub(super) fn labs(&self, choice: &Choice) -> Result<Labs> {
        Ok(self.all.clone().with(choice)?.and_named_by(&self.tests))
    }

    /// Returns the labs whose tests run for `choice`.
    pub(super) fn tested(&self, choice: &Choice) -> Result<Labs> {
        Ok(self.all.clone().with(choice)?.narrowed_to(&self.tests))
    }

    /// Returns `true` if only `grade term` may export the scores, because they lack the course's late penalties.
    /// A named column for other tests than an assignment's, such as a quiz, has no such penalties.
    pub(super) fn is_for_term(&self) -> bool {
        let is_selected = |one: &Assignment| {
            let of_labs = self.all.all().iter().flat_map(|lab| &lab.parts);
            of_labs.chain(&one.parts).all(|part| self.covers(part) == one.parts.contains(part))
        };
        let mut due = self.course.assignments.iter().filter(|one| one.due.is_some());
        self.assignment.is_some() || due.any(|one| !self.is_named || is_selected(one))
    }

    /// Returns `true` if all tests of `part` are selected, however the flags spell that.
    fn covers(&self, part: &str) -> bool {
        let Some(lab) = self.all.of_part(part) else {
            return self.tests.contains(&part.to_owned());
        };
        let selects = |prefix: &String| {
            let module = format!("{prefix}_{part}::");
            self.tests.is_empty() || self.tests.iter().any(|filter| module.contains(filter))
        };
        self.tested(&self.choice).is_ok_and(|labs| labs.is_chosen(lab))
            && lab.crates.iter().chain([&lab.folder]).any(selects)
    }

    /// Returns a hint for staff about applying late penalties, if the course has assignments.
    pub(super) fn next_step(&self) -> &'static str {
        match &self.assignment {
            Some(_) => {
                "run `grade term` to apply late penalties and export scores for your platform\n"
            }
            None if self.is_for_term() => {
                "no deadline applies to these scores, so only `grade term` exports them\n"
            }
            None => "",
        }
    }

    /// Returns a copy of `policy` without the settings for parts that this run does not grade.
    pub(super) fn narrowed(&self, policy: &Policy) -> Result<Policy> {
        let labs = self.tested(&self.choice)?;
        let is_assigned = |part: &str| {
            self.course.assignments.iter().flat_map(|one| &one.parts).any(|other| other == part)
        };
        // Only the settings of known parts are removed. A misspelt part name must stay in the policy, so that it is
        // still reported as an error.
        let is_part = |name: &str| {
            labs.of_part(name).is_some() || UNGRADED_PARTS.contains(&name) || is_assigned(name)
        };
        let names_parts = !self.tests.is_empty() && self.tests.iter().all(|test| is_part(test));
        Ok(policy.without_parts(|part| {
            if names_parts {
                is_part(part) && !self.tests.iter().any(|test| test == part)
            } else {
                labs.of_part(part).is_some_and(|lab| !labs.is_chosen(lab))
            }
        }))
    }
}
