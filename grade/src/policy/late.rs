//! What late work is worth, and which of a student's submissions counts.

use serde::{Deserialize, Serialize};

pub use super::time::Time;

const DAY_SECONDS: u64 = 24 * 60 * 60;

/// The table `[late]` of `grade.toml`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Late {
    pub due: Time,
    /// Number of late days that cost nothing.
    #[serde(default)]
    pub free_days: u64,
    /// The share of its score that a submission loses for each further day.
    pub percent_per_day: f64,
}

impl Late {
    /// Returns a rule that counts late days, and leaves their cost to `grade term`.
    pub(crate) fn deferred(due: Time) -> Late {
        Late { due, free_days: u64::MAX, percent_per_day: 0.0 }
    }

    pub(crate) fn is_deferred(&self) -> bool {
        *self == Late::deferred(self.due)
    }

    /// Returns the number of days that have begun since the deadline, which is extended by `extra_days`.
    pub fn days(&self, time: Time, extra_days: u64) -> u64 {
        let after = time.0.duration_since(self.due.0).unwrap_or_default();
        after.as_secs().div_ceil(DAY_SECONDS).saturating_sub(extra_days)
    }

    /// Returns the share of its score that a submission keeps.
    pub fn share(&self, days: u64) -> f64 {
        (1.0 - days.saturating_sub(self.free_days) as f64 * self.percent_per_day / 100.0).max(0.0)
    }
}

/// Which of a student's submissions counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Counts {
    #[default]
    Last,
    /// The one with the highest score after the deduction for late days.
    Best,
}
