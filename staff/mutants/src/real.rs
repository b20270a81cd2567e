//! Runs servers in real processes, and tries to repeat each failure in the simulation.

use std::fs;
use std::process::Command;

use anyhow::{Result, ensure};
use grade::print::print;
use grade::{cargo, parallel};
use parking_lot::Mutex;

use crate::Options;
use crate::mutant::Mutant;
use crate::runs::Tests;
use crate::sources::Sources;
use crate::working_copy::now;

/// The number of clusters at a time. They mostly sleep.
const SIDE_BY_SIDE: usize = 12;

/// Prints a line for each server and test. Returns true if no correct server failed. Buggy ones may pass.
pub(crate) fn run(options: &Options, mutants: &[&Mutant], sources: &Sources) -> Result<bool> {
    let copy = options.copy(sources, 0);
    let mut work = Vec::new();
    copy.build_each(mutants, |mutant, tests| {
        let mut tests = tests?;
        let mut build = Command::new(cargo::program());
        build.args(["build", "-p", "raftd", "--target-dir", "target"]).current_dir(&copy.folder);
        let built = build.output()?;
        ensure!(built.status.success(), "{}", String::from_utf8_lossy(&built.stderr));
        // The next build replaces both programs. Tests write their files relative to their own place.
        let folder = std::path::absolute(options.place())?.join("real").join(mutant.id());
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(folder.join("debug/deps"))?;
        let (raftd, lab) = (folder.join("raftd"), folder.join("debug/deps/lab-0"));
        fs::hard_link(copy.folder.join("target/debug/raftd"), &raftd)?;
        fs::hard_link(&tests.binary.path, &lab)?;
        tests.binary.path = lab;
        let tests = tests.with("RAFTD", raftd.display());
        for test in ["real::three_servers", "real::five_servers"] {
            work.push((mutant.id(), mutant.is_buggy(), test, tests.clone()));
        }
        Ok(())
    })?;
    let good = Mutex::new(true);
    parallel::each(SIDE_BY_SIDE, work, |_, (id, is_buggy, test, tests)| {
        let began = now();
        let line = match failure(&tests.clone().with("LAB_RUNS", options.runs), test)? {
            None => format!("passes {} runs", options.runs),
            Some(title) => {
                *good.lock() &= is_buggy;
                let seconds = began.elapsed().as_secs();
                let tests = tests.with("LAB_RUNS", 100).with("LAB_TRACE", "never");
                let again = failure(&tests, &format!("from_{test}"))?;
                format!(
                    "fails after {seconds} s: {title} | simulated: {}",
                    again.as_deref().unwrap_or("passes")
                )
            }
        };
        print(&format!("{id:<36} {test:<19} {line}\n"));
        Ok(())
    })?;
    Ok(good.into_inner())
}

/// Runs a test, and returns the title of its report if it fails.
fn failure(tests: &Tests, test: &str) -> Result<Option<String>> {
    let output = tests.command().args([test, "--exact"]).output()?;
    let text = String::from_utf8_lossy(&output.stdout);
    let title = text
        .split_once("\n  expected ")
        .and_then(|(before, _)| before.lines().last()?.rsplit("FAILED: ").next());
    let no_report = || format!("NO REPORT: {:?}", String::from_utf8_lossy(&output.stderr));
    Ok((!output.status.success()).then(|| title.map_or_else(no_report, str::to_owned)))
}
