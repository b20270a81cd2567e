//! Builds and runs the graded tests as a student does.

use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{env, fs, process};

use anyhow::{Context as _, Result, ensure};
use grade::handout::{self, Reader};
use grade::{cargo::Build, suite::TestBinary, workspace};

pub(crate) fn build() -> Result<TestBinary> {
    how().tests()
}

/// Returns the CPU time of a clean build of the graded tests, without downloads, and of a build after an edit of Raft.
/// Both are a student's: in the default hand-out, with the design `timers`.
pub(crate) fn build_times() -> Result<[Duration; 2]> {
    let root = env::temp_dir().join(format!("labbench-{}-build", process::id()));
    let tree = handout::write(&handout::staff(&how().root)?, Reader::Student, &root)?;
    let design = workspace::read(&how().root.join("raft/mutants/designs/timers"))?;
    workspace::write(&workspace::overlay(&tree, &design), &root)?;
    let build = || -> Result<Duration> {
        let before = children_cpu()?;
        Build { root: root.clone() }.tests_in(&root.join("target"))?;
        Ok(children_cpu()?.saturating_sub(before))
    };
    let clean = build()?;
    let file = root.join("raft/src/raft.rs");
    let text = fs::read_to_string(&file)?;
    ensure!(text.contains("400..700"), "the timeout to edit is gone");
    let mut edited = Duration::MAX;
    for longest in 701..=707 {
        fs::write(&file, text.replace("400..700", &format!("400..{longest}")))?;
        edited = edited.min(build()?);
    }
    fs::remove_dir_all(&root)?;
    Ok([clean, edited])
}

fn how() -> Build {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    Build { root }
}

/// Returns the number of instructions for one seed of the tests that match a filter.
pub(crate) fn instructions(tests: &TestBinary, filter: &str) -> Result<u64> {
    let mut valgrind = Command::new("valgrind");
    valgrind.args(["--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null"]);
    valgrind.arg(&tests.path).args([filter, "--test-threads=1"]).env("LAB_RUNS", "1");
    let output = valgrind.output().context("valgrind cannot be run")?;
    ensure!(
        output.status.success(),
        "{filter} fails:\n{}",
        String::from_utf8_lossy(&output.stdout)
    );
    let printed = String::from_utf8_lossy(&output.stderr);
    let (_, count) = printed.rsplit_once("refs:").context("valgrind printed no count")?;
    Ok(count.trim().replace(',', "").parse()?)
}

/// Returns the CPU time of finished child processes, on Linux.
fn children_cpu() -> Result<Duration> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    // The second field is a name in parentheses. Fields 16 and 17 are user and system time.
    let (_, fields) = stat.rsplit_once(')').context("an unknown format")?;
    let times = fields.split_whitespace().skip(13).take(2).map(str::parse::<u64>);
    let ticks = times.sum::<Result<u64, _>>()?;
    Ok(Duration::from_millis(ticks * 10)) // always in hundredths of a second
}
