//! The key/value service with versions, replicated by `rsm`: the reference implementation. Students
//! replace it with their own.
//!
//! ```text
//!            ┌─────────────── one server ───────────────┐
//!  Clerk ───▶│ KvServer ──submit──▶ Rsm ◀─────▶ Raft ◀─▶│◀─▶ other servers
//!    ▲       │    │                  │ apply            │
//!    └───────│◀───┴──── output ─── Store                │
//!            └──────────────────────────────────────────┘
//! ```
//!
//! ```
//! use std::sync::Arc;
//!
//! use kvrsm::{Clerk, KvClerk, KvServer, Version};
//! use labrpc::Network;
//! use labrt::{node::Node, sim};
//!
//! let outcome = sim::run(sim::Config::with_seed(7), || {
//!     let network = Network::new();
//!     let names = ["S0", "S1", "S2"];
//!     let ends = |from: &Node| names.map(|to| network.client_end(from, to)).to_vec();
//!     let nodes = names.map(Node::new);
//!     for (me, node) in nodes.iter().enumerate() {
//!         let server = node.run(|| KvServer::new(ends(node), me, Arc::default(), None));
//!         network.serve(node, server.expect("not killed").service());
//!     }
//!
//!     // The clerk resends until there is a leader, so even this put may end with `Maybe`.
//!     let clerk = Clerk::new(ends(&Node::new("C0")));
//!     let _ = clerk.put("colour", "blue", Version::ABSENT);
//!
//!     // One of three servers crashes, and nothing is lost.
//!     network.remove("S0");
//!     nodes[0].kill();
//!     let read = clerk.get("colour").expect("the key exists");
//!     assert_eq!((read.value.as_str(), read.version), ("blue", Version(1)));
//! });
//! outcome.result.expect("no panic, no deadlock");
//! ```
//!
//! In reading order:
//!
//! - `store.rs`: the keys, and what an operation does to them. It knows nothing about replication.
//! - [`KvServer`] submits every request, gets included: only the log shows that it still leads.
//! - [`Clerk`] is a client: it finds the leader, and resends requests until they are answered.

mod clerk;
mod message;
mod server;
mod store;

pub use clerk::Clerk;
pub use kvapi::{KvClerk, PutError, Version, Versioned};
pub use server::KvServer;
