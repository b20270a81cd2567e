//! A Raft without a lock: one `select!` loop owns all state, and everything else talks to it through channels.
//!
//! ```text
//!  start, get_state, snapshot ──▶ ┌──────┐ ──▶ a task for each call ──▶ its answer goes back to the loop
//!  requests of other servers ───▶ │ loop │
//!  alarm ───────────────────────▶ └──────┘ ──▶ queue ──▶ courier ──▶ ApplyMsg
//! ```
//!
//! - Its names are not the paper's: `Peer.Poll` asks for a vote, `Peer.Sync` carries entries, `Peer.Transfer`
//!   a snapshot, and a term is an epoch.
//! - Whenever the commit index advances, the leader sends all followers what they have not acknowledged.
//! - After a conflict, a follower asks for everything after its commit index.
//! - It has no `view`.

mod actor;
mod handle;
mod journal;
mod wire;

pub use handle::Raft;
pub use raftapi::*;
