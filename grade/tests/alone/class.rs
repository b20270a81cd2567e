//! Builds the `class` tests as a separate binary, for `cargo test -p grade --test class`.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

#[path = "../class/mod.rs"]
mod class;
#[allow(dead_code, reason = "other modules use the rest")]
#[path = "../common/mod.rs"]
mod common;
