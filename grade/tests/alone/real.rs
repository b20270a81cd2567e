//! `cargo test -p grade --test real`

#[allow(dead_code, reason = "other modules use the rest")]
#[path = "../common/mod.rs"]
mod common;
#[path = "../real.rs"]
mod real;
