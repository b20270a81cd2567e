//! Runs real-process tests on behalf of `grade`.
//!
//! ```text
//!  grade ◀──records── this process ◀──verdict── raftd test ◀──events, replies── raftd serve
//! ```
//!
//! Only `raftd serve` runs the submission's code. It inherits neither the channel that carries the records nor the one
//! that carries the verdict.

use std::env;
use std::path::Path;

use labrun::{About, Record, Report, Seed, answer_supervisor};
use labtester::report::{Failure, Verdict};

use super::RealTest;

/// Returns the line that `raftd test --json` prints for a run. `failure` is `None` if the run passed.
pub fn verdict_line(failure: Option<&(Verdict, Report)>) -> String {
    serde_json::json!(failure).to_string()
}

fn about(test: RealTest) -> About {
    About {
        test: format!("real::{}", test.name),
        lab: "kvraft".to_owned(),
        part: "real".to_owned(),
        title: format!("{} servers in real processes", test.servers),
        points: 0,
    }
}

pub(super) fn run(test: RealTest) -> Result<(), String> {
    // A fixed folder name is safe here, because the sandbox has a private temporary directory.
    answer_supervisor(&about(test), |seed| record(test, seed, &env::temp_dir().join("real")))
}

/// Runs the test with one seed, keeping its files in `folder`, and returns the run's record.
pub(super) fn record(test: RealTest, seed: Seed, folder: &Path) -> Record {
    let record = Record { servers: test.servers, ..Record::new(&about(test), seed) };
    let failure = failure(test, seed, folder).unwrap_or_else(|error| {
        let failure = Failure::new(Verdict::Tester, "the run has no verdict")
            .expected("`raftd test` runs to completion")
            .observed(error.trim())
            .hint("the machine's load and the sandbox's limits");
        Some((failure.verdict, failure.report(format!("cargo test {}", record.test))))
    });
    let Some((verdict, report)) = failure else { return record };
    Record { verdict, signature: Some(report.title.clone()), report: Some(report), ..record }
}

fn failure(test: RealTest, seed: Seed, folder: &Path) -> Result<Option<(Verdict, Report)>, String> {
    let output = test.command(seed, folder).arg("--json").output();
    let output = output.map_err(|error| format!("raftd: {error}"))?;
    serde_json::from_slice(&output.stdout)
        .map_err(|_| format!("{}: {}", output.status, String::from_utf8_lossy(&output.stderr)))
}
