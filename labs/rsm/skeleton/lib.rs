//! Your layer between Raft and any state machine.
//!
//! ```text
//!  submit(op) ──────start──────▶ Raft ◀──────snapshot──────┐
//!     ▲ waits                     │ committed, in order    │ if the log is long
//!     │                           ▼                        │
//!     └──────────output─────── apply loop ──apply(op)──▶ StateMachine
//! ```
//!
//! | part | you write | in |
//! | --- | --- | --- |
//! | 4C | `submit`, the apply loop, and snapshots | `server.rs` |
//!
//! - [`StateMachine`] is what a service implements, and [`Rsm`] replicates it. The tests and later
//!   labs use both, so keep `machine.rs` and the signatures of `Rsm`. Everything else is yours.
//! - This layer does not filter duplicates: an operation that is submitted twice is executed twice.
//! - Your Raft must pass the tests of Lab 3 first: `cargo test 3A`, ..., `3D`.

mod machine;
mod server;

pub use machine::{StateMachine, SubmitError};
pub use server::Rsm;
