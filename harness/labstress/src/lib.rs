//! Stress tests, whose scenarios are generated from a seed or found by a search.
//!
//! - [`generated`] implements each lab part's graded `generated_runs` test. Such a test consists of many short runs.
//! - [`SlowDisks`] is a step of 3C and 3D. The other modules are internal, and their tests are worth no points.
//! - `faults` has the fault injector, which both `generated` and `torture` use.
//! - `torture` injects all kinds of faults together, at random.
//! - `search` tries every combination of a few faults.
//! - `real` runs servers as real processes, and replays the faults of those runs in the simulation.
//!
//! # Generated runs
//!
//! In `generated/`, `setting.rs` derives a run's configuration from the seed, `scenes/` contains the fault sequences
//! (*scenes*), and `ending.rs` makes the final checks. `other_service.rs` makes these runs available to other labs.
//!
//! Some runs of Labs 3 and 6 are *chains* (`chain.rs`): each scene is cut short, and the next starts before the cluster
//! has recovered. In the *stepped* runs of Lab 3 (`stepped/`), the network holds back every message until the scene
//! delivers it.
//!
//! A crash between two saves can leave a server's disk in a bad state. The bug nearly always stays hidden, because the
//! other servers outvote that server. Parts 3C and 3D therefore also test such a disk in a separate run, in which the
//! disk's server has the deciding vote.
//!
//! # Hunts
//!
//! A hunt fuzzes for rare bugs. At an event, it may force a fault, called a *choice*. The table below lists the choices
//! (`search/scope.rs`). Each run enables only some kinds of choices, so that leaders often last long enough for their
//! delayed messages to arrive. The seed determines the number of servers, how often they take snapshots, and which
//! components are slow.
//!
//! | event | choices |
//! | --- | --- |
//! | a new message is sent | drop or delay it; make the receiver time out; isolate the sender; break the link in one direction; delay all of the receiver's messages; submit a command |
//! | a server saves, or its reply arrives | crash, restart or isolate the server |
//! | an entry is applied | crash, restart or isolate the server; stall the service; check the other servers' disks for the entry |
//! | an isolated server that has fallen behind saves, or exchanges a message with a client | reconnect the server |
//! | a task has released a lock, and is about to use a lock or a channel | preempt the task while other messages are handled |
//!
//! Some runs make their choices at random, and some target the messages and saves that led to the first commit. The
//! rest replay the choices that led to a rarely reached state. States are identified in two ways: an *outline*
//! (`state.rs`) describes one event, and a *shape* (`shape.rs`) describes how the servers' logs differ.
//!
//! `Scope::choices` decides which choices an event offers, and `search/explorer.rs` implements them. To explore a new
//! fault, add a variant to `labworld`'s `Choice`, or offer an existing choice at more events. The reference solution
//! must still pass, and `make methods` should find a buggy Raft that only the new fault exposes.

#![cfg_attr(
    not(feature = "kv"),
    allow(dead_code, rustdoc::broken_intra_doc_links, reason = "the full build checks these")
)]

#[cfg(test)]
mod fault_tests;
mod faults;
pub mod generated;
#[cfg(feature = "kv")]
#[doc(hidden)]
pub mod real;
#[doc(hidden)]
pub mod search;
#[doc(hidden)]
pub mod torture;

pub use faults::durability::slow_disks::SlowDisks;

/// A task may be preempted between critical sections only in source files whose path contains this string. The string
/// matches both the `raft` and the `kvraft` crate.
const PREEMPTED_SOURCES: &str = "raft/src";
