//! Converts and formats the virtual times that appear in recordings and reports.

use std::time::Duration;

/// Microseconds since the run began.
pub type Micros = u64;

/// Converts a time to microseconds.
pub fn micros(at: Duration) -> Micros {
    u64::try_from(at.as_micros()).unwrap_or(u64::MAX)
}

/// Formats a time as `3.210 s`. The time is truncated rather than rounded, as it is in the log.
pub fn seconds(time: Micros) -> String {
    format!("{}.{:03} s", time / 1_000_000, time / 1000 % 1000)
}
