//! The result of a patch, and the file in which it is kept.

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::detection_rate::DetectionRate;
use crate::hollow::Score;
use crate::mutant::Mutant;

/// The result of all tests of a patch.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "outcome", rename_all = "snake_case")]
pub(crate) enum PatchResult {
    /// Some tests failed. The one that needed the fewest seeds is first.
    Failed {
        failed: Vec<Failed>,
        /// Measured only for a bug that loses points.
        #[serde(rename = "share")]
        detection_rate: Option<DetectionRate>,
    },
    /// Every test passed this many seeds.
    Passed { seeds: u64 },
    /// Every test had passed this many seeds when time ran out.
    OutOfTime { seeds: u64 },
    /// The results of the tests that concern a hollow solution.
    Scored { scores: Vec<Score> },
    /// The patch does not apply or does not compile.
    NotRun { problem: String },
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Failed {
    /// Path of the test, such as `raft_3A::re_election`.
    pub(crate) test: String,
    /// Number of seeds up to the first failure.
    #[serde(alias = "first")] // its column in MATRIX.csv
    pub(crate) seeds: u64,
    /// Number of failures in `runs` runs.
    pub(crate) failures: u64,
    pub(crate) runs: u64,
    /// The first seed that failed.
    pub(crate) seed: String,
    /// Virtual time of the runs up to that one. It is the same on every machine.
    pub(crate) virtual_seconds: f64,
    /// Wall time of the same runs.
    pub(crate) wall_seconds: f64,
    /// `safety`, `liveness`, ...
    pub(crate) verdict: String,
    pub(crate) title: String,
}

impl PatchResult {
    pub(crate) fn is_expected(&self, mutant: &Mutant) -> bool {
        let buggy = mutant.is_buggy();
        match self {
            PatchResult::Scored { scores } => {
                mutant.lack.as_ref().is_some_and(|lack| lack.complaints(scores).is_empty())
            }
            PatchResult::Failed { .. } => buggy && !self.needs_staff(),
            PatchResult::Passed { .. } => !buggy,
            PatchResult::OutOfTime { .. } | PatchResult::NotRun { .. } => false,
        }
    }

    /// Returns `true` if the tester itself has failed in some test. No server must be able to cause that.
    fn needs_staff(&self) -> bool {
        matches!(self, PatchResult::Failed { failed, .. } if failed.iter().any(|failure| failure.verdict == "tester"))
    }

    pub(crate) fn word(&self, mutant: &Mutant) -> &'static str {
        let buggy = mutant.is_buggy();
        match self {
            PatchResult::Scored { .. } if self.is_expected(mutant) => "exposed",
            PatchResult::Scored { .. } => "REWARDED",
            PatchResult::Failed { .. } if self.needs_staff() => "NEEDS STAFF",
            PatchResult::Failed { detection_rate: Some(detection_rate), .. }
                if detection_rate.is_thin() =>
            {
                "THIN"
            }
            PatchResult::Failed { .. } if buggy => "caught",
            PatchResult::Failed { .. } => "FAILED",
            PatchResult::Passed { .. } if buggy => "NOT CAUGHT",
            PatchResult::Passed { .. } => "passed",
            PatchResult::OutOfTime { .. } => "OUT OF TIME",
            PatchResult::NotRun { .. } => "NOT RUN",
        }
    }
}

/// The file of a result.
#[derive(Serialize, Deserialize)]
struct Kept {
    key: String,
    #[serde(flatten)]
    outcome: PatchResult,
}

fn file(folder: &Path, mutant: &Mutant) -> PathBuf {
    folder.join(format!("{}.json", mutant.id()))
}

fn read_kept(folder: &Path, mutant: &Mutant) -> Option<Kept> {
    serde_json::from_str(&fs::read_to_string(file(folder, mutant)).ok()?).ok()
}

/// Returns the kept result if it has this key and covers this many `runs`.
pub(crate) fn read(folder: &Path, mutant: &Mutant, key: &str, runs: u64) -> Option<PatchResult> {
    let kept = read_kept(folder, mutant).filter(|kept| kept.key == key)?;
    let answers = match &kept.outcome {
        // A failure within fewer seeds is also one within `runs`.
        PatchResult::Failed { failed, .. } => {
            failed.first().is_some_and(|first| first.seeds <= runs)
        }
        PatchResult::Passed { seeds } => *seeds >= runs,
        PatchResult::Scored { .. } => true,
        PatchResult::OutOfTime { .. } | PatchResult::NotRun { .. } => false,
    };
    answers.then_some(kept.outcome)
}

/// Returns the last result, even if the sources have changed.
pub(crate) fn read_any(folder: &Path, mutant: &Mutant) -> Option<PatchResult> {
    read_kept(folder, mutant).map(|kept| kept.outcome)
}

/// Keeps a result. An error is only printed, because the result can be computed again.
pub(crate) fn write(folder: &Path, mutant: &Mutant, key: &str, outcome: &PatchResult) {
    let kept = Kept { key: key.to_owned(), outcome: outcome.clone() };
    let text = serde_json::to_string_pretty(&kept).unwrap_or_default();
    if let Err(error) = crate::write(&file(folder, mutant), &text) {
        eprintln!("{error:#}");
    }
}
