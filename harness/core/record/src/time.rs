//! Virtual time, as recordings store it and reports print it.

use std::time::Duration;

/// Microseconds since the run began.
pub type Micros = u64;

/// Converts a time to microseconds.
pub fn micros(at: Duration) -> Micros {
    u64::try_from(at.as_micros()).unwrap_or(u64::MAX)
}

/// Formats a time as `3.210 s`. Like the log, it truncates instead of rounding.
pub fn seconds(time: Micros) -> String {
    format!("{}.{:03} s", time / 1_000_000, time / 1000 % 1000)
}
