//! `cargo test -p grade --test students`

#[allow(dead_code, reason = "other modules use the rest")]
#[path = "../common/mod.rs"]
mod common;
#[path = "../students/mod.rs"]
mod students;
