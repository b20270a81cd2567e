//! Data types that describe how the probability of a failure changes during a run. `labpage::risk` measures that
//! probability.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::time::{Micros, seconds};

/// The smallest rise between two samples that counts as a jump, in percentage points. With 30 runs per sample, smaller
/// rises may be noise.
const JUMP: u32 = 25;

/// How the probability of a failure changed during a run.
///
/// The probability at a given time is estimated by replaying the run up to that time, then continuing it repeatedly
/// with different random choices. A sharp rise, called a [`Jump`], points to the events that made the failure likely.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Risk {
    /// Estimates of the failure probability, in time order. The last one is at the time of the failure, and is 100 %.
    pub samples: Vec<Sample>,
    /// The sharpest rises in the failure probability, largest first. There are at most three.
    pub jumps: Vec<Jump>,
}

/// The result of continuing a run from one point in time with different random choices.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// The time up to which the original run was replayed. After this time, each rerun made different random choices.
    pub at: Micros,
    /// The number of reruns that continued from time `at`.
    pub runs: u32,
    /// The number of reruns that ended with the same failure as the original run.
    pub failures: u32,
}

impl Sample {
    /// Returns the percentage of reruns that ended with the original failure.
    pub fn percent(self) -> u32 {
        100 * self.failures / self.runs.max(1)
    }

    /// Returns the rise in failure probability from this sample to `later`, in percentage points, or `None` if it is
    /// too small to count as a [`Jump`].
    pub fn jump_to(self, later: Sample) -> Option<u32> {
        later.percent().checked_sub(self.percent()).filter(|rise| *rise >= JUMP)
    }
}

/// An interval in which the failure became much more likely.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Jump {
    /// The start of the interval.
    pub from: Micros,
    /// The end of the interval.
    pub to: Micros,
    /// The failure probability at the start of the interval, in percent.
    pub before: u32,
    /// The failure probability at the end of the interval, in percent.
    pub after: u32,
    /// A description of the event in this interval that most likely caused the rise in failure probability.
    pub what: String,
}

/// Says when the failure became likely. A failure report prints this text under the label `lost`.
impl fmt::Display for Risk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(Jump { from, to, before, after, what }) = self.jumps.first() {
            let (from, to) = (seconds(*from), seconds(*to));
            return write!(
                f,
                "from {from} to {to}, the chance of this failure rose from {before} % to {after} %: {what}"
            );
        }
        let Some(first @ Sample { runs, failures, .. }) = self.samples.first() else {
            return Ok(());
        };
        let when = if first.percent() + JUMP > 100 { "from the start" } else { "gradually" };
        write!(f, "{when}: with other random choices, {failures} of {runs} runs fail like this")
    }
}
