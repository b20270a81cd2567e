//! Integration tests of the linearizability checker.
//!
//! Most of them search by brute force, so they are worth compiling with optimizations. That is why they are in this
//! crate, and not in `staff/libraries` with the other libraries' tests.

#![expect(clippy::unwrap_used, reason = "a helper that fails fails its test")]

mod effort;
mod properties;
mod verdicts;
