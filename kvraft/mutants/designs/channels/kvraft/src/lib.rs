//! A key/value service with a channel for each log index that a request waits for.
//!
//! ```text
//!  Get, PutAppend ──start──▶ Raft ──▶ applier ──▶ the channel at that index ──▶ reply
//! ```
//!
//! Reads go through the log. A request gives up after a fixed time, and the clerk then asks the next server.

mod client;
mod common;
mod server;

pub use client::Clerk;
pub use server::KvServer;
