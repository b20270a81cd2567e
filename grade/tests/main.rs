//! Integration tests for the `grade` program. The wrappers in `alone/` let `cargo test --test NAME` build just one of
//! these modules.
//!
//! Most tests that run a compiler or take seconds are ignored by default. `make e2e` runs every ignored test, except those
//! whose names start with `slow_`. These belong to `make attacks`, `make class-trials` and `make newcomer`.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

mod attacks;
mod class;
mod common;
mod editor;
mod layers;
mod outputs;
mod packages;
mod real;
mod run;
mod stored;
mod students;
mod sweep;
mod term;
mod watch;
