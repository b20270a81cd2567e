//! A key/value service that polls: a request sleeps, and looks whether its client's operation has been executed.
//!
//! ```text
//!  Command ──start──▶ Raft ──▶ apply loop, a batch at a time ──▶ results, by client ◀── the request looks
//! ```
//!
//! A request does not care at which index its operation is executed. It gives up when the term changes, or
//! after a fixed time.

mod clerk;
mod server;

pub use clerk::Clerk;
pub use server::KvServer;
