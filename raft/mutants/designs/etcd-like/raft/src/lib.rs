//! A careful Raft, organized like etcd's: a state machine without I/O, and a thin layer that drives it.
//!
//! ```text
//!  tick, request, reply, proposal ──▶ Core ──▶ save what has changed ──▶ send the outbox, wake the applier
//! ```
//!
//! - The leader probes a follower until their logs match, and then sends each entry once (`progress.rs`).
//! - Heartbeats have no entries and cannot be rejected. They are also sent whenever the commit index advances.
//! - A rejection names the follower's last entry that could still match.
//! - A leader steps down if no majority has answered for one election timeout (check-quorum). There is no pre-vote.
//! - It has no `view`.

mod core;
mod log;
mod message;
mod node;
mod progress;

pub use node::Raft;
pub use raftapi::*;
