//! Lab 1: MapReduce, without faults (part 1A), and with workers that crash or stall (part 1B).
//!
//! You may add, change and delete files, and anything in them that is private. Keep the public items as they
//! are, since the tests use them.
//!
//! - `message.rs`: your RPCs.
//! - `coordinator.rs`: [`Coordinator`], which hands out tasks.
//! - `worker.rs`: [`worker()`], which runs them.

mod coordinator;
mod message;
mod worker;

pub use coordinator::Coordinator;
pub use worker::worker;
