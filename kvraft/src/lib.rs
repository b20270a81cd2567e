//! A key/value service on Raft: the reference implementation. Students replace it with their own.
//!
//! A [`Clerk`] sends each get, put and append to the leader's [`KvServer`], which replies once Raft has committed the
//! operation. Every operation is linearizable, and a write takes effect once, however often it is retried.
//!
//! ```text
//!            ┌──────────────────────── one server ────────────────────────┐
//!  Clerk ───▶│ KvServer ──submit──▶ Rsm ──start──▶ Raft ◀──entries──────▶ │◀─▶ other servers
//!    ▲       │    wait until its entry              │                     │
//!    │       │    was applied                       ▼ committed, in order │
//!    └───────│◀── result ── KvState, sessions ◀─ apply loop ──▶ snapshot  │
//!            └────────────────────────────────────────────────────────────┘
//! ```
//!
//! ```
//! use std::sync::Arc;
//!
//! use kvraft::{Clerk, KvServer};
//! use labrpc::Network;
//! use labrt::{node::Node, sim};
//! use raft::Persister;
//!
//! let outcome = sim::run(sim::Config::with_seed(7), || {
//!     let network = Network::new();
//!     let ends = |from: &Node| (0..3).map(|to| network.client_end(from, &format!("S{to}"))).collect();
//!     let nodes: Vec<Node> = (0..3).map(|me| Node::new(&format!("S{me}"))).collect();
//!     for (me, node) in nodes.iter().enumerate() {
//!         let disk = Arc::new(Persister::new());
//!         let server = node.run(|| KvServer::new(ends(node), me, disk, None)).expect("not killed");
//!         network.serve(node, server.service());
//!     }
//!
//!     let mut clerk = Clerk::new(ends(&Node::new("client")));
//!     clerk.put("colour", "blue");
//!     clerk.append("colour", "green");
//!     assert_eq!(clerk.get("colour"), "bluegreen");
//!     assert_eq!(clerk.get("size"), "");
//!
//!     // One of three servers crashes: nothing is lost, and nothing is executed twice.
//!     network.remove("S0");
//!     nodes[0].kill();
//!     clerk.append("colour", "ish");
//!     assert_eq!(clerk.get("colour"), "bluegreenish");
//! });
//! outcome.result.expect("no panic, no deadlock");
//! ```
//!
//! In reading order:
//!
//! - [`Clerk`] is a client: it finds the leader, and retries requests that may have been lost.
//! - [`KvServer`] is a server: the keys and values of `state.rs`, replicated by [`rsm`].
//! - [`rsm`] is the layer between Raft and any service: it waits for entries, filters duplicates and takes snapshots.
//! - `extras.rs` is not part of Lab 4: it has what `raftd` uses if the Raft has the extensions of Lab 6.
//!
//! A get goes through the log like a put, so it is linearizable. `ReadIndex` (section 6.4 of Ongaro's
//! dissertation) would avoid the log entry, but not the round trip to a majority.

mod clerk;
mod extras;
mod message;
pub mod rsm;
mod server;
mod state;

pub use clerk::Clerk;
pub use server::KvServer;
