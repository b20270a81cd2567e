//! A Raft that is driven by two timers, which are reset rather than checked.
//!
//! ```text
//!  election timer  ──▶ a task for each RequestVote
//!  heartbeat timer ──▶ a task for each AppendEntries or InstallSnapshot
//!        ▲
//!      start moves it forward
//! ```
//!
//! - Each AppendEntries has all entries that the follower has not acknowledged, and any number is in flight.
//! - Tasks for calls are spawned with the lock held.
//! - A rejection has the three numbers of MIT's lecture: `x_term`, `x_index` and `x_len`.
//! - It has a full `view`.

mod append;
mod raft;
mod snapshot;
mod vote;

pub use raft::Raft;
pub use raftapi::*;
