//! Runs one test of one submission in the sandbox, either to score it or to produce a replay and a timeline.

use std::fs::File;
use std::io::Read as _;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use anyhow::{Result, bail};
use labrecord::words::clip;
use labrecord::{Cause, Record, RenderOptions, Rendered, RunRecord, Seed, Verdict};
use labsupervisor::process::run_captured;

use super::binary::Binary;
use super::real;
use crate::class::grade::{TestGrade, at_home};
use crate::files::scratch::{create_folder, set_mode};
use crate::files::{Files, hash};
use crate::labs::test_names;
use crate::sandbox::Sandbox;
use crate::sandbox::user::User;
use crate::testing::loops::{Loops, Watch};
use crate::testing::process::{self, Limits};
use crate::testing::trial::{Notes, Trial};
use crate::{outputs, policy};

/// The time budget for shrinking a failing run, in seconds.
const SHRINK_SECONDS: &str = "3";

/// The time limit for recording and shrinking a run, as a multiple of the limit for one seed.
const ANALYSIS_SEEDS: u64 = 6;

/// The maximum size of a replay or timeline, in MiB.
const FILE_MIB: u64 = 16;

#[derive(Clone, Copy)]
pub(crate) struct Examiner<'a> {
    pub(crate) secret: &'a str,
    pub(crate) limits: &'a policy::Limits,
    pub(crate) stop: &'a AtomicBool,
    /// If `true`, every run gets the full timeout before it counts as stuck, even if an earlier run already found an
    /// infinite loop (`--patient`).
    pub(crate) is_patient: bool,
}

impl Examiner<'_> {
    /// Runs a test on the seeds that have no record yet. Retries once if the harness or the machine fails.
    pub(crate) fn test(&self, binary: &Binary, loops: &Loops, open: TestGrade) -> TestGrade {
        let attempt = |open: TestGrade| {
            self.attempt(binary, loops, &open).unwrap_or_else(|error| TestGrade {
                graded: true,
                disturbed: Some(format!("{error:#}")),
                ..open
            })
        };
        let first = attempt(open);
        if first.trouble().is_some() { attempt(first.reopened()) } else { first }
    }

    fn attempt(&self, binary: &Binary, loops: &Loops, open: &TestGrade) -> Result<TestGrade> {
        let (terms, mut records) = (&open.terms, open.records.clone());
        let seed = |n| hash::seed(self.secret, &terms.about.test, n);
        let is_open = |seed: &Seed| records.iter().all(|record| record.seed != *seed);
        let seeds: Vec<Seed> = (0..terms.seeds).map(seed).filter(is_open).collect();
        let is_real = test_names::is_real(&terms.about.test);
        let allowed = if is_real { &real::limits(self.limits) } else { self.limits };
        let examiner = Examiner { limits: allowed, ..*self };
        let limits = examiner.supervision(terms.seeds);
        let trial = Trial { about: &terms.about, seeds: &seeds, check_determinism: false, limits };
        let user = User::reserve()?;
        let sandbox = allowed.sandbox(terms.seeds, user.uid);
        let sandbox = if is_real { real::sandbox(sandbox, allowed) } else { sandbox };
        let mut hit_a_limit =
            records.iter().any(|record| may_have_hit_a_limit(&record.clone().into()));
        let mut possible = seeds.len() as u64;
        let Notes { forged, printed, mut disturbed, timed_out } = trial.run_while(
            || binary.command(&sandbox),
            Watch::new((!is_real && !self.is_patient).then_some(loops)),
            |mut record| {
                at_home::add(&mut record);
                possible -= u64::from(record.verdict != Verdict::Pass);
                hit_a_limit |= may_have_hit_a_limit(&record);
                records.push(record.into());
                // Stop once no points can be earned. An infinite loop costs seconds per seed, which adds up to hours
                // per submission.
                terms.curve.share(possible, terms.seeds) > 0.0
            },
        )?;
        if hit_a_limit && let Some(limit) = sandbox.lower_limit()? {
            disturbed = Some(limit.to_string());
        }
        let test = TestGrade::new(terms.clone());
        Ok(TestGrade { graded: true, records, forged, printed, disturbed, timed_out, ..test })
    }

    fn supervision(&self, seeds: u64) -> Limits<'_> {
        Limits {
            wall: Duration::from_secs(self.limits.wall_seconds.saturating_mul(seeds)),
            print: self.limits.print_mib << 20,
            stop: self.stop,
        }
    }

    /// Reruns a failed seed the way the student would, and returns the full report with the replay and timeline files.
    ///
    /// Returns `None` if the run does not fail in the same way, and an error if it produces no result. The test process
    /// is given only this seed, and nothing that it writes affects the score.
    pub(crate) fn analyse(
        &self,
        binary: &Binary,
        failed: &RunRecord,
    ) -> Result<Option<(String, Files)>> {
        let stem = outputs::stem(failed);
        // One record can cover a batch of runs, whose seeds are derived from the record's seed. The runner names its
        // output files after the seed of the run that failed. That seed may differ from `failed.seed`.
        let seed = failed.details.failing_seed.unwrap_or(failed.seed);
        let own_stem = outputs::stem(&Record { seed, ..failed.base.clone() });
        let path = |ending| PathBuf::from(format!("target/lab/{own_stem}.{ending}"));
        for place in ["target", "target/lab"] {
            create_folder(&binary.folder().join(place), 0o711)?;
        }
        // Create the output files here, because the sandboxed process can write to files but cannot create them. Keep
        // them open, so that the process cannot swap one for a link.
        let endings = ["json", "html", "txt", "replay"];
        let [record, files @ ..] = endings.map(|ending| -> Result<_> {
            let path = binary.folder().join(path(ending));
            let file = File::create_new(&path)?;
            set_mode(&path, 0o622)?;
            Ok((ending, file))
        });
        let user = User::reserve()?;
        let sandbox = Sandbox {
            file_mib: FILE_MIB,
            write: endings.map(path).into(),
            ..self.limits.sandbox(ANALYSIS_SEEDS, user.uid)
        };
        let mut command = binary.command(&sandbox)?;
        command.args(["--exact", "--nocapture", &failed.test]);
        command.env("LAB_SEED", seed.to_string()).env("LAB_RECORDS", path("json"));
        command.env("LAB_SHRINK", SHRINK_SECONDS);
        // The grader already supervises the process.
        command.env(process::NO_SUPERVISOR, "1");
        let limits = Limits { print: 1 << 10, ..self.supervision(ANALYSIS_SEEDS) };
        let (end, printed) = run_captured(command, &limits)?;

        let records = contents(record?.1)?;
        let Some(last) = records.lines().next_back() else {
            let last_line = printed.trim_end().lines().next_back().unwrap_or_default();
            bail!("{}; its last output was {:?}", end.words(&limits), clip(last_line, 300));
        };
        let mut again: RunRecord = serde_json::from_str(last)?;
        // The record of a shrunk run keeps the original run's trace. A readable binary can load its own debug symbols,
        // which the graded one could not, so it may know a better place for the signature.
        let is_same = (&again.trace, again.verdict) == (&failed.trace, failed.verdict)
            && (binary.is_readable() || again.signature == failed.signature);
        if again.report.is_none() || !is_same || again.does_not_repeat.is_some() {
            return Ok(None);
        }

        // The trace does not cover a panic's message, which may depend on the process. Quote the one that was graded,
        // unless the report describes a shrunk run, or only adds the panic's location in a library.
        if failed.verdict == Verdict::Panic
            && again.shrunk.is_none()
            && let (Some(graded), Some(report)) = (&failed.report, &mut again.base.report)
            && !report.observed.starts_with(&graded.observed)
        {
            report.observed.clone_from(&graded.observed);
        }

        let mut written = Files::new();
        for file in files {
            let (ending, file) = file?;
            let contents = contents(file)?;
            if !contents.is_empty() {
                written.insert(format!("{stem}.{ending}"), contents.into_bytes());
            }
        }

        // Omit the sandbox's file paths and CPU time, which mean nothing to the student. The student finds the files
        // next to the report.
        again.artefacts.clear();
        again.cpu = None;
        // Drop the notes, because `TestGrade::text` already shows them above this report.
        let notes: Vec<String> = again.notes().map(str::to_owned).collect();
        again.warnings.retain(|warning| !notes.contains(warning));
        let replay = format!("LAB_REPLAY={stem}.replay cargo test {} -- --exact", failed.test);
        let has_replay = again.shrunk.is_some() && written.contains_key(&format!("{stem}.replay"));
        let replay = has_replay.then_some(&*replay);
        let Rendered { evidence, conclusion } =
            again.render(RenderOptions { replay, ..RenderOptions::default() });
        let text = labworkspace::links::with_handout_paths((conclusion + &evidence).trim_end());
        Ok(Some((text, written)))
    }
}

/// Returns `true` if a run may have hit a resource limit: its process died, or there was no room for another task's
/// stack.
fn may_have_hit_a_limit(record: &RunRecord) -> bool {
    record.verdict == Verdict::Missing || record.cause == Some(Cause::TooManyTasks)
}

/// Returns `true` if the point of failure depends on how much memory is available. A replay of such a run may differ.
pub(super) fn depends_on_the_machine(failed: &RunRecord) -> bool {
    may_have_hit_a_limit(failed) || failed.is_out_of_memory()
}

fn contents(file: File) -> Result<String> {
    let mut bytes = Vec::new();
    file.take(FILE_MIB << 20).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
