//! Reuses the results of the last `points` command while the test binary stays the same, byte for byte.
//!
//! The tests start with an empty environment, so another run would normally give the same results. If the solution is
//! nondeterministic, it might not. Failures are therefore reused as well as passes: retrying only the failures would
//! raise the score with every lucky run.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

use anyhow::Result;
use labbase::Root;
use labrecord::{RunRecord, wrap};
use labsupervisor::outcome::is_disturbed;
use labworkspace::files::text::counted;
use labworkspace::files::{read_json, replace};
use labworkspace::labs::Lab;
use serde::{Deserialize, Serialize};

use crate::hash;
use crate::scoring::{self, Runner, SEEDS, Test};
use crate::testing::cargo;

#[derive(Serialize, Deserialize)]
struct Results {
    /// A hash of the test binary's contents.
    binary: String,
    /// Each test's runs on the default seeds.
    runs: BTreeMap<String, Vec<RunRecord>>,
}

/// Scores a lab's tests on the default seeds. Returns the number of tests whose earlier runs were reused.
pub(super) fn score(runner: &Runner, lab: &Lab, tests: &mut [Test]) -> Result<u64> {
    let remembered = scoring::remembered(runner.root);
    if !remembered.is_on() {
        return runner.score_on_default_seeds(tests).map(|()| 0);
    }
    let folder = folder(runner.root);
    let file = folder.join(format!("{}.json", lab.name));
    let binary = hash::of_parts([&*fs::read(&runner.binary.path)?]);

    let earlier = read_json::<Results>(&file).ok().filter(|earlier| earlier.binary == binary);
    let mut earlier = earlier.map_or_default(|earlier| earlier.runs);
    let mut reused = 0;
    for test in tests.iter_mut() {
        test.runs = earlier.remove(test.name()).unwrap_or_default();
        // A test that has failed in another command may have passed here by luck.
        if test.failure().is_none() && !remembered.failing(test.name()).is_empty() {
            test.runs.clear();
        }
        reused += u64::from(!test.runs.is_empty());
    }
    runner.score_on_default_seeds(tests)?;

    let runs = tests.iter().map(|test| (test.name().to_owned(), reusable_runs(test))).collect();
    let results = serde_json::to_vec(&Results { binary, runs })?;
    // The score stands even if it cannot be stored, for example because another `points` command is writing the file.
    let _ = fs::create_dir_all(folder);
    let _ = replace(&file, &results);
    Ok(reused)
}

/// Returns the runs on the default seeds, up to the first that says nothing about the solution, because its process
/// was starved or killed from outside.
fn reusable_runs(test: &Test) -> Vec<RunRecord> {
    let on_default_seeds = test.runs.iter().zip(0..SEEDS).map(|(run, _)| run);
    on_default_seeds.take_while(|run| !is_disturbed(run)).cloned().collect()
}

/// Returns the line to print next to the score, if any results were `reused`.
pub(super) fn note(reused: u64, root: &Root) -> Option<String> {
    let folder = folder(root);
    let note = format!(
        "Reused the results of {}, since the code has not changed. To run every test again, delete {}.",
        counted(reused, "test"),
        folder.trim_prefix(root.path()).display()
    );
    (reused > 0).then(|| wrap(&note, 2) + "\n")
}

fn folder(root: &Root) -> PathBuf {
    cargo::target(root).join("points")
}
