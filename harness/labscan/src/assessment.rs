//! Determines how grading will treat a student's crates before any test runs: whether they can be built, and whether
//! the scan rejects or flags them.

use crate::course::Course;
use crate::dependencies::{self, Added};
use crate::outline::Outlines;
use crate::rubric::Action;
use crate::scanner::{self, HashOrder, Kind, Objection};
use crate::work::{self, Work};

/// The results of the scan and the dependency check, under a course's rubric.
#[derive(Debug, Default)]
pub struct Assessment {
    /// The reasons why crates could not be read, one per unreadable crate.
    pub unreadable: Vec<String>,
    /// The dependencies that the student has added or replaced. Grading does not use them.
    pub added: Vec<Added>,
    /// The name of the first dependency in `added` that the student's code needs in order to compile, if any.
    /// Always `None` for a self-learner, who may use any crate.
    pub missing: Option<String>,
    pub rejected: Vec<Objection>,
    pub flagged: Vec<Objection>,
    pub hash_order: HashOrder,
    pub(crate) undecodable: Vec<String>,
}

impl Assessment {
    /// Assesses the student's `crates`, which are built together. Any other crates in `work` are ignored.
    pub fn of(course: &Course, work: &Work, crates: &[&str]) -> Assessment {
        Assessment::with_outlines(course, work, crates, Outlines::default())
    }

    pub(crate) fn with_outlines(
        course: &Course,
        work: &Work,
        crates: &[&str],
        outlines: Outlines,
    ) -> Assessment {
        let Course { root, labs, rubric } = course;
        let unreadable = crates.iter().filter_map(|name| work.why_left_out(name));
        let mut added = dependencies::added(root, crates);
        let sources = |added: &Added| work::sources(&work.files, &[&added.owner]);
        added.retain_mut(|added| {
            added.escapes = added.escapes && scanner::mentions(&sources(added), &added.name);
            added.escapes || !added.is_provided
        });
        let is_needed =
            |added: &&Added| !added.is_provided && scanner::needs(&sources(added), &added.name);
        let mut assessment = Assessment {
            unreadable: unreadable.map(str::to_owned).collect(),
            missing: added
                .iter()
                .find(is_needed)
                .filter(|_| course.has_grader())
                .map(|added| added.name.clone()),
            added,
            ..Assessment::default()
        };

        let report = scanner::report_with(&work::sources(&work.files, crates), labs, outlines);
        assessment.hash_order = report.hash_order;
        assessment.undecodable = report.undecodable;
        for objection in report.objections {
            // Unsafe code is rejected whatever the rubric says, because the grader compiles with `forbid(unsafe_code)`.
            let is_unsafe = objection.is_sure() && objection.finding.kind == Kind::Unsafe;
            match if is_unsafe { Action::Reject } else { rubric.action(&objection) } {
                Action::Reject => assessment.rejected.push(objection),
                Action::Flag => assessment.flagged.push(objection),
                Action::Allow => {}
            }
        }
        assessment
    }

    /// Splits `added` into the dependencies to fix first and the harmless ones. Only a self-learner has harmless ones.
    pub fn split_added(&self, course: &Course) -> (Vec<&Added>, Vec<&Added>) {
        let has_grader = !self.added.is_empty() && course.has_grader();
        self.added.iter().partition(|added| added.escapes || has_grader)
    }

    /// Returns `true` if anything was found besides hash tables, whether or not it costs points.
    pub(crate) fn has_findings(&self) -> bool {
        let Assessment { unreadable, added, rejected, flagged, undecodable, .. } = self;
        unreadable.len() + added.len() + rejected.len() + flagged.len() + undecodable.len() > 0
    }

    /// Returns why the grader cannot build these crates, or `None` if no reason is known. The text completes a sentence
    /// that starts with "your work".
    pub fn why_unbuildable(&self) -> Option<String> {
        if let Some(why) = self.unreadable.first() {
            return Some(format!("cannot be read: {why}"));
        }
        Some(format!(
            "uses the crate `{}`, which is unavailable in grading",
            self.missing.as_ref()?
        ))
    }

    /// Returns why these crates earn no points regardless of the test results, or `None` if they can earn points. The
    /// text completes a sentence that starts with "your work".
    pub fn why_no_points(&self) -> Option<String> {
        let rejection =
            self.rejected.first().map(|rejected| format!("is rejected for {}", rejected.finding));
        self.why_unbuildable().or(rejection)
    }
}
