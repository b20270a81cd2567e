//! The graded tests of Lab 6, by part. `cargo test 6A` runs part 6A.
//!
//! Numbers such as 9.6 are sections of Ongaro's dissertation.

#![allow(missing_docs, reason = "tests are found by their paths")]

// Runs each `#[test]` in a worker process.
#[macro_use]
extern crate labmain;
use labmain::main;

/// Fuzzing with membership changes, transfers and reads. Not graded.
mod hunt;
/// Scenarios that some correct designs cannot pass. Not graded.
mod limits;
#[expect(non_snake_case, reason = "`cargo test 6A` selects by the part's own name")]
mod raftext_6A;
#[expect(non_snake_case, reason = "as above")]
mod raftext_6B;
#[expect(non_snake_case, reason = "as above")]
mod raftext_6C;
#[expect(non_snake_case, reason = "as above")]
mod raftext_6D;

use labheap as _;
