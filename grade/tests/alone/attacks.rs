//! Builds the `attacks` tests as a separate binary, for `cargo test -p grade --test attacks`.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

#[path = "../attacks.rs"]
mod attacks;
#[allow(dead_code, reason = "other modules use the rest")]
#[path = "../common/mod.rs"]
mod common;
