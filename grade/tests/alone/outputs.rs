//! Builds the `outputs` tests as a separate binary, for `cargo test -p grade --test outputs`.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

#[allow(dead_code, reason = "other modules use the rest")]
#[path = "../common/mod.rs"]
mod common;
#[path = "../outputs/mod.rs"]
mod outputs;
