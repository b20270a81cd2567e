//! A second correct design, which shares no decision with the reference that the tests could rely on.
//!
//! - A group has one RPC. A step of a move carries all shards between two groups, and groups are
//!   called in parallel.
//! - Handlers share the state with `rsm` behind a lock, as in Go, and refuse some requests early.
//! - A table of duplicates moves with each shard, so no put ends with `Maybe`.
//! - The store has a key for each number. Shards are deleted after their change is published, and a
//!   controller that has lost helps the winner.
//! - The clerk queries before every attempt.

mod clerk;
mod controller;
mod server;
mod wire;

pub use clerk::Clerk;
pub use controller::Controller;
pub use kvapi::{KvClerk, PutError, Version, Versioned};
pub use server::ShardServer;
pub use shardapi::{Config, ConfigNum, GroupId, Shard};
