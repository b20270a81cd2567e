//! Tests of `labfs`.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

mod faults;
mod like_std;
