//! The tester for the sharded key/value service. The Lab 5 tests are written against this API.
//!
//! ```text
//!   a test ──▶ Sharded ──┬─▶ groups G1, G2, ...: each a Cluster, with Raft's own checks
//!                        ├─▶ Operator: a controller that can be paused at any call, and killed
//!                        ├─▶ clerks: writers on every shard, and some with old configurations
//!                        └─▶ Journal: configurations, calls, faults ──▶ reports, and the picture
//! ```
//!
//! The tester treats a solution as a black box. It observes what clerks and `query` return, which
//! nodes call each other, and what servers persist. It assumes nothing about the keys in the
//! configuration store, the RPCs, or the order of steps in a change. To test fencing (the rejection
//! of outdated requests), it records the bytes of each controller request and replays them later.
//!
//! In reading order:
//!
//! - [`Solution`] creates the student's servers, controllers and clerks, so this crate does not depend on the student's
//!   crates and is not recompiled when they change.
//! - [`Sharded`] is the service under test. `service.rs` manages its groups, and `changes.rs` its
//!   configurations. `clerks.rs` and `writers.rs` run its clients, with keys from `keys.rs`.
//! - `rules.rs` checks which group serves a key, and `disks.rs` checks that moved data is deleted.
//!   [`premises`] lists the coverage conditions: what a test must observe for a pass to count.
//! - [`Operator`] runs a controller, while `wire.rs` and `store.rs` monitor its calls. `charge.rs`
//!   chooses the controller for the next change.
//! - [`interrupted`] stops a configuration change partway through, and [`race`] makes two changes
//!   compete. [`generated`] builds whole runs from a seed, using `delays.rs` to delay messages.
//! - `journal.rs` records events. `explain.rs` turns them into failure reports, and `picture.rs`
//!   into timeline tracks.

#![expect(clippy::missing_panics_doc, reason = "a panic is how a run fails")]

mod changes;
mod charge;
mod clerks;
mod delays;
mod disks;
mod explain;
pub mod generated;
pub mod interrupted;
mod journal;
mod keys;
mod operator;
mod picture;
pub mod premises;
pub mod race;
mod rules;
mod service;
mod solution;
mod store;
mod wire;
mod writers;

pub use clerks::{OldClerk, Request};
pub use operator::{Job, Operator};
pub use service::{Setting, Sharded, Store, UNRELIABLE};
pub use solution::{Controller, Solution};
pub use writers::Writers;
