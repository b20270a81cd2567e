//! A key/value server with versions, and a lock on it: the reference implementation. Students
//! replace it with their own.
//!
//! ```text
//!  Lock ──get, put──▶ Clerk ──request, until it is answered──▶ KvServer
//!                       ▲                                         │
//!                       └───────── reply, which may be lost ──────┘
//! ```
//!
//! ```
//! use kvsrv::{Clerk, KvClerk, KvServer, PutError, Version};
//! use labrpc::Network;
//! use labrt::{node::Node, sim};
//!
//! let outcome = sim::run(sim::Config::with_seed(7), || {
//!     let network = Network::new();
//!     network.serve(&Node::new("S0"), KvServer::new().service());
//!     let clerk = Clerk::new(network.client_end(&Node::new("C0"), "S0"));
//!
//!     assert_eq!(clerk.put("colour", "blue", Version::ABSENT), Ok(()));
//!     let read = clerk.get("colour").expect("the key exists");
//!     assert_eq!(clerk.put("colour", "green", read.version), Ok(()));
//!
//!     // That version has been replaced.
//!     assert_eq!(clerk.put("colour", "red", read.version), Err(PutError::WrongVersion));
//! });
//! outcome.result.expect("no panic, no deadlock");
//! ```
//!
//! In reading order:
//!
//! - [`KvServer`] stores the keys in memory. It knows nothing about its clients.
//! - [`Clerk`] is a client: it resends requests until they are answered.
//! - [`Lock`] is a lock that clients share, built on get and put alone.
//! - Out of scope: crashes of the server, and of a client that holds a lock.

mod clerk;
mod lock;
mod message;
mod server;

pub use clerk::Clerk;
pub use kvapi::{KvClerk, PutError, Version, Versioned};
pub use lock::Lock;
pub use server::KvServer;
