//! The part of a course's policy that decides a score: points, scan actions and limits.
//!
//! The grader derives the rubric from `grade.toml`. A handout stores it in [`FILE`], without the hidden tests' entries.

use std::collections::BTreeMap;
use std::path::PathBuf;

use labbase::{About, Root};
use serde::{Deserialize, Serialize};

use crate::finding::{Kind, Objection};
use crate::lenient;
use crate::manifest::Lab;

/// The path of the rubric in a handout. Without this file, the defaults apply.
pub const FILE: &str = "grade/rubric.toml";

/// A course's scoring rules. The keys match those of `grade.toml`, so a rubric can be parsed from that file as well as
/// from a handout's `grade/rubric.toml`.
#[derive(Debug, Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct Rubric {
    pub graded: Graded,
    pub parts: BTreeMap<String, Entry>,
    pub tests: BTreeMap<String, Entry>,
    pub scan: BTreeMap<Kind, Action>,
    pub limits: Limits,
    /// The labs that are included only because graded labs build on them. This is set only in a handout.
    pub ungraded_labs: Vec<String>,
    /// `true` if a test may earn points even though some of its seeds fail. This is set only in a handout.
    pub partial_credit: bool,
}

/// Which tests are graded.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Graded {
    #[default]
    All,
    /// Grade only the tests that MIT's labs also have, plus any test that has points in the policy. Within each part,
    /// the MIT tests share the points of the ungraded tests.
    Mit,
}

/// The rubric's settings for one lab part or one test.
#[derive(Debug, Clone, Copy, Default, PartialEq, Deserialize)]
pub struct Entry {
    pub points: Option<f64>,
    #[serde(default)]
    pub partial_credit: bool,
}

/// The action that grading takes on a scan finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    /// Reject the crate that contains the finding. The labs that use it are not built, and earn no points.
    Reject,
    /// Keep the points, but flag the submission for manual review.
    Flag,
    Allow,
}

/// The grader's resource limits for a test. The time limits apply to the average over the test's seeds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct Limits {
    pub wall_seconds: u64,
    pub cpu_seconds: u64,
    pub memory_mib: u64,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits { wall_seconds: 10, cpu_seconds: 10, memory_mib: 1024 }
    }
}

impl Rubric {
    /// Returns the path of a workspace's rubric file, if it has one.
    pub fn locate(root: &Root) -> Option<PathBuf> {
        [FILE, "grade.toml"].into_iter().map(|file| root.join(file)).find(|file| file.exists())
    }

    /// Parses a rubric from the text of `grade.toml` or `grade/rubric.toml`.
    ///
    /// # Errors
    ///
    /// Returns an error if the text is not TOML, or a value has the wrong type.
    pub fn parse(text: &str) -> Result<Rubric, toml::de::Error> {
        lenient::parse(text, |_| true)
    }

    /// Returns what grading does about a finding. A finding that may be harmless is never rejected.
    pub fn action(&self, objection: &Objection) -> Action {
        match self.scan.get(&objection.finding.kind) {
            None | Some(Action::Reject) if objection.is_sure() => Action::Reject,
            Some(Action::Allow) => Action::Allow,
            _ => Action::Flag,
        }
    }

    /// Returns `true` if this rubric may give a test different points from those declared in its source code.
    pub fn changes_points(&self) -> bool {
        let mut entries = self.parts.values().chain(self.tests.values());
        self.graded == Graded::Mit
            || !self.ungraded_labs.is_empty()
            || entries.any(|entry| entry.points.is_some())
    }

    /// Returns the points that the policy assigns to this particular test.
    pub(crate) fn own_points(&self, test: &str) -> Option<f64> {
        self.tests.get(test)?.points
    }

    /// Returns the total points of each part that has a fixed total. A total is fixed in two cases:
    ///
    /// - The policy sets it.
    /// - Only MIT's tests are graded, and the part has some. The total is then the sum over all of the part's tests,
    ///   including the ungraded ones.
    pub fn totals<'a>(&self, suite: &'a [About], labs: &[&Lab]) -> BTreeMap<&'a str, f64> {
        let mit: Vec<&String> = labs.iter().flat_map(|lab| &lab.mit).collect();
        let mut totals = BTreeMap::new();
        for About { test, part, .. } in suite {
            if let Some(points) = self.part_points(part) {
                totals.insert(&**part, points);
            } else if self.graded == Graded::Mit && mit.contains(&test) {
                let tests = suite.iter().filter(|about| about.part == *part);
                totals
                    .entry(part)
                    .or_insert_with(|| tests.map(|test| self.base_points(test)).sum());
            }
        }
        totals
    }

    /// Returns the points of each graded test by name. `suite` must contain every test of each part that it covers.
    ///
    /// If a part's total is fixed, tests with points in the policy get those points first. The other tests share the
    /// remainder, in proportion to the points declared in their source code.
    pub fn points(&self, suite: &[About], labs: &[&Lab]) -> BTreeMap<String, f64> {
        let graded = self.graded_tests(suite, labs);
        let mut points: BTreeMap<String, f64> =
            graded.iter().map(|about| (about.test.clone(), self.base_points(about))).collect();

        for (part, total) in self.totals(suite, labs) {
            let tests = graded.iter().filter(|about| about.part == part);
            let (fixed, sharing): (Vec<&About>, Vec<&About>) =
                tests.partition(|about| self.own_points(&about.test).is_some());
            let sum =
                |tests: &[&About]| tests.iter().map(|test| self.base_points(test)).sum::<f64>();
            let rest = (total - sum(&fixed)).max(0.0);
            let written = sum(&sharing);
            // If none of these tests declares any points, as with stress tests, divide `rest` evenly among them.
            #[expect(clippy::cast_precision_loss, reason = "a part has few tests")]
            let evenly = 1.0 / sharing.len() as f64;
            for about in sharing {
                let share = if written > 0.0 { f64::from(about.points) / written } else { evenly };
                points.insert(about.test.clone(), rest * share);
            }
        }
        points
    }

    fn graded_tests<'a>(&self, suite: &'a [About], labs: &[&Lab]) -> Vec<&'a About> {
        if self.graded == Graded::All {
            return suite.iter().collect();
        }
        let mit: Vec<&String> = labs.iter().flat_map(|lab| &lab.mit).collect();
        let is_mit = |about: &&About| mit.contains(&&about.test);
        let mit_parts: Vec<&String> = suite.iter().filter(is_mit).map(|test| &test.part).collect();
        // If a part has no MIT tests, all of its tests are still graded in two cases: the policy assigns points to the
        // part, or the part belongs to a lab that has no MIT tests at all.
        let is_graded_whole = |part: &String| {
            let is_own_lab = |lab: &&Lab| lab.parts.contains(part) && lab.mit.is_empty();
            !mit_parts.contains(&part)
                && (self.part_points(part).is_some() || labs.iter().any(is_own_lab))
        };
        let is_graded = |about: &&About| {
            is_mit(about) || self.own_points(&about.test).is_some() || is_graded_whole(&about.part)
        };
        suite.iter().filter(is_graded).collect()
    }

    fn part_points(&self, part: &str) -> Option<f64> {
        self.parts.get(part)?.points
    }

    fn base_points(&self, about: &About) -> f64 {
        self.own_points(&about.test).unwrap_or(f64::from(about.points))
    }
}
