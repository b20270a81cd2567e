//! The vocabulary of Lab 6's tests: the tester of Raft ([`labtester`]), with what this lab adds.
//!
//! ```text
//!   a story (tests/lab6) ─▶ ExtCluster ─▶ Cluster: faults, commands, and the rules of Lab 3
//!                               │            ▲ every entry, as a command
//!         transfers, reads,     ▼            │
//!         changes ─────────▶ Raft::with_options ─▶ configurations ─▶ their own rules
//! ```
//!
//! ```ignore
//! let lab = lab("6D", "a dead server is replaced").worth(2, &[NEW_VOTERS_DECIDE]);
//! lab.servers(4).voters(3).run(|cluster| {
//!     let dead = cluster.expect_calm();
//!     cluster.crash(dead);
//!     cluster.expect_members(&cluster.all_but(&[dead]), &[]);
//! });
//! ```
//!
//! - [`lab`] declares a test, and gives its story an [`ExtCluster`].
//! - Its methods are in one file for each part: `leaders`, `transfers`, `reads` with `service`, and
//!   `membership` with `configurations` and `majorities`. `faults` has what all parts use.
//! - `tenure` checks in every story that no leader goes without a reason, given the `round_trips`.
//! - A graded test names its [`premises`], and its story is followed by the `ending`.
//! - `explanations` adds this lab's causes to the failures of Lab 3, and `tracks` draws members and
//!   leases in the timeline.
//! - [`generated`] has the runs that a seed makes up.
//! - Out of scope: the names and contents of messages, and the internals of any Raft.

mod cluster;
mod configurations;
mod ending;
mod explanations;
mod faults;
pub mod generated;
pub mod hints;
mod lab;
mod leaders;
mod majorities;
mod membership;
pub mod premises;
mod reads;
mod round_trips;
mod server;
mod service;
mod tenure;
mod tracks;
mod traffic;
mod transfers;

pub use cluster::{ExtCluster, Repeated, TIMEOUT};
pub use faults::Drift;
pub use lab::{Lab, lab};
pub use leaders::HEARTBEAT;
pub use membership::{add_learner, configuration};
pub use reads::INSTANTLY;
pub use service::Clients;
pub use transfers::{PROMPT_TRANSFER, SLOW_TRANSFER};
