//! The design `replicators` with all of Lab 6. Where the lab leaves a choice, it differs from the reference:
//!
//! - Voters change one at a time, and a larger change is refused.
//! - A leader appends a no-op only when a read or a change needs one, so `Raft::new` has all extensions as well.
//! - Pre-vote is an RPC of its own, and the quorum is checked once per election timeout.
//! - A second transfer replaces the first. After a failed one, the leader may step down.
//! - A leader that is removed hands over to a voter.

mod election;
mod members;
mod peer;
mod read;
mod replicator;
mod rpc;
mod state;
mod transfer;

pub use peer::Raft;
pub use raftapi::*;
