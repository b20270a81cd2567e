//! Shards and configurations: which group of servers owns which keys.
//!
//! ```text
//!  key ──hash──▶ Shard ──Config──▶ GroupId ──Config──▶ names of servers
//!
//!                      shard   0  1  2  3  4  5  6  7  8  9 10 11
//!  config 1                   G1 G1 G1 G1 G1 G1 G1 G1 G1 G1 G1 G1
//!  config 2: G2 has joined    G2 G2 G2 G2 G2 G2 G1 G1 G1 G1 G1 G1
//!  config 3: G3 has joined    G3 G3 G2 G2 G2 G2 G3 G3 G1 G1 G1 G1
//! ```
//!
//! ```
//! use shardapi::{Config, GroupId, Move, Shard};
//!
//! let first = Config::first(vec!["G1.S0".to_owned()]);
//! let second = first.join(GroupId(2), vec!["G2.S0".to_owned()]);
//! assert_eq!(second.num, first.num.next());
//! assert_eq!(second.owner(Shard::of("k0")), GroupId(1));
//!
//! let moves = first.moves_to(&second);
//! assert_eq!(moves.len(), 6);
//! assert_eq!(moves[0], Move { shard: Shard(0), from: GroupId(1), to: GroupId(2) });
//!
//! // The configuration store holds strings.
//! assert_eq!(Config::decode(&second.encode()).unwrap(), second);
//! assert!(Config::decode("").is_err());
//! ```
//!
//! - [`Shard`], [`GroupId`] and [`ConfigNum`] identify a shard, a replica group and a
//!   configuration.
//! - [`Config`] assigns the shards to groups, and balances them when a group joins or leaves.
//! - Out of scope: RPCs, and moving shards between groups. You implement those in Lab 5.

mod config;
mod id;

pub use config::{Config, DecodeError, Move};
pub use id::{ConfigNum, GroupId, SHARDS, Shard};
