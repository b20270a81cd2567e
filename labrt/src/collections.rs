//! Versions of std's hash maps and sets that have a deterministic iteration order.
//!
//! The types in this module use a fixed hasher, so their order is the same in every run. It can still differ between
//! processor architectures and Rust versions, so prefer `BTreeMap` and `BTreeSet` if you iterate. You can also use
//! std's own maps in the lab tests. However, the seed [decides their order](crate::sim::seed_std_hashers) only on Linux,
//! and on x86-64 Windows with MSVC.
//!
//! std defines `new` and `with_capacity` only for its own hasher. To use them with these types, import [`HashExt`].
//! `default()` and `collect()` work without that import. `from([..])` is not available: use `from_iter([..])`.
//!
//! ```
//! use labrt::collections::{HashExt, HashMap, HashSet};
//!
//! let mut votes = HashMap::new();
//! votes.insert("S1", true);
//! assert!(HashSet::<u64>::with_capacity(9).capacity() >= 9);
//! ```

use std::hash::{BuildHasherDefault, Hasher};

use crate::rand::mix;

/// [`std::collections::HashMap`] with a fixed hasher. Create one with `HashMap::default()`.
pub type HashMap<K, V> = std::collections::HashMap<K, V, BuildHasherDefault<FixedHasher>>;

/// [`std::collections::HashSet`] with a fixed hasher. Create one with `HashSet::default()`.
pub type HashSet<T> = std::collections::HashSet<T, BuildHasherDefault<FixedHasher>>;

/// An extension trait that adds `new` and `with_capacity` to [`HashMap`] and [`HashSet`].
pub trait HashExt: Default {
    /// Creates an empty collection.
    fn new() -> Self {
        Self::default()
    }

    /// Creates an empty collection with room for at least `capacity` elements.
    fn with_capacity(capacity: usize) -> Self;
}

#[expect(clippy::implicit_hasher, reason = "std has these constructors for its own hasher")]
impl<K, V> HashExt for HashMap<K, V> {
    fn with_capacity(capacity: usize) -> Self {
        Self::with_capacity_and_hasher(capacity, BuildHasherDefault::new())
    }
}

#[expect(clippy::implicit_hasher, reason = "std has these constructors for its own hasher")]
impl<T> HashExt for HashSet<T> {
    fn with_capacity(capacity: usize) -> Self {
        Self::with_capacity_and_hasher(capacity, BuildHasherDefault::new())
    }
}

/// The hasher used by [`HashMap`] and [`HashSet`].
///
/// It is fast and gives the same results on every machine, but does not resist deliberate collisions.
#[derive(Debug, Clone, Copy, Default)]
pub struct FixedHasher(u64);

impl Hasher for FixedHasher {
    fn write(&mut self, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            self.write_u64(u64::from_le_bytes(word));
        }
    }

    fn write_u8(&mut self, n: u8) {
        self.write_u64(n.into());
    }

    fn write_u32(&mut self, n: u32) {
        self.write_u64(n.into());
    }

    fn write_u64(&mut self, n: u64) {
        self.0 = (self.0.rotate_left(5) ^ n).wrapping_mul(0x517c_c1b7_2722_0a95);
    }

    fn write_usize(&mut self, n: usize) {
        self.write_u64(n as u64);
    }

    fn finish(&self) -> u64 {
        mix(self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn iteration_order_is_the_same_in_every_map() {
        let order = || (0..100_u32).map(|n| (n, n)).collect::<HashMap<_, _>>().into_keys();
        assert!(order().eq(order()));
    }
}
