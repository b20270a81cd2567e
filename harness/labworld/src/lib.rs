//! Simulated servers, clients and faults for testing any distributed protocol.
//!
//! A test is a *scenario*: a function that starts servers in a [`World`], injects faults and checks
//! the outcome. `labrun` runs a scenario on many seeds and reports its failures. It can also
//! *shrink* a failing run, by rerunning it with some faults and operations omitted.
//!
//! ```text
//!   scenario ──▶ World ──┬─▶ Group: servers, disks and links ──▶ Program boots a server
//!                        │   crash, restart, partition, ...      Monitor observes faults
//!                        ├─▶ Client: operations with deadlines
//!                        └─▶ Choices: which faults are kept when a run is shrunk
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
//! - [`World`] owns the network, provides random numbers, and collects data for the report.
//! - [`Group`] is a set of servers, with methods that inject server and link faults.
//! - [`Client`] performs operations and enforces their deadlines.
//! - [`Failure`] describes a failed check.
//! - [`Premise`] is a coverage condition: something that must happen for a pass to count.
//! - [`choices`] and [`forced`] give faults stable names, and [`recording`] captures events for the
//!   timeline.
//! - Out of scope: protocol-specific checks. `labtester` adds Raft's checks to a group.

#![expect(clippy::missing_panics_doc, reason = "a panic is how a run fails")]

mod bandwidth;
pub mod choices;
pub mod client;
mod clocks;
#[doc(hidden)]
pub mod fault;
#[doc(hidden)]
pub mod fields;
#[doc(hidden)]
pub mod forced;
pub mod group;
mod hold_up;
mod measures;
mod moments;
#[doc(hidden)]
pub mod names;
#[doc(hidden)]
pub mod note;
mod outage;
mod premise;
#[doc(hidden)]
pub mod recording;
pub mod report;
mod requirement;
#[doc(hidden)]
pub mod retries;
mod stalls;
pub mod task;
pub mod text;
#[doc(hidden)]
pub mod token;
#[doc(hidden)]
pub mod topic;
#[doc(hidden)]
pub mod view;
mod world;

pub use bandwidth::BandwidthLimit;
pub use client::{Begun, Client};
pub use group::{Env, Group, Monitor, Program, Running};
#[doc(hidden)]
pub use hold_up::Gaps;
pub use labdisk::{Persister, ServerId, SnapshotWrite};
pub use measures::{Counts, Measures};
#[doc(hidden)]
pub use outage::LONG_OUTAGE;
pub use premise::Premise;
pub use report::{Attachment, Failure, Verdict};
pub use requirement::Requirement;
pub use world::{UNRELIABLE, World};
