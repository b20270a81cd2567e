//! Lab 2: a key/value server with versions (part 2A), and a lock on it (part 2B).
//!
//! ```text
//!  Lock ──get, put──▶ Clerk ──request, until it is answered──▶ KvServer
//!                       ▲                                         │
//!                       └───────── reply, which may be lost ──────┘
//! ```
//!
//! You may add, change and delete files, and anything in them that is private. Keep the public items as they
//! are, since the tests use them.
//!
//! - `message.rs`: the RPCs.
//! - `server.rs`: [`KvServer`], which stores the keys in memory.
//! - `clerk.rs`: [`Clerk`], a client of the server. [`KvClerk`] specifies its operations.
//! - `lock.rs`: [`Lock`].

mod clerk;
mod lock;
mod message;
mod server;

pub use clerk::Clerk;
pub use kvapi::{KvClerk, PutError, Version, Versioned};
pub use lock::Lock;
pub use server::KvServer;
