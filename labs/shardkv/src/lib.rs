//! A sharded key/value service: the reference implementation. Students replace it with their own.
//!
//! ```text
//!                    ┌── configuration store ──┐
//!         ┌──query──▶│ current, next           │◀──record, publish──┐
//!         │          └─────────────────────────┘                    │
//!       Clerk                                                   Controller
//!         │          ┌── G1 ──┐       ┌── G2 ──┐                    │
//!         └─get,put─▶│ shards │       │ shards │◀─freeze, install,──┘
//!                    │ on rsm │       │ on rsm │  delete
//!                    └────────┘       └────────┘
//! ```
//!
//! ```
//! use std::sync::Arc;
//!
//! use labrpc::Network;
//! use labrt::{node::Node, sim};
//! use shardkv::{Clerk, Config, Controller, GroupId, KvClerk, ShardServer, Version};
//!
//! let outcome = sim::run(sim::Config::with_seed(7), || {
//!     let network = Network::new();
//!     network.serve(&Node::new("store"), kvsrv::KvServer::new().service());
//!     let start_group_of_one = |group: GroupId| {
//!         let name = format!("{group}.S0");
//!         let node = Node::new(&name);
//!         let peers = vec![network.client_end(&node, &name)];
//!         let server = node.run(|| ShardServer::new(peers, group, 0, Arc::default(), None));
//!         network.serve(&node, server.expect("not killed").service());
//!         vec![name]
//!     };
//!     let dialer = network.dialer(&Node::new("C0"));
//!     let connect = || Controller::new(dialer.clone(), Arc::new(kvsrv::Clerk::new(dialer.end("store"))));
//!
//!     let controller = connect();
//!     controller.init_config(&Config::first(start_group_of_one(GroupId(1))));
//!     let clerk = Clerk::new(dialer.clone(), connect());
//!     let _ = clerk.put("colour", "blue", Version::ABSENT);
//!
//!     // G2 replaces G1, which is then shut down. The clerk follows its key.
//!     controller.change_config_to(&controller.query().join(GroupId(2), start_group_of_one(GroupId(2))));
//!     controller.change_config_to(&controller.query().leave(GroupId(1)));
//!     network.remove("G1.S0");
//!     assert_eq!(clerk.get("colour").expect("the key exists").value, "blue");
//! });
//! outcome.result.expect("no panic, no deadlock");
//! ```
//!
//! One rule makes this safe: **at most one group serves a shard at any time**. A move freezes the
//! shard at its old owner before it installs it at the new one, and each step carries the number of
//! its configuration, so a group can ignore steps that it has seen or that are out of date.
//!
//! In reading order:
//!
//! - `message.rs`: the five RPCs of a group.
//! - `shards.rs`: a group's replicated state, and the rules for the steps of a move.
//! - [`ShardServer`] submits every request to `rsm`.
//! - `group.rs`: how a client finds the leader of a group.
//! - [`Controller`] changes the configuration, and finishes changes that others have begun.
//! - [`Clerk`] is a client, which follows the shards.
//! - Out of scope: changing the servers of a group, and operations on several keys.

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
