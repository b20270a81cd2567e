//! What every server has, whatever its protocol: an id among its peers, and a disk that survives its crashes.

pub mod harness;
mod persister;

use std::fmt;

use serde::{Deserialize, Serialize};

pub use persister::{Persister, SnapshotWrite};

/// The index of a server among the peers, which all servers list in the same order.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub struct ServerId(pub usize);

impl fmt::Display for ServerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "S{}", self.0)
    }
}
