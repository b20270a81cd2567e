//! The record of one run of a test. All output about a run is generated from its record.

use std::collections::BTreeMap;
use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::About;
use crate::report::{Report, Verdict};
use crate::seed::Seed;
use crate::shrunk::{EarlierViolation, Shrunk};

// A warning's prefix identifies its kind, so the following prefixes are part of the stored format.

/// The warning prefix for a violation that is only visible through a server's `view` method.
pub const SHOWN_BY_VIEW: &str = "view() shows a violation, which costs no points: ";

/// The warning prefix for a check that could not be performed.
pub const NOT_CHECKED: &str = "not checked: ";

/// The warning prefix for a violated requirement: a rule that costs points only in the tests dedicated to that rule.
pub const GRADED_ELSEWHERE: &str = "a flaw that costs points only in other tests: ";

/// Splits a warning into its prefix, which is one of the above, and its title. Returns `None` if it has no such prefix.
///
/// Records and sweeps store these warnings only as text: the prefix, the title, and then `. ` and any details.
pub fn split_note(warning: &str) -> Option<(&'static str, &str)> {
    let split = |kind| Some((kind, warning.strip_prefix(kind)?.split(". ").next()?));
    [SHOWN_BY_VIEW, NOT_CHECKED, GRADED_ELSEWHERE].into_iter().find_map(split)
}

/// A rule violation in a run that passed. It was visible only through the optional `Raft::view` method.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ViewViolation {
    /// The title that the violation would have if it were reported as a failure.
    pub title: String,
    /// The command that reruns the seed and treats the violation as a failure, so that it gets a full report.
    pub rerun: String,
}

impl ViewViolation {
    /// Returns the first violation that `Raft::view` revealed, if the record's warnings list any.
    pub fn of(Record { test, seed, warnings, .. }: &Record) -> Option<ViewViolation> {
        let mut notes = warnings.iter().filter_map(|warning| split_note(warning));
        let (_, title) = notes.find(|(kind, _)| *kind == SHOWN_BY_VIEW)?;
        Some(ViewViolation {
            title: title.to_owned(),
            rerun: format!("LAB_VIEW=strict LAB_SEED={seed} cargo test {test} -- --exact"),
        })
    }
}

/// The result of running one test on one seed, in version 1 of the record format.
///
/// New code should use [`RunRecord`](crate::RunRecord), which wraps this type and adds the newer fields. Grading
/// runs and sweep logs store a bare `Record`. A function that takes `&Record` accepts either type, because `RunRecord`
/// dereferences to it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Record {
    /// Path of the test, such as `raft_3A::re_election`.
    pub test: String,
    /// Part of the lab, such as `3A`.
    pub part: String,
    /// What the test is about, in a few words.
    pub title: String,
    /// Points for passing.
    pub points: u32,
    /// The seed of the run.
    pub seed: Seed,
    /// The verdict.
    pub verdict: Verdict,
    /// A description of the failure without its times and numbers, used to group failures of the same kind. `None` for
    /// a pass.
    pub signature: Option<String>,
    /// The failure report; `None` for a pass.
    pub report: Option<Report>,
    /// Duration of the run in virtual time.
    pub virtual_seconds: f64,
    /// Duration of the run in real time.
    pub wall_seconds: f64,
    /// The number of servers in the cluster.
    pub servers: usize,
    /// The number of RPC requests sent.
    pub rpcs: u64,
    /// The total size of the requests sent and the replies delivered, in bytes.
    pub bytes: u64,
    /// Highest index that any server applied.
    pub commands: u64,
    /// The number of simulation steps. Each step runs one task or event.
    pub switches: u64,
    /// A hash of the steps that the run took, in hexadecimal.
    pub trace: String,
    /// Observations that are not failures but deserve attention, such as a lock that has blocked a task.
    pub warnings: Vec<String>,
    /// The paths of the files written for this run, keyed by kind.
    pub artefacts: BTreeMap<String, String>,
    /// Two CPU times in microseconds, or `None` if either is unknown. The first is the time that this run used. The
    /// second is an estimate for the reference solution, given the same number of messages and the same machine. Both
    /// times vary between runs of the same seed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpu: Option<(u64, u64)>,
    /// The amount spent and the limit for each budget that the test checks, keyed by the budget's name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub budgets: BTreeMap<String, (u64, u64)>,
    /// A human-readable description of the environment that a stress test generated from the seed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// The test's coverage counters: how often each tracked situation occurred. Counters at zero are included.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub coverage: BTreeMap<String, u64>,
    /// The first rule violation in the run's recording. Present only if the violation came before the test's failure.
    #[serde(default, skip_serializing_if = "Option::is_none", alias = "broken_before")]
    pub earlier: Option<EarlierViolation>,
    /// For a failed run, a description of the first step that violates the formal Raft specification.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spec: Option<String>,
    /// A description of the point in the run at which the failure became likely. `None` if the failure's probability
    /// was not measured. See [`Risk`](crate::model::Risk).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost: Option<String>,
    /// The result of shrinking, if a smaller failing run was found. In that case the report, the warnings and the
    /// analysis describe the shrunk run, while the seed, `rerun` and the measurements still describe the original run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shrunk: Option<Shrunk>,
}

impl Record {
    /// Creates a record with a passing verdict and no measurements.
    #[must_use]
    pub fn new(about: &About, seed: Seed) -> Record {
        let About { test, part, title, points, .. } = about.clone();
        Record { test, part, title, points, seed, ..Record::default() }
    }

    /// Returns the warnings that are worth showing even if the run has passed.
    pub fn notes(&self) -> impl Iterator<Item = &str> {
        self.warnings.iter().map(String::as_str).filter(|text| split_note(text).is_some())
    }

    /// Appends the record to a file as one line of JSON.
    ///
    /// # Errors
    ///
    /// Returns an error if the file cannot be written.
    pub fn append_to(&self, file: &Path) -> io::Result<()> {
        append_line(file, serde_json::to_string(self)?)
    }
}

pub(crate) fn append_line(file: &Path, mut line: String) -> io::Result<()> {
    line.push('\n');
    let mut file = OpenOptions::new().create(true).append(true).read(cfg!(windows)).open(file)?;
    if cfg!(windows) {
        // Under Wine, simultaneous appends overwrite each other. The lock needs read access, and lasts until the file
        // is closed. A file that cannot be locked is still written.
        let _ = file.lock();
    }
    // Append with a single write, so that lines from parallel tests are not interleaved.
    file.write_all(line.as_bytes())
}

/// A solution gets a warning only if it uses at least this many times the reference solution's CPU time. The factor is
/// well above 1 because the reference solution's time is only an estimate.
const MUCH_CPU: f64 = 3.0;

/// A solution gets a warning only if its CPU time exceeds the reference solution's by at least this many microseconds.
/// Smaller differences are mostly noise.
const SOME_CPU: u64 = 20_000;

/// Returns a warning if the runs used much more CPU time than the reference solution. Each item is a [`Record::cpu`]
/// pair.
#[must_use]
pub fn effort_line(runs: impl IntoIterator<Item = (u64, u64)>) -> Option<String> {
    let (spent, reference) = runs.into_iter().fold((0, 0), |sum: (u64, u64), run| {
        (sum.0.saturating_add(run.0), sum.1.saturating_add(run.1))
    });
    #[expect(clippy::cast_precision_loss, reason = "it is shown with two digits")]
    let times = spent as f64 / reference.max(1) as f64;
    if times < MUCH_CPU || spent.saturating_sub(reference) < SOME_CPU {
        return None;
    }
    let digits = usize::from(times < 10.0);
    Some(format!("uses {times:.digits$} times the CPU of the reference"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_much_cpu_time_is_spoken_of() {
        assert_eq!(effort_line([(200_000, 100_000), (50_000, 50_000)]), None);
        assert_eq!(effort_line([(9_000, 100)]), None, "too little to tell");
        let says = |runs: &[(u64, u64)]| effort_line(runs.iter().copied()).unwrap();
        assert_eq!(says(&[(380_000, 100_000)]), "uses 3.8 times the CPU of the reference");
        assert_eq!(
            says(&[(7_000_000, 100_000), (500_000, 0)]),
            "uses 75 times the CPU of the reference"
        );
    }
}
