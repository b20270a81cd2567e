//! Tests of what students get, do, and hand in.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

#[path = "../common/mod.rs"]
mod common;
mod handout;
mod hidden;
mod labs;
mod learner;
mod mistakes;
mod newcomer;
mod scores;
mod submit;
mod supplied;
