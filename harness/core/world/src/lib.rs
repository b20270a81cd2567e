//! A simulated world for the tests of any protocol. `labrun` runs such a test on many seeds, and explains its failures.
//!
//! ```text
//!   a story ──▶ World ──┬─▶ Group: servers S0, S1, ..., their disks and links ──▶ Program boots a server
//!                       │      crash, restart, partition, pause, ...              Monitor hears of each fault
//!                       ├─▶ Client: operations with deadlines
//!                       └─▶ Choices: which faults happen when a run is shrunk
//! ```
//!
//! ```ignore
//! let group = world.start_group("", 3, |env: Env| Arc::new(MyServer::new(env)) as Arc<dyn Running>);
//! group.crash(ServerId(0));
//! let client = world.client();
//! let end = client.end("S1");
//! if client.operation("a read", || end.call(&Read)) == Some(Ok(0)) {
//!     Failure::safety("a write was lost").observed("S1 answered 0").raise();
//! }
//! ```
//!
//! - [`World`] has the network and its conditions, random numbers, and what a report says about a run.
//! - [`Group`] has the faults of servers and links; [`Client`] performs operations.
//! - [`Failure`] is what a check found, and a [`Premise`] what must happen for a pass to count.
//! - [`choices`] and [`forced`] name the faults of a run, and [`recording`] keeps its events for a timeline.
//! - Out of scope: any protocol. `labtester` adds Raft's rules to a group.

#![expect(clippy::missing_panics_doc, reason = "a panic is how a run fails")]

pub mod choices;
pub mod client;
mod demand;
#[doc(hidden)]
pub mod fault;
#[doc(hidden)]
pub mod forced;
pub mod group;
mod hold_up;
mod measures;
#[doc(hidden)]
pub mod names;
#[doc(hidden)]
pub mod note;
mod premise;
#[doc(hidden)]
pub mod recording;
pub mod report;
pub mod task;
pub mod text;
#[doc(hidden)]
pub mod token;
#[doc(hidden)]
pub mod topic;
#[doc(hidden)]
pub mod view;
mod world;

pub use client::{Begun, Client};
#[doc(hidden)]
pub use demand::Demand;
pub use group::{Env, Group, Monitor, Program, Running};
#[doc(hidden)]
pub use hold_up::Gaps;
pub use labdisk::{Persister, ServerId, SnapshotWrite};
pub use measures::{Counts, Measures};
pub use premise::Premise;
pub use report::{Attachment, Failure, Verdict};
pub use world::{UNRELIABLE, World};
