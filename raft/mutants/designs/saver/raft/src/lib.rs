//! Raft with an `RwLock`, one replicator per peer, an atomic commit index and a thread that batches saves.

mod apply;
mod election;
mod log;
mod message;
mod persist;
mod raft;
mod replication;
mod state;

pub use raft::Raft;
pub use raftapi::*;
