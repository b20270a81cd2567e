//! `grade doctor`: checks the toolchain, system resources, test speed and reproducibility.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::Instant;

use anyhow::{Context as _, Result};
use labbase::Root;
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
pub fn run_with(root: &Path, more: fn(&Root) -> Result<Vec<Finding>>) -> Result<ExitCode> {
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
        let twice = run_each(&abouts, 1, true, || binary.command())?;
        for lab in labs.chosen() {
            speed(&binary, &abouts, &twice, lab)?.into_iter().for_each(&mut tell);
        }
        tell(repeatable(&binary, &abouts, &twice)?);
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

/// Returns the CPU time of all child processes that have ended, in seconds. Returns `None` except on Linux.
fn children_cpu() -> Option<f64> {
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    // Fields 16 and 17, in hundredths of a second. The second field is a name in parentheses.
    let fields = stat.rsplit_once(')')?.1.split_whitespace().skip(13).take(2);
    fields.map(|ticks| Some(ticks.parse::<f64>().ok()? / 100.0)).sum()
}

/// Measures a lab's tests in CPU time, which other load on the machine hardly affects. `earlier` has one record per test,
/// and shows which tests measure their own.
fn speed(
    binary: &TestBinary,
    abouts: &[About],
    earlier: &[RunRecord],
    lab: &Lab,
) -> Result<Option<Finding>> {
    let own = abouts.iter().zip(earlier).filter(|(about, _)| lab.parts.contains(&about.part));
    let Some(limit) = lab.cpu_seconds.filter(|_| own.clone().next().is_some()) else {
        return Ok(None);
    };
    let (mut seconds, mut untimed, mut runs) = (0.0, 0, Vec::new());
    for is_timed in [true, false] {
        let tests = own.clone().filter(|(_, record)| record.cpu.is_some() == is_timed);
        let tests: Vec<About> = tests.map(|(about, _)| about.clone()).collect();
        if tests.is_empty() {
            continue;
        }
        let before = children_cpu();
        let records = run_each(&tests, SPEED_SEEDS, false, || binary.command())?;
        // A record's own time is better, because it leaves out the start of the process.
        let recorded = records.iter().map(|run| Some(run.cpu?.0 as f64 / 1e6)).sum::<Option<f64>>();
        match recorded.or_else(|| Some(children_cpu()? - before?)) {
            Some(spent) => seconds += spent,
            None => untimed += tests.len(),
        }
        runs.extend(records);
    }
    let pass = seconds / SPEED_SEEDS as f64;
    let mut said = format!(
        "{}: running each test once takes {:.0} ms of CPU time (expected at most {} ms)",
        lab.folder,
        pass * 1e3,
        limit * 1000
    );
    if untimed > 0 {
        let _ = write!(said, "; this system cannot time {untimed} of the tests");
    }
    if let failed @ 1.. = runs.iter().filter(|record| record.verdict != Verdict::Pass).count() {
        let _ =
            write!(said, "; {failed} of {} runs failed, so this timing is unreliable", runs.len());
    }
    let advice = "sweeps will be slow; `cargo test` prints a warning if the cause is your code, not this machine";
    Ok(Some(if pass > limit as f64 { note(&said, advice) } else { good(said) }))
}

/// Checks that runs are reproducible. `twice` holds each test's result from running one seed twice. This also runs some
/// tests on the other backend, and compares the traces.
fn repeatable(binary: &TestBinary, abouts: &[About], twice: &[RunRecord]) -> Result<Finding> {
    // OS threads are slow, so only the ten shortest tests run on them.
    let mut light: Vec<(&RunRecord, &About)> = twice.iter().zip(abouts).collect();
    light.sort_by(|(a, _), (b, _)| a.wall_seconds.total_cmp(&b.wall_seconds));
    let light: Vec<About> = light.into_iter().take(10).map(|(_, about)| about.clone()).collect();
    let threads = run_each(&light, 1, false, || {
        let mut command = binary.command();
        command.env("LAB_BACKEND", "threads");
        command
    })?;
    Ok(compare(twice, &threads))
}

fn compare(twice: &[RunRecord], threads: &[RunRecord]) -> Finding {
    if let Some(record) = twice.iter().find(|record| record.verdict == Verdict::Nondeterministic) {
        let what = record.report.as_ref().map_or("", |report| &report.observed);
        return bad(
            &format!("{} behaved differently on the same seed: {what}", record.test),
            "check your code for statics, std's clock and threads, and std's HashMap on macOS and some Windows systems; if it uses none, please report it",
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
    use crate::testing::trial::{Culprit, lost_run};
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
    #[cfg(target_os = "linux")]
    fn the_work_of_a_child_process_counts_as_cpu_time() {
        let before = children_cpu().unwrap();
        Command::new("sh")
            .args(["-c", "ulimit -c 0; ulimit -t 1; while :; do :; done"])
            .status()
            .unwrap();
        assert!(children_cpu().unwrap() - before > 0.5);
    }

    #[test]
    fn nondeterministic_runs_fail_the_check() {
        let run = |verdict, trace: &str| {
            let record = lost_run(&about("raft_3A::a", 5), Seed(1), "", Culprit::Solution).base;
            [RunRecord::new(Record { verdict, trace: trace.to_owned(), ..record })]
        };
        let same = run(Verdict::Pass, "abc");
        assert_eq!(compare(&same, &same).mark, "good");
        assert_eq!(compare(&same, &run(Verdict::Pass, "abd")).mark, "BAD");
        let differs = run(Verdict::Nondeterministic, "abc");
        assert_eq!(compare(&differs, &same).mark, "BAD");
    }
}
