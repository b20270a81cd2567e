//! `grade doctor`: checks the toolchain, system resources, test speed and reproducibility.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::Instant;

use anyhow::{Context as _, Result};
use labrecord::{About, RunRecord, Verdict};
use labworkspace::files::workspace;
use labworkspace::labs::{Lab, Labs};
use labworkspace::release;

use crate::print::print;
use crate::testing::cargo::Build;
use crate::testing::parallel;
use crate::testing::suite::TestBinary;
use crate::testing::trial::run_each;

/// The result of one check, marked `good`, `note` or `BAD`. A `note` or `BAD` result comes with a line of advice.
pub struct Finding {
    mark: &'static str,
    text: String,
}

pub fn good(what: String) -> Finding {
    Finding { mark: "good", text: what }
}

pub fn note(what: &str, advice: &str) -> Finding {
    Finding { mark: "note", text: format!("{what}\n      {advice}") }
}

pub fn bad(what: &str, advice: &str) -> Finding {
    Finding { mark: "BAD", ..note(what, advice) }
}

/// The number of seeds per test in the speed measurement.
const SPEED_SEEDS: u64 = 3;

pub fn run(root: &Path) -> Result<ExitCode> {
    run_with(root, |_| Ok(Vec::new()))
}

/// Like [`run`], but also reports the results of the checks in `more`, which is called with the workspace root.
pub fn run_with(root: &Path, more: fn(&Path) -> Result<Vec<Finding>>) -> Result<ExitCode> {
    let root = workspace::find(root)?;
    let jobs = parallel::jobs(None);
    let mut works = true;
    let mut tell = |Finding { mark, text }| {
        works &= mark != "BAD";
        print(&format!("{mark:<4}  {text}\n"));
    };
    let name = std::fs::read_to_string(root.join(release::FILE)).ok();
    tell(good(release::described(name.as_deref().map(str::trim))));
    // Only print the version. There is no need to check it, because cargo refuses a compiler that is too old.
    let rustc = Command::new("rustc").arg("--version").output().context("failed to run rustc")?;
    tell(good(String::from_utf8_lossy(&rustc.stdout).trim().to_owned()));
    tell(cores(jobs, read_number("/proc/loadavg", "")));
    tell(memory(jobs, read_number("/proc/meminfo", "MemAvailable")));
    more(&root)?.into_iter().for_each(&mut tell);

    let labs = Labs::of_course(&root)?;
    let build = Build { root };
    for host in labs.binaries() {
        let began = Instant::now();
        let binary = build.tests_of(host)?.pin()?;
        let abouts = binary.scenarios(&binary.graded()?, host, &labs)?;
        let (seconds, count) = (began.elapsed().as_secs_f64(), abouts.len());
        tell(good(format!("built {count} graded tests in {seconds:.0} s")));
        speed(&binary, &abouts, &labs.chosen())?.into_iter().for_each(&mut tell);
        tell(repeatable(&binary, &abouts)?);
    }
    Ok(if works { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn cores(cores: usize, load: Option<f64>) -> Finding {
    match load.filter(|load| *load > cores as f64) {
        Some(load) => note(
            &format!("{cores} cores, shared by {load:.1} running tasks"),
            "this machine is busy, so sweeps and grading will be slower and may hit wall-clock timeouts",
        ),
        None => good(format!("{cores} cores")),
    }
}

/// Checks that there is enough memory to run `jobs` jobs in parallel. `free` is in KiB, or `None` if it is unknown.
fn memory(jobs: usize, free: Option<f64>) -> Finding {
    // A test process or compiler process needs at most half a GiB.
    let needed = 0.5 * (jobs + 1) as f64;
    match free.map(|free| free / f64::from(1 << 20)) {
        None => note("free memory: unknown", &format!("{needed} GiB is enough")),
        Some(free) if free < needed => note(
            &format!("{free:.1} GiB of memory free"),
            &format!("{jobs} jobs may need {needed} GiB; lower --jobs and set CARGO_BUILD_JOBS=1"),
        ),
        Some(free) => good(format!("{free:.1} GiB of memory free")),
    }
}

/// Finds the first line of `file` that starts with `begin`, and returns the first number in that line.
fn read_number(file: &str, begin: &str) -> Option<f64> {
    let text = fs::read_to_string(file).ok()?;
    let line = text.lines().find(|line| line.starts_with(begin))?;
    line.split_whitespace().find_map(|word| word.parse().ok())
}

fn speed(binary: &TestBinary, abouts: &[About], labs: &[&Lab]) -> Result<Vec<Finding>> {
    let records = run_each(abouts, SPEED_SEEDS, false, || binary.command())?;
    let mut findings = Vec::new();
    for lab in labs {
        let Some(limit) = lab.cpu_seconds else { continue };
        let runs: Vec<&RunRecord> =
            records.iter().filter(|run| lab.parts.contains(&run.part)).collect();
        let failed = runs.iter().filter(|record| record.verdict != Verdict::Pass).count();
        if runs.is_empty() {
            continue;
        }
        // Prefer CPU time to wall time. Other load on the machine hardly affects CPU time.
        let seconds =
            |run: &&RunRecord| run.cpu.map_or(run.wall_seconds, |(cpu, _)| cpu as f64 / 1e6);
        let pass = runs.iter().map(seconds).sum::<f64>() / SPEED_SEEDS as f64;
        let mut said = format!(
            "{}: running each test once takes {:.0} ms of CPU time (expected at most {} ms)",
            lab.folder,
            pass * 1e3,
            limit * 1000
        );
        if failed > 0 {
            let runs = runs.len();
            let _ = write!(said, "; {failed} of {runs} runs failed, so this timing is unreliable");
        }
        let advice = "sweeps will be slow; `cargo test` prints a warning if the cause is your code, not this machine";
        let slow = pass > limit as f64;
        findings.push(if slow { note(&said, advice) } else { good(said) });
    }
    Ok(findings)
}

/// Checks that runs are reproducible. Runs each test twice with the same seed, and some tests on both backends, and
/// compares the traces.
fn repeatable(binary: &TestBinary, abouts: &[About]) -> Result<Finding> {
    let twice = run_each(abouts, 1, true, || binary.command())?;
    // OS threads are slow, so only the ten shortest tests run on them.
    let mut light: Vec<(&RunRecord, &About)> = twice.iter().zip(abouts).collect();
    light.sort_by(|(a, _), (b, _)| a.wall_seconds.total_cmp(&b.wall_seconds));
    let light: Vec<About> = light.into_iter().take(10).map(|(_, about)| about.clone()).collect();
    let threads = run_each(&light, 1, false, || {
        let mut command = binary.command();
        command.env("LAB_BACKEND", "threads");
        command
    })?;
    Ok(compare(&twice, &threads))
}

fn compare(twice: &[RunRecord], threads: &[RunRecord]) -> Finding {
    if let Some(record) = twice.iter().find(|record| record.verdict == Verdict::Nondeterministic) {
        let what = record.report.as_ref().map_or("", |report| &report.observed);
        return bad(
            &format!("{} behaved differently on the same seed: {what}", record.test),
            "check your code for statics, std's clock and threads, and std's HashMap except on Linux; if it uses none, please report it",
        );
    }
    let differs = |other: &&RunRecord| {
        let same = |record: &&RunRecord| (&record.test, record.seed) == (&other.test, other.seed);
        // A run that exceeded its time limit has no trace to compare.
        other.verdict != Verdict::Missing
            && twice.iter().find(same).is_none_or(|record| record.trace != other.trace)
    };
    if let Some(record) = threads.iter().find(differs) {
        return bad(
            &format!("{} behaves differently on OS threads and on coroutines", record.test),
            "this is a bug in the harness; please report it and include your operating system and processor",
        );
    }
    let (twice, both) = (twice.len(), threads.len());
    good(format!("runs are reproducible: ran {twice} tests twice and {both} on both backends"))
}

#[cfg(test)]
mod tests {
    use labrecord::{Record, Seed};

    use super::*;
    use crate::testing::trial::no_record;
    use labworkspace::fixtures::about;

    #[test]
    fn a_busy_or_small_machine_is_noted() {
        assert_eq!(cores(2, Some(7.5)).mark, "note");
        assert_eq!(cores(2, Some(0.5)).mark, "good");
        assert_eq!(memory(4, Some(1e6)).mark, "note");
        assert_eq!(memory(4, Some(8e6)).mark, "good");
        assert_eq!(memory(4, None).mark, "note");
    }

    #[test]
    fn nondeterministic_runs_fail_the_check() {
        let run = |verdict, trace: &str| {
            let record = no_record(&about("raft_3A::a", 5), Seed(1), "");
            [RunRecord::new(Record { verdict, trace: trace.to_owned(), ..record })]
        };
        let same = run(Verdict::Pass, "abc");
        assert_eq!(compare(&same, &same).mark, "good");
        assert_eq!(compare(&same, &run(Verdict::Pass, "abd")).mark, "BAD");
        let differs = run(Verdict::Nondeterministic, "abc");
        assert_eq!(compare(&differs, &same).mark, "BAD");
    }
}
