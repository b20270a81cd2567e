//! Runs a local cluster of `raftd` processes and injects real faults into it. This crate implements `raftd cluster`
//! and the test runs behind `cargo test real`.
//!
//! ```text
//!  trial or page ──▶ Cluster ──signals──▶ S0 ──▶ proxy ──▶ S1 ...
//!                       ▲                 │
//!                       └──── events ─────┘   status, applied commands, panics
//! ```
//!
//! - [`Cluster`] starts, kills and pauses servers. A proxy on each link drops and delays messages.
//! - [`trial`] runs a schedule of faults and client commands, and checks the result.
//! - [`page`] serves a web page that shows the cluster and has buttons to inject faults.
//! - Out of scope: the server process itself (`labhost`), and generating schedules (`labstress`).

#![cfg(unix)]
#![expect(clippy::missing_errors_doc, reason = "errors are messages for the user")]

mod cluster;
mod folder;
pub mod page;
mod patience;
mod proxy;
mod state;
pub mod trial;

pub use cluster::{Cluster, Options};

/// Returns an unpredictable random number.
fn random() -> u64 {
    getrandom::u64().expect("the system has random numbers")
}
