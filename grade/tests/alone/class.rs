//! `cargo test -p grade --test class`

#[path = "../class/mod.rs"]
mod class;
#[allow(dead_code, reason = "other modules use the rest")]
#[path = "../common/mod.rs"]
mod common;
