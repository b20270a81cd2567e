//! Grades submissions one after the other.
//!
//! ```text
//!   submission ──scan──▶ overlay on the pristine workspace ──build──▶ binary ──▶ tests ──▶ outputs
//!                        one folder, one warm target                  copied      in parallel, rewritten
//!                        (one after the other)                                    after each test
//! ```
//!
//! While the tests of one submission run, the next one is built.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use labrecord::{Seed, Verdict};
use nix::unistd::geteuid;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::builder::{Binary, Builder};
use crate::cargo::CompileError;
use crate::confine::Confinement;
use crate::grade::{Grade, Problem, TestGrade};
use crate::outputs::{self, classroom50, csv, gradescope, junit};
use crate::policy::{Action, Policy, Terms};
use crate::print::{phase, print};
use crate::process::Limits;
use crate::run::Options;
use crate::scan::{self, Finding};
use crate::submission::Submission;
use crate::trial::{Notes, Trial};
use crate::{hash, parallel};

/// What all submissions of a grading have in common. Saved as OUT/grading.json.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Grading {
    pub(crate) secret: String,
    /// A hash of the workspace.
    pub(crate) sources: String,
    pub(crate) policy: Policy,
}

pub(crate) struct Grader<'a> {
    pub(crate) options: &'a Options,
    pub(crate) out: PathBuf,
    pub(crate) grading: Grading,
    pub(crate) builder: Builder,
    pub(crate) terms: Vec<Terms>,
    pub(crate) confinement: Confinement,
    /// The submission's identity in Classroom 50, if Classroom 50 started this process.
    pub(crate) identity: Option<Value>,
    pub(crate) jobs: usize,
    pub(crate) stop: &'a AtomicBool,
}

/// A submission after scan and build.
struct Ready {
    grade: Grade,
    /// `None` if no test is left to run.
    binary: Option<Binary>,
    began: Instant,
}

impl Grader<'_> {
    /// Checks that a test of the unmodified workspace leaves a record when it runs in the sandbox, because otherwise no
    /// submission would have one either. The test need not pass: on Gradescope, the workspace only has the skeleton.
    pub(crate) fn try_sandbox(&self) -> Result<()> {
        let first = self.terms.first().context("there is no graded test")?;
        let binary = Binary::take(&self.builder.own)?;
        let tried = self.run_test(&binary, &Terms { seeds: 1, ..first.clone() }, 0)?;
        if let Some(record) = tried.records.iter().find(|record| record.verdict == Verdict::Missing)
        {
            let why = record.report.as_ref().map_or("", |report| &report.observed);
            bail!("no test can be run in the sandbox of this machine: {why}\n{}", tried.printed);
        }
        Ok(())
    }

    pub(crate) fn grade_all(&self) -> Result<Vec<Grade>> {
        let (send, receive) = mpsc::sync_channel(0);
        thread::scope(|scope| {
            scope.spawn(move || {
                for path in &self.options.submissions {
                    let ready = self.prepare(path);
                    let failed = ready.is_err();
                    if self.is_stopped() || send.send(ready).is_err() || failed {
                        return;
                    }
                }
            });
            let bar = phase("grading submissions", Some(self.options.submissions.len()));
            let mut grades = Vec::new();
            for ready in receive {
                let grade = self.test(ready?)?;
                print(&line(&grade));
                bar.inc(1);
                grades.push(grade);
                outputs::write(&self.out.join("grades.csv"), &csv::table(&grades)?)?;
            }
            ensure!(!grades.is_empty(), "stopped before anything was graded");
            Ok(grades)
        })
    }

    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    fn prepare(&self, path: &Path) -> Result<Ready> {
        let began = Instant::now();
        let mut grade = Grade {
            submission: Submission::name_of(path)?,
            confinement: self.confinement,
            leaderboard: self.grading.policy.leaderboard,
            tests: self.terms.iter().cloned().map(TestGrade::new).collect(),
            ..Grade::default()
        };
        let binary = match Submission::read(path) {
            Ok(submission) => self.build(&submission, &mut grade)?,
            Err(error) => {
                grade.problem = Some(Problem::Unreadable(format!("{error:#}")));
                None
            }
        };
        Ok(Ready { grade, binary, began })
    }

    /// Scans and builds a submission, unless an earlier run has completed its grade.
    fn build(&self, submission: &Submission, grade: &mut Grade) -> Result<Option<Binary>> {
        let grading = serde_json::to_vec(&self.grading)?;
        let terms = serde_json::to_vec(&self.terms)?;
        let files = hash::of_files(&submission.files);
        grade.key = hash::of_parts([&*grading, &*terms, files.as_bytes()]);
        let kept = outputs::read(&self.out.join(&grade.submission).join("grade.json"));
        if let Some(kept) = kept.ok().filter(|kept: &Grade| kept.key == grade.key) {
            *grade = kept;
        }
        if grade.complete {
            return Ok(None);
        }
        grade.ignored = submission.ignored.clone();
        let policy = &self.grading.policy;
        let findings = scan::scan(&submission.files).into_iter();
        grade.findings = findings.filter(|found| policy.action(found) != Action::Allow).collect();
        let rejected = grade.findings.iter().filter(|found| policy.action(found) == Action::Reject);
        let rejected: Vec<String> = rejected.map(Finding::to_string).collect();
        if !rejected.is_empty() {
            grade.problem = Some(Problem::Rejected(rejected.join("\n")));
            return Ok(None);
        }
        for test in &mut grade.tests {
            let lab = &test.terms.about.lab;
            if !submission.has(lab) {
                test.skipped = Some(format!("{lab}/src was not handed in"));
            }
        }
        let built = match self.builder.build(submission) {
            Ok(built) => built,
            Err(error) => {
                let CompileError(text) = error.downcast()?;
                grade.problem = Some(Problem::Uncompiled(text));
                return Ok(None);
            }
        };
        Binary::take(&built).map(Some)
    }

    /// Runs the tests that have not been run yet, and writes the outputs after each.
    fn test(&self, ready: Ready) -> Result<Grade> {
        let Ready { mut grade, binary, began } = ready;
        let before = grade.seconds;
        let save = |grade: &mut Grade| {
            if !grade.complete {
                grade.seconds = before + began.elapsed().as_secs_f64();
            }
            grade.complete = grade.problem.is_some() || !grade.tests.iter().any(TestGrade::is_left);
            self.write(grade)
        };
        save(&mut grade)?;
        let Some(binary) = binary else { return Ok(grade) };
        let tests = grade.tests.clone().into_iter().enumerate();
        let left: Vec<_> = tests.filter(|(_, test)| test.is_left()).collect();
        let bar = phase(&format!("testing {}", grade.submission), Some(left.len()));
        let shared = Mutex::new(grade);
        parallel::each(self.jobs, left, |slot, (n, test)| {
            if self.is_stopped() {
                return Ok(());
            }
            let graded = self.run_test(&binary, &test.terms, slot)?;
            // A test that was stopped does not count as run.
            if self.is_stopped() {
                return Ok(());
            }
            let mut grade = shared.lock();
            bar.inc(1);
            grade.tests[n] = graded;
            save(&mut grade)
        })?;
        Ok(shared.into_inner())
    }

    fn run_test(&self, binary: &Binary, terms: &Terms, slot: u32) -> Result<TestGrade> {
        let policy = &self.grading.policy.limits;
        let seed = |n| hash::seed(&self.grading.secret, &terms.about.test, n);
        let seeds: Vec<Seed> = (0..terms.seeds).map(seed).collect();
        let limits = Limits {
            wall: Duration::from_secs(policy.wall_seconds.saturating_mul(terms.seeds)),
            print: policy.print_mib << 20,
            stop: self.stop,
        };
        let trial = Trial { about: &terms.about, seeds: &seeds, check_determinism: false, limits };
        // Tests that run at the same time are different users, so that they cannot reach each other.
        let uid = geteuid().is_root().then_some(64_000 + slot);
        let sandbox = policy.sandbox(terms.seeds, uid);
        let mut records = Vec::new();
        let Notes { forged, printed } =
            trial.run(|| sandbox.command(&binary.path), |record| records.push(record))?;
        Ok(TestGrade { graded: true, records, forged, printed, ..TestGrade::new(terms.clone()) })
    }

    fn write(&self, grade: &Grade) -> Result<()> {
        let folder = self.out.join(&grade.submission);
        fs::create_dir_all(&folder).with_context(|| folder.display().to_string())?;
        let options = self.options;
        let put = |name: &str, also: Option<&PathBuf>, text: &str| {
            also.map_or(Ok(()), |file| outputs::write(file, text))?;
            outputs::write(&folder.join(name), text)
        };
        put("grade.json", None, &(serde_json::to_string(grade)? + "\n"))?;
        put("results.json", options.gradescope.as_ref(), &gradescope::results(grade)?)?;
        put("junit.xml", options.junit.as_ref(), &junit::report(grade)?)?;
        if let Some(identity) = &self.identity {
            let text = classroom50::results(grade, identity)?;
            put("result.json", options.classroom50.as_ref(), &text)?;
        }
        Ok(())
    }
}

fn line(grade: &Grade) -> String {
    let part = |(part, tests): (&str, &[TestGrade])| {
        let score: f64 = tests.iter().map(TestGrade::score).sum();
        format!("  {part} {}", outputs::rounded(score))
    };
    let mut text = format!(
        "{:<20} {:>6} of {}",
        grade.submission,
        outputs::rounded(grade.score()),
        outputs::rounded(grade.max_score())
    );
    match &grade.problem {
        Some(problem) => {
            let first = problem.text().lines().next().unwrap_or_default();
            let _ = write!(text, "  {}: {first}", problem.title());
        }
        None => text.extend(grade.parts().map(part)),
    }
    if !grade.findings.is_empty() {
        let _ = write!(text, "  (findings: {})", grade.findings.len());
    }
    if grade.needs_staff() {
        text.push_str("  (needs staff: the tester itself failed)");
    }
    if !grade.complete {
        text.push_str("  (not complete)");
    }
    text + "\n"
}
