//! Runs one server as a real process, which communicates over TCP and persists its state
//! to a file. This crate implements `raftd serve`, and the disk and network of `raftlab::real`.
//!
//! ```text
//!  redis-cli ──resp──▶ Clerk ──▶ KvServer ──▶ Raft ──▶ Persister ──disk──▶ data/state
//!                        │          ▲          ▲
//!                        └──────────┴── wire ──┴──▶ the other servers
//! ```
//!
//! `Clerk`, `KvServer` and `Raft` come unmodified from the lab solution. They run on the real
//! engine of `labrt` instead of the simulator.
//!
//! - [`serve`] starts a server from a [`Config`], and reports [`Event`]s to the supervising
//!   process.
//! - [`process`] and [`Host`] are the parts of it that serve any service.
//! - [`wire`] sends `labrpc` calls as [`frame`]s over [`net`] connections, optionally using
//!   [`tls`].
//! - [`disk`] writes Raft's persistent state and snapshots to disk. `data` stops a server that has
//!   lost some of it, `acceptance` refuses a copy, and `recovery` rebuilds a cluster from one folder.
//! - [`resp`] implements the Redis protocol for clients, and [`http`] serves the metrics.
//! - [`extended`] supports Lab 6 solutions: reads that bypass the log, batches and membership
//!   changes.
//! - Out of scope: starting processes and injecting faults (`labreal`).

#![cfg(unix)]
#![expect(clippy::missing_errors_doc, reason = "errors are messages for the user")]

mod acceptance;
mod address;
mod budget;
mod caller;
mod clients;
mod command;
mod config;
mod data;
mod departures;
pub mod disk;
mod executor;
pub mod extended;
pub mod frame;
#[cfg(test)]
mod fuzz;
mod host;
pub mod http;
mod identity;
mod init;
mod log;
mod members;
mod metrics;
pub mod net;
mod peers;
mod positions;
pub mod process;
pub mod recovery;
pub mod resp;
mod role;
mod server;
mod socket;
mod status;
mod tcp;
pub mod tls;
mod uploads;
pub mod wire;

pub use address::Address;
pub use config::{Config, read_toml};
pub use host::Host;
pub use init::{init, init_unchecked};
pub use log::TOPIC;
pub use server::serve;
pub use status::{Event, Status};
