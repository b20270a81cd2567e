//! The harness's own tests: `cargo test -p selftest`.

#![allow(missing_docs, reason = "tests are found by their paths")]
#![expect(clippy::unwrap_used, reason = "a test may panic")]

// Runs each `#[test]` in a worker process.
#[macro_use]
extern crate labmain;
use labmain::main;

#[path = "solution/src/appliers.rs"]
mod appliers;
#[path = "solution/src/cheats.rs"]
mod cheats;
mod child;
mod debugger;
#[path = "solution/src/habits.rs"]
mod habits;
#[path = "solution/src/mistakes.rs"]
mod mistakes;
mod recorder;
#[expect(non_snake_case, reason = "it is named like a part of a lab")]
mod sample_9R;
mod services;
mod simulated_crates;
mod stored;
mod tester;
mod tester_kv;
mod tester_search;

use labheap as _;
