//! Server IDs and persistent storage, for servers of any protocol.
//!
//! - [`ServerId`] identifies a server among its peers.
//! - [`Persister`] is a simulated disk that saves atomically and survives crashes.
//! - [`Env`] passes both to a server's start function, which returns a [`Running`] server.
//! - [`harness`] lets the harness observe saves and pass a disk on to a restarted server.
//!
//! Files, directories and torn writes are out of scope. `labfs` simulates them.

pub mod harness;
mod persister;
mod server;

use std::fmt;

use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

pub use persister::{Persister, SnapshotWrite};
pub use server::{Env, Running};

/// A server's index in the list of peers. The list has the same order on every server.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Default,
    Serialize,
    Deserialize,
    Encode,
    Decode,
)]
pub struct ServerId(pub usize);

impl fmt::Display for ServerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "S{}", self.0)
    }
}
