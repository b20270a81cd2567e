//! Builds the `packages` tests as a separate binary, for `cargo test -p grade --test packages`.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

#[path = "../packages.rs"]
mod packages;
