//! Your sharded key/value service, built on your `rsm`.
//!
//! ```text
//!                    ┌── configuration store ──┐
//!         ┌──query──▶│ keys of your choice     │◀─────get, put──────┐
//!         │          └─────────────────────────┘                    │
//!       Clerk                                                   Controller
//!         │          ┌── G1 ──┐       ┌── G2 ──┐                    │
//!         └─get,put─▶│ shards │       │ shards │◀─freeze, install,──┘
//!                    │ on rsm │       │ on rsm │  delete
//!                    └────────┘       └────────┘
//! ```
//!
//! | part | you write | in |
//! | --- | --- | --- |
//! | 5A | groups, a controller that moves shards, and a clerk that follows them | all files |
//! | 5B | a new controller finishes the change of one that failed | `controller.rs` |
//! | 5C | several controllers at the same time | `controller.rs` |
//!
//! - The tests call the public methods of [`ShardServer`], [`Controller`] and [`Clerk`], so keep
//!   their signatures. Everything else is yours, the RPCs included.
//! - The crate `shardapi` has [`Config`], [`Shard`] and their helpers. Read it first.
//! - Labs 2, 4C and 4D must pass their tests first, unless their crates are supplied.

mod clerk;
mod controller;
mod group;
mod message;
mod server;
mod shards;

pub use clerk::Clerk;
pub use controller::Controller;
pub use kvapi::{KvClerk, PutError, Version, Versioned};
pub use server::ShardServer;
pub use shardapi::{Config, ConfigNum, GroupId, Shard};
