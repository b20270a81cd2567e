//! Integration tests of the checker. Unlike those in `staff/libraries`, they repay the optimizer: most search by brute force.

#![expect(clippy::unwrap_used, reason = "a helper that fails fails its test")]

mod effort;
mod properties;
mod verdicts;
