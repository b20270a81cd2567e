//! The tester for Lab 6. It extends the Raft tester ([`labtester`]) with operations and checks for
//! pre-vote, leadership transfer, reads and membership changes.
//!
//! `raftext-lab` connects it to the `raft` crate, and documents the API that tests use.
//!
//! - [`lab`] declares a test, and passes an [`ExtCluster`] to its scenario.
//! - The cluster's methods are grouped by part: `leaders` (6A), `transfers` (6B), `reads` and
//!   `service` (6C), and `membership`, `configurations` and `majorities` (6D). All parts use
//!   `faults`.
//! - `tenure` runs in every scenario. It checks that a leader steps down only for a valid reason, using the RPC timings
//!   that `round_trips` records.
//! - [`premises`] lists the coverage conditions: what a graded test must observe for a pass to
//!   count. `ending` runs the final checks after each graded scenario.
//! - `explanations` extends Lab 3's failure reports with causes that are specific to Lab 6. `tracks` draws
//!   membership and leases in the timeline.
//! - `contexts` varies the state in which followers enter a scenario.
//! - [`generated`] builds random runs from a seed.
//!
//! The tester does not depend on the names or contents of messages, or on the internals of the Raft under test.

mod cluster;
mod configurations;
mod contexts;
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
pub mod server;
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
