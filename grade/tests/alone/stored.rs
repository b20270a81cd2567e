//! Builds the `stored` tests as a separate binary, for `cargo test -p grade --test stored`.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

#[allow(dead_code, reason = "other modules use the rest")]
#[path = "../common/mod.rs"]
mod common;
#[path = "../stored.rs"]
mod stored;
