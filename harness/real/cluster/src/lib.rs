//! A cluster of `raftd` processes on this machine, with real faults.
//!
//! ```text
//!  trial or page ──▶ Cluster ──signals──▶ S0 ──▶ proxy ──▶ S1 ...
//!                       ▲                 │
//!                       └──── events ─────┘   status, applied commands, panics
//! ```
//!
//! - [`Cluster`] starts, kills and pauses servers. A proxy on each link loses and delays messages.
//! - [`trial`] follows a schedule of faults and commands, and checks the result.
//! - [`page`] shows a cluster in a browser, with buttons for faults.
//! - Out of scope: what happens inside a process (`labhost`), and drawing schedules (`labstress`).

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

/// Returns a number that nobody can guess.
fn random() -> u64 {
    getrandom::u64().expect("the system has random numbers")
}
