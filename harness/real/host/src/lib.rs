//! Runs one server of the lab in a process, with TCP for its network and a file for its disk.
//!
//! ```text
//!  redis-cli ──resp──▶ Clerk ──▶ KvServer ──▶ Raft ──▶ Persister ──disk──▶ data/state
//!                        │          ▲          ▲
//!                        └──────────┴── wire ──┴──▶ the other servers
//! ```
//!
//! `Clerk`, `KvServer` and `Raft` are the lab's, unchanged. They run on labrt's real engine.
//!
//! - [`serve`] puts the parts together as a [`Config`] says, and reports [`Event`]s to its supervisor.
//! - [`wire`] carries labrpc's calls in [`frame`]s, over the connections of [`net`], with or without [`tls`].
//! - [`disk`] makes saves durable.
//! - [`resp`] is the protocol of clients, and [`http`] that of metrics.
//! - [`extended`] is what a solution with Lab 6 adds: reads outside the log, batches, and changes of membership.
//! - Out of scope: starting processes and injecting faults (`labreal`).

#![cfg(unix)]
#![expect(clippy::missing_errors_doc, reason = "errors are messages for the user")]

mod address;
mod budget;
mod caller;
mod clients;
mod command;
mod config;
pub mod disk;
mod executor;
pub mod extended;
pub mod frame;
#[cfg(test)]
mod fuzz;
pub mod http;
mod identity;
mod log;
mod members;
mod metrics;
pub mod net;
mod peers;
pub mod resp;
mod server;
mod socket;
mod status;
pub mod tls;
pub mod wire;

pub use address::Address;
pub use config::Config;
pub use server::{serve, serve_with};
pub use status::{Event, Status};
