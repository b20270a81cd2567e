//! Your implementation of Raft.
//!
//! ```text
//!                 ┌──────────────────── one server ────────────────────┐
//!  start ────────▶│ raft.rs ──lock──▶ State: all mutable data          │──calls──▶ other servers
//!  ApplyMsg ◀─────│    ▲                │ election.rs, replication.rs, │◀─requests─
//!  snapshot ─────▶│  tasks              │ snapshot.rs                  │
//!                 │                     └──▶ persist.rs ──▶ Persister  │
//!                 └────────────────────────────────────────────────────┘
//! ```
//!
//! Keep the [extended Raft paper](https://raft.github.io/raft.pdf) open while you read this; §5.2 is
//! its section 5.2. The code compiles, spawns its tasks and answers RPCs, but panics at a `todo!`
//! wherever something is left for you to write. `cargo test 3A` lists the `todo!`s of part 3A.
//!
//! | part | you write | in | sections |
//! | --- | --- | --- | --- |
//! | 3A | elections and heartbeats | `election.rs`, `replication.rs` | 5.1, 5.2 |
//! | 3B | the log: commands, agreement, applying | `replication.rs`, `election.rs`, `raft.rs` | 5.3, 5.4 |
//! | 3C | saving the state that survives a crash | `persist.rs` | Figure 2 |
//! | 3D | snapshots | `snapshot.rs`, `replication.rs`, `persist.rs` | 7 |
//!
//! Most parts also add fields in `state.rs` and `message.rs`.
//!
//! - [`Raft`] is the public interface. The tests call its methods, so keep their signatures. The types
//!   that it shares with the tests are in [`raftapi`].
//! - Everything else is yours: add fields, messages, methods, tasks and files, and delete what you
//!   do not need. Use `std`, `parking_lot`, `crossbeam_channel` and `rand` as usual: the tests simulate them.
//!
//! # Two habits that save hours
//!
//! Methods of `State` run with the lock held, so they must never wait, except for the disk in `persist`.
//! They follow the rules of Figure 2. Methods of `Shared` acquire the lock briefly, through `event`, and
//! never hold it while they call another server, send on a channel, or sleep.
//!
//! Anything can change while a call is in flight. When the reply arrives, handle a newer term first. Then
//! check that the reply still matters: this server must still be in the term, and have the role, in which
//! it sent the request.

mod election;
// lab 6: from here
mod extensions;
// lab 6: to here
mod message;
mod persist;
mod raft;
mod replication;
mod snapshot;
mod state;

pub use raft::Raft;
pub use raftapi::*;
