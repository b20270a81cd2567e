//! A key/value service in another common design, KB2: writes go through the log, and most reads do not.
//!
//! ```text
//!  write ──start──▶ Raft ──▶ apply loop ──▶ the request that waits at that index
//!  read  ──▶ a majority confirms that it knows of no later term ──▶ the state at that time
//! ```
//!
//! For a read, the leader asks the other servers (`ReadIndex`, section 6.4 of Ongaro's dissertation); `reads.rs`
//! explains why that is enough, and when a read goes through the log. Each request that waits for an entry has its
//! own channel, found by the entry's index. The other files are organized as in the hand-out.
//!
//! - [`Clerk`] is a client, [`KvServer`] a server.

mod clerk;
mod message;
mod reads;
mod server;
mod state;

pub use clerk::Clerk;
pub use server::KvServer;
