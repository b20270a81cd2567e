//! A Raft with one long-running task for each peer, the replicator, which sends entries one call at a time.
//!
//! ```text
//!  start ──signal──▶ replicator ──▶ one round, and another while the peer is behind
//!  heartbeat timer ──▶ a task for each peer ──▶ one round
//! ```
//!
//! - Each replicator has a condition variable and a mutex of its own. It keeps the mutex during its calls, which is
//!   harmless, because no other task wants it.
//! - The methods are called `Raft.RequestVoteHandler` and so on.
//! - A rejection has the conflicting term and its first index. A request that begins before the snapshot is
//!   rejected as well, with the index after the snapshot.
//! - It has no `view`.

mod peer;
mod replicator;
mod rpc;
mod state;

pub use peer::Raft;
pub use raftapi::*;
