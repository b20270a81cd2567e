//! Your key/value service with versions, replicated by your `rsm`.
//!
//! ```text
//!            ┌─────────────── one server ───────────────┐
//!  Clerk ───▶│ KvServer ──submit──▶ Rsm ◀─────▶ Raft ◀─▶│◀─▶ other servers
//!    ▲       │    │                  │ apply            │
//!    └───────│◀───┴──── output ─── Store                │
//!            └──────────────────────────────────────────┘
//! ```
//!
//! | part | you write | in |
//! | --- | --- | --- |
//! | 4D | the state and its snapshots, the handlers, and the clerk | `store.rs`, `server.rs`, `clerk.rs` |
//!
//! - [`Clerk`] is a client, [`KvServer`] a server. The tests call their public methods, so keep the
//!   signatures. Everything else is yours.
//! - Your `rsm` must pass its tests first: `cargo test 4C`.

mod clerk;
mod message;
mod server;
mod store;

pub use clerk::Clerk;
pub use kvapi::{KvClerk, PutError, Version, Versioned};
pub use server::KvServer;
