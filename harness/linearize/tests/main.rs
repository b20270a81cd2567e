//! Integration tests of the linearizability checker.

#![expect(clippy::unwrap_used, reason = "a helper that fails fails its test")]

mod effort;
mod properties;
mod unanswered;
mod verdicts;
