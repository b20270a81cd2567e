//! Integration tests of the `grade` program. `alone` lets `cargo test --test NAME` build one module by itself.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

mod attacks;
mod class;
mod common;
mod editor;
mod layers;
mod outputs;
mod real;
mod run;
mod stored;
mod students;
mod sweep;
mod term;
