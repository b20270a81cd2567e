//! The graded tests of parts 4C and 4D, one module for each.
//!
//! - `servers.rs` starts a cluster, whose Raft instances are checked as in Lab 3.
//! - `counters.rs` replicates a counter with `rsm`, and `ledger.rs` checks the operations that each server executes.
//! - `service.rs` runs `kvrsm` and its clients; `kvcheck` checks what the clients see.
//! - `premises.rs` lists the coverage conditions: what must happen for a pass to count. `ledger.rs`
//!   and `evidence.rs` detect most of them.
//! - `generated.rs` chooses the settings and faults for generated runs. These runs reuse the scenes (fault situations)
//!   from Lab 4's generated runs. `scenes.rs` adapts the scenes to 4C, and `visitors.rs` adapts them to 4D.
//! - `slow_restore.rs` stalls a server's apply loop when Raft delivers a snapshot.

#![expect(non_snake_case, reason = "`cargo test 4C` finds a part by its module's name")]

// Runs each `#[test]` in a worker process.
#[macro_use]
extern crate labmain;
use labmain::main;

mod counters;
mod evidence;
mod generated;
mod kvrsm_4D;
mod ledger;
mod premises;
mod rsm_4C;
mod scenes;
mod servers;
mod service;
mod slow_restore;
mod visitors;

use labheap as _;
