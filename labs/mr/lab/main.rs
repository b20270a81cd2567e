//! The graded tests of Lab 1, one module for each part.
//!
//! - `plan.rs` describes a job: its inputs, its application, its workers and its faults.
//! - `job.rs` runs it, and checks the rules that hold in every test.
//! - `output.rs` compares the output with that of a sequential run.
//! - `calls.rs` records and checks the calls to `map` and `reduce`. `journal.rs` and `files.rs`
//!   collect details for failure reports.
//! - `faults.rs` crashes, stalls and delays workers. `pauses.rs` pauses threads between locks.
//! - `paths.rs` tests an input file whose path includes a directory.
//!
//! The tests do not assume a particular design. They observe only the calls to `map` and `reduce`,
//! the output files, and the fact that a file is accessed or a message is sent.

#![expect(non_snake_case, reason = "`cargo test 1A` finds a part by its module's name")]

// Runs each `#[test]` in a worker process.
#[macro_use]
extern crate labmain;
use labmain::main;

mod calls;
mod faults;
mod files;
mod job;
mod journal;
mod mr_1A;
mod mr_1B;
mod output;
mod paths;
mod pauses;
mod plan;

use labheap as _;
