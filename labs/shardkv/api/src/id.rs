use std::fmt;

use bincode::{Decode, Encode};
use serde::{Deserialize, Serialize};

/// The number of shards. It never changes.
pub const SHARDS: usize = 12;

/// A set of keys that is served by one group, and moves as a whole. Numbered from 0 to [`SHARDS`] - 1.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, Encode, Decode,
)]
pub struct Shard(pub usize);

impl Shard {
    /// Returns the shard of a key: its 32-bit FNV-1a hash, modulo [`SHARDS`].
    pub fn of(key: &str) -> Shard {
        let mut hash: u32 = 0x811c_9dc5;
        for byte in key.bytes() {
            hash = (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
        }
        Shard(hash as usize % SHARDS)
    }

    /// Returns all shards, in order.
    pub fn all() -> impl Iterator<Item = Shard> {
        (0..SHARDS).map(Shard)
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "shard {}", self.0)
    }
}

/// Identifies a replica group: a fixed set of servers that share one Raft log. A group that has
/// left may rejoin later, with the state that its servers had persisted.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, Encode, Decode,
)]
pub struct GroupId(pub u64);

impl GroupId {
    /// The group that owns all shards in the first configuration.
    pub const FIRST: GroupId = GroupId(1);
}

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "G{}", self.0)
    }
}

/// A configuration's sequence number, which increases by 1 with each change.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, Encode, Decode,
)]
pub struct ConfigNum(pub u64);

impl ConfigNum {
    /// The number of the first configuration.
    pub const FIRST: ConfigNum = ConfigNum(1);

    /// Returns the number of the configuration that follows this one.
    #[must_use]
    #[track_caller]
    pub const fn next(self) -> ConfigNum {
        ConfigNum(self.0 + 1)
    }
}

impl fmt::Display for ConfigNum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "config {}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shard_is_the_fnv_1a_hash_of_the_key() {
        assert_eq!(Shard::of("a"), Shard(0xe40c_292c % SHARDS));
        assert_eq!(Shard::of("foobar"), Shard(0xbf9c_f968 % SHARDS));
        assert_eq!(Shard::of("k0"), Shard(10));
    }
}
