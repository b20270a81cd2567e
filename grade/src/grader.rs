//! Grades submissions side by side.
//!
//! ```text
//!                                        ┌─▶ test ─┐
//!   submission ──▶ read, scan and build ─┼─▶ test ─┼─▶ replays ──▶ gradebook
//!                                        └─▶ test ─┘
//! ```
//!
//! Each worker takes a test if one is waiting, and otherwise the next submission. So at most one submission for each
//! worker is under way, and a single submission still uses all workers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use labrecord::Verdict;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::builder::Builder;
use crate::cargo::CompileError;
use crate::class::Entry;
use crate::class::progress::Progress;
use crate::confine::Confinement;
use crate::examiner::Examiner;
use crate::grade::{Grade, Problem, TestGrade};
use crate::labs::Lab;
use crate::loops::Loops;
use crate::outputs::Formats;
use crate::outputs::results::Results;
use crate::policy::{Action, Choice, Detail, Policy, Terms};
use crate::scan::{self, Finding, Kind};
use crate::scratch::Binary;
use crate::submission::Submission;
use crate::workspace::{Files, is_source_of};
use crate::{hash, parallel};

/// How often results are saved while tests run. `grade.json` is too large to write after each test.
const CHECKPOINT: Duration = Duration::from_secs(20);

/// What all submissions of a grading have in common. Saved as OUT/grading.json.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Grading {
    pub(crate) secret: String,
    /// A hash of the workspace.
    pub(crate) sources: String,
    pub(crate) policy: Policy,
    /// The default is not saved, so that gradings from before this setting resume.
    #[serde(default, skip_serializing_if = "Choice::is_empty")]
    pub(crate) choice: Choice,
    /// The filters of `--tests`.
    #[serde(default)]
    pub(crate) tests: Vec<String>,
}

pub(crate) struct Grader<'a> {
    pub(crate) results: Results,
    pub(crate) formats: Formats,
    pub(crate) grading: &'a Grading,
    pub(crate) builder: Builder,
    pub(crate) examiner: Examiner<'a>,
    pub(crate) terms: Vec<Terms>,
    pub(crate) confinement: Confinement,
    pub(crate) progress: Progress,
}

enum Task<'a> {
    Prepare(&'a Entry),
    Test(Arc<Built>, usize),
}

/// The binary of each test that can run, by its position in the grade.
type Binaries = BTreeMap<usize, Arc<Binary>>;

/// What the tests of a submission share.
struct Built {
    binaries: Binaries,
    loops: Loops,
    underway: Mutex<Underway>,
}

/// A submission whose tests are running.
struct Underway {
    grade: Grade,
    /// Number of tests that have not ended.
    left: usize,
    /// When `grade.seconds` was last updated.
    counted: Instant,
    next_checkpoint: Instant,
}

impl Grader<'_> {
    /// Checks that the skeleton builds in the sandbox, and that a test leaves a record there, because otherwise no
    /// submission would either. The test need not pass.
    pub(crate) fn try_sandbox(&self) -> Result<()> {
        let first = self.terms.first().context("there is no graded test")?;
        let seeds = self.terms.iter().map(|terms| terms.seeds).max().unwrap_or(1);
        let tests = self.examiner.limits.sandbox(seeds, None);
        for (what, sandbox) in [("builds", &self.builder.compiler.sandbox), ("tests", &tests)] {
            for deviation in sandbox.deviations()? {
                eprintln!("for {what}, {deviation}");
            }
        }
        let labs = self.builder.labs.chosen();
        let lab =
            labs.iter().find(|lab| self.builder.is_of(&first.about, lab)).context("no lab")?;
        let binary = match self.builder.build(lab, &Files::new(), self.examiner.stop) {
            Err(_) if self.is_stopped() => return Ok(()),
            built => built.context("nothing can be built in the sandbox of this machine")?,
        };
        let open = TestGrade::new(Terms { seeds: 1, ..first.clone() });
        let tried = self.examiner.test(&binary, &Loops::default(), open);
        let missing = tried.records.iter().find(|record| record.verdict == Verdict::Missing);
        let why = missing.and_then(|record| Some(&record.report.as_ref()?.observed));
        if let Some(why) = why.or(tried.disturbed.as_ref()) {
            bail!("no test can be run in the sandbox of this machine: {why}\n{}", tried.printed);
        }
        Ok(())
    }

    /// Grades submissions. It fails only if results cannot be written, or a replay cannot be started.
    pub(crate) fn grade_all(&self, entries: &[&Entry], jobs: usize) -> Result<()> {
        self.results.checkpoint()?;
        let tasks = entries.iter().map(|entry| Task::Prepare(entry));
        parallel::depth_first(jobs, tasks, |task| match task {
            Task::Prepare(entry) => self.prepare(entry),
            Task::Test(shared, n) => self.test(&shared, n).map(|()| Vec::new()),
        })
    }

    fn is_stopped(&self) -> bool {
        self.examiner.stop.load(Ordering::Relaxed)
    }

    /// Scans and builds a submission, and returns the tests that are left to run.
    fn prepare<'a>(&self, entry: &Entry) -> Result<Vec<Task<'a>>> {
        let began = Instant::now();
        let submission = Submission::read_for(&entry.path, &self.builder.labs);
        let mut grade = self.resume(entry, submission.as_ref().ok())?;
        if let Ok(submission) = &submission {
            grade.ignored.clone_from(&submission.ignored);
            grade.passed_over.clone_from(&submission.passed_over);
        }
        let binaries = match submission {
            _ if (grade.complete && !grade.lacks_replays) || self.is_stopped() => Binaries::new(),
            Ok(submission) => self.build(&submission, &mut grade)?,
            Err(error) => {
                grade.problem = Some(Problem::unreadable(&error));
                Binaries::new()
            }
        };
        let left: Vec<usize> =
            binaries.keys().copied().filter(|n| grade.tests[*n].is_left()).collect();
        if left.is_empty() {
            return self.finish(&mut grade, &binaries).map(|()| Vec::new());
        }
        self.progress.stage(&entry.name, "testing");
        let underway = Underway { grade, left: left.len(), counted: began, next_checkpoint: began };
        let underway = Mutex::new(underway);
        let shared = Arc::new(Built { binaries, loops: Loops::default(), underway });
        Ok(left.into_iter().map(|n| Task::Test(Arc::clone(&shared), n)).collect())
    }

    /// Returns the grade that an earlier run has left, without the results that need staff, or else an empty grade.
    fn resume(&self, entry: &Entry, submission: Option<&Submission>) -> Result<Grade> {
        let policy = &self.grading.policy;
        let mut terms = self.terms.clone();
        if policy.detailed_submissions.is_some_and(|first| entry.earlier >= first) {
            for terms in &mut terms {
                terms.detail = Detail::Rule;
            }
        }
        let files = submission.map(|submission| hash::of_files(&submission.files));
        let key = hash::of_parts([&*serde_json::to_vec(&(self.grading, &terms, files))?]);
        if let Some(mut kept) = self.results.stored(&entry.name, &self.formats)?
            && kept.key == key
        {
            kept.reopen();
            return Ok(kept);
        }
        // Replays of other work under the same name.
        self.results.clear_feedback(&entry.name)?;
        Ok(Grade {
            submission: entry.name.clone(),
            key,
            confinement: self.confinement,
            leaderboard: policy.leaderboard,
            tests: terms.into_iter().map(TestGrade::new).collect(),
            ..Grade::default()
        })
    }

    /// Scans a submission, and builds each lab with the crates that it uses. The tests of a lab that does not compile
    /// are skipped. If no lab compiles, that is the grade's problem.
    fn build(&self, submission: &Submission, grade: &mut Grade) -> Result<Binaries> {
        let policy = &self.grading.policy;
        let findings = scan::scan_for(&submission.files, &self.builder.labs).into_iter();
        grade.findings = findings.filter(|found| policy.action(found) != Action::Allow).collect();
        let mut rejected = grade.findings.clone();
        rejected.retain(|found| policy.action(found) == Action::Reject);
        // A file that is not Rust is no attempt to cheat. It only stops the labs that use it.
        if rejected.iter().any(|found| found.kind != Kind::Unreadable) {
            grade.problem = Some(rejection(&rejected));
            return Ok(Binaries::new());
        }
        for test in &mut grade.tests {
            let lab = &test.terms.about.lab;
            if !submission.has(lab) {
                test.skipped = Some(format!("{lab}/src was not handed in"));
            }
        }
        self.save(grade)?;
        self.progress.stage(&grade.submission, "building");

        let files = scan::scanned(&submission.files);
        let mut binaries = Binaries::new();
        let mut built: Vec<(&Lab, Arc<Binary>)> = Vec::new();
        let mut failed: Vec<(Vec<usize>, Problem)> = Vec::new();
        // A lab comes before those that it needs, which may then use its binary.
        for lab in self.builder.labs.chosen().into_iter().rev() {
            let is_open = |test: &TestGrade| {
                test.skipped.is_none() && self.builder.is_of(&test.terms.about, lab)
            };
            let tests: Vec<usize> =
                (0..grade.tests.len()).filter(|n| is_open(&grade.tests[*n])).collect();
            if tests.is_empty() {
                continue;
            }
            let shared = built.iter().find(|(other, _)| self.builder.can_share(lab, other));
            let shared = shared.map(|(_, binary)| Ok(Arc::clone(binary)));
            match shared.unwrap_or_else(|| self.build_lab(lab, &files, &rejected).map(Arc::new)) {
                Ok(binary) => {
                    binaries.extend(tests.into_iter().map(|n| (n, Arc::clone(&binary))));
                    built.push((lab, binary));
                }
                Err(Problem::Grader(_)) if self.is_stopped() => return Ok(Binaries::new()),
                Err(problem @ Problem::Grader(_)) => {
                    grade.problem = Some(problem);
                    return Ok(Binaries::new());
                }
                Err(problem) => failed.push((tests, problem)),
            }
        }
        if binaries.is_empty() {
            grade.problem = failed.pop().map(|(_, problem)| problem);
        } else {
            for (tests, problem) in &failed {
                grade.skip(tests, problem);
            }
        }
        Ok(binaries)
    }

    fn build_lab(&self, lab: &Lab, files: &Files, rejected: &[Finding]) -> Result<Binary, Problem> {
        let (crates, _) = self.builder.crates(lab);
        let mut rejected = rejected.to_vec();
        rejected.retain(|found| crates.iter().any(|name| is_source_of(name, &found.file)));
        if !rejected.is_empty() {
            return Err(rejection(&rejected));
        }
        let build = || self.builder.build(lab, files, self.examiner.stop);
        let again = |error: anyhow::Error| {
            if error.is::<CompileError>() || self.is_stopped() { Err(error) } else { build() }
        };
        build().or_else(again).map_err(|error| match error.downcast() {
            Ok(CompileError(text)) => Problem::Uncompiled(text),
            Err(error) => Problem::Grader(format!("{error:#}")),
        })
    }

    fn test(&self, built: &Built, n: usize) -> Result<()> {
        let Built { binaries, loops, underway } = built;
        let open = underway.lock().grade.tests[n].clone();
        let graded = self.examiner.test(&binaries[&n], loops, open);
        let Underway { grade, left, counted, next_checkpoint } = &mut *underway.lock();
        // A test that was stopped does not count as run.
        let counts = !self.is_stopped();
        if counts {
            grade.tests[n] = graded;
        }
        grade.seconds += counted.elapsed().as_secs_f64();
        *counted = Instant::now();
        *left -= 1;
        if counts && counted >= next_checkpoint {
            *next_checkpoint = *counted + CHECKPOINT;
            self.save(grade)?;
        } else if counts && self.formats.names_a_file() {
            // A platform may kill this process at any time, and then uses what it finds.
            self.results.publish(grade, &self.formats)?;
        }
        if *left == 0 { self.finish(grade, binaries) } else { Ok(()) }
    }

    fn finish(&self, grade: &mut Grade, binaries: &Binaries) -> Result<()> {
        if !binaries.is_empty() {
            self.analyse(grade, binaries)?;
            grade.lacks_replays = self.is_stopped();
        }
        grade.complete = grade.problem.is_some() || !grade.tests.iter().any(TestGrade::is_left);
        self.save(grade)?;
        self.progress.done(grade);
        self.results.enter(grade);
        if self.is_stopped() { Ok(()) } else { self.results.checkpoint() }
    }

    /// Writes replays and timelines of the first failures that differ, if the student may see them.
    fn analyse(&self, grade: &mut Grade, binaries: &Binaries) -> Result<()> {
        let mut seen = BTreeSet::new();
        for (n, binary) in binaries {
            let test = &mut grade.tests[*n];
            if let Some(failed) = test.failure_to_analyse()
                && seen.len() < self.grading.policy.replays
                && seen.insert(failed.signature.clone())
                && !self.is_stopped()
            {
                self.progress.stage(&grade.submission, &format!("replaying {}", failed.test));
                let (report, files) = self.examiner.analyse(binary, failed)?.unzip();
                self.results.add_feedback(&grade.submission, &files.unwrap_or_default())?;
                test.analysis = report;
            }
        }
        Ok(())
    }

    fn save(&self, grade: &Grade) -> Result<()> {
        self.results.save(grade, &self.formats)
    }
}

fn rejection(findings: &[Finding]) -> Problem {
    Problem::Rejected(findings.iter().map(Finding::to_string).collect::<Vec<_>>().join("\n"))
}
