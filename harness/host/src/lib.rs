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
//! - Out of scope: starting processes and injecting faults (`labreal`).

#![expect(clippy::missing_errors_doc, reason = "errors are messages for the user")]

mod address;
mod clients;
mod config;
pub mod disk;
pub mod frame;
#[cfg(test)]
mod fuzz;
pub mod http;
mod log;
pub mod net;
pub mod resp;
mod server;
mod socket;
mod status;
pub mod tls;
pub mod wire;

pub use address::Address;
pub use config::Config;
pub use server::serve;
pub use status::{Event, Status};
