//! The graded tests of Lab 2, one module for each part.
//!
//! - `service.rs` starts the server and its clients; `kvcheck` checks what the clients see.
//! - `locks.rs` checks who holds each lock, `handover.rs` runs the final step of each lock test,
//!   and `gate.rs` pauses a client.
//! - `premises.rs` lists the coverage conditions: what must happen for a pass to count.
//! - `faults.rs` drops selected messages, and chooses the faults for generated runs.

#![expect(non_snake_case, reason = "`cargo test 2A` finds a part by its module's name")]

// Runs each `#[test]` in a worker process.
#[macro_use]
extern crate labmain;
use labmain::main;

mod faults;
mod gate;
mod handover;
mod kvsrv_2A;
mod kvsrv_2B;
mod locks;
mod premises;
mod service;

// Links the allocator that measures memory use.
use labheap as _;
