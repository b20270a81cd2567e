//! `cargo test -p grade --test attacks`

#[path = "../attacks.rs"]
mod attacks;
#[allow(dead_code, reason = "other modules use the rest")]
#[path = "../common/mod.rs"]
mod common;
