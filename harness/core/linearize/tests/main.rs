//! Integration tests of the checker. Unlike the tests in `staff/libraries`, they are worth compiling with
//! optimizations, because most of them search by brute force.

#![expect(clippy::unwrap_used, reason = "a helper that fails fails its test")]

mod effort;
mod properties;
mod verdicts;
