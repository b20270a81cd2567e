//!
//! Files, directories and torn writes are out of scope. `labfs` simulates them.

pub mod harness;
mod persister;

use std::fmt;

use serde::{Deserialize, Serialize};

pub use persister::{Persister, SnapshotWrite};

/// A server's index in the list of peers. The list has the same order on every server.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub struct ServerId(pub usize);

impl fmt::Display for ServerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "S{}", self.0)
    }
}
