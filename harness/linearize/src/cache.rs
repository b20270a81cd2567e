//! Caches the positions that the search has visited, so that none is explored twice (Lowe, "Testing for
//! linearizability", 2017).
//!
//! A position consists of the set of operations that have taken effect, and the resulting state.
//!
//! Pending operations (those that have not returned) are tracked separately. Suppose that positions A and B differ only
//! in which pending operations have taken effect, and that A's are a *subset* of B's. Then searching from A covers
//! everything that is reachable from B. So if A has been visited, B is skipped.

use std::hash::{BuildHasherDefault, DefaultHasher, Hash, Hasher};

/// Spreads the bits of `x` over the whole word (the finalizer of splitmix64).
fn mix(x: u64) -> u64 {
    let x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 31)
}

#[allow(clippy::disallowed_types, reason = "it is never iterated, so its order does not matter")]
pub(crate) type Map<K, V> = std::collections::HashMap<K, V, BuildHasherDefault<DefaultHasher>>;

/// The hash of a model's state, and an estimate of the memory that it owns. Only hashing can look inside a state.
#[derive(Default)]
pub(crate) struct Measure {
    hasher: DefaultHasher,
    pub(crate) bytes: u64,
}

impl Measure {
    pub(crate) fn of(state: &impl Hash) -> Self {
        let mut measure = Self::default();
        state.hash(&mut measure);
        measure
    }
}

impl Hasher for Measure {
    fn write(&mut self, bytes: &[u8]) {
        // Each piece, such as a string in a list, usually comes with a pointer and a length.
        self.bytes += bytes.len() as u64 + 16;
        self.hasher.write(bytes);
    }

    fn finish(&self) -> u64 {
        self.hasher.finish()
    }
}

/// The set of operations that have taken effect, stored as two bitsets: one for operations that returned, and one for
/// pending (open) operations.
pub(crate) struct Placed {
    /// For each operation, the location of its bit in `returned` or `open`.
    bits: Vec<Bit>,
    returned: Vec<u64>,
    open: Vec<u64>,
    /// A hash of `returned`. It is updated incrementally, with one XOR whenever a bit changes.
    hash: u64,
    /// The number of completed operations that have not taken effect yet: the unset bits of `returned`.
    missing: usize,
}

#[derive(Clone, Copy)]
struct Bit {
    /// `true` if the bit is in [`Placed::open`], and `false` if it is in [`Placed::returned`].
    is_open: bool,
    number: usize,
}

impl Placed {
    /// Creates an empty set. `are_open` says whether each operation is pending.
    pub(crate) fn new(are_open: impl Iterator<Item = bool>) -> Self {
        let mut returned = 0;
        let mut open = 0;
        let mut bits = Vec::new();
        for is_open in are_open {
            let count = if is_open { &mut open } else { &mut returned };
            bits.push(Bit { is_open, number: *count });
            *count += 1;
        }
        Self {
            bits,
            returned: vec![0; returned.div_ceil(64)],
            open: vec![0; open.div_ceil(64)],
            hash: 0,
            missing: returned,
        }
    }

    pub(crate) fn contains(&self, item: usize) -> bool {
        let Bit { is_open, number } = self.bits[item];
        let words = if is_open { &self.open } else { &self.returned };
        words[number / 64] >> (number % 64) & 1 == 1
    }

    /// Adds the operation to the set if it is absent, and removes it if it is present.
    pub(crate) fn flip(&mut self, item: usize) {
        let Bit { is_open, number } = self.bits[item];
        if is_open {
            self.open[number / 64] ^= 1 << (number % 64);
            return;
        }
        self.returned[number / 64] ^= 1 << (number % 64);
        self.hash ^= mix(number as u64 + 1);
        if self.contains(item) {
            self.missing -= 1;
        } else {
            self.missing += 1;
        }
    }

    /// Returns the number of completed operations that are not in the set.
    pub(crate) fn missing(&self) -> usize {
        self.missing
    }
}

/// Positions visited so far. `S` is the type of the states.
pub(crate) struct Cache<S> {
    /// The positions, keyed by hash. Collisions are resolved by linear probing.
    entries: Map<u64, Entry<S>>,
    /// The number of bitset words compared so far.
    pub(crate) compared: u64,
    /// The size of the cached positions in bytes, to which the caller adds what their states own. The size is computed
    /// from contents rather than allocations, so it is the same on every machine.
    pub(crate) bytes: u64,
}

/// The visited positions that have the same completed operations and the same state. They differ only in which pending
/// operations have taken effect.
struct Entry<S> {
    /// The number of all-ones words trimmed from the start of `returned`. Trimming saves space, because nearly every
    /// set contains all the early operations. Trailing zero words are trimmed too.
    full: usize,
    returned: Box<[u64]>,
    state: S,
    /// One bitset of pending operations for each position. The bitsets are concatenated, and are not trimmed.
    open: Vec<u64>,
}

impl<S> Default for Cache<S> {
    fn default() -> Self {
        Self { entries: Map::default(), compared: 0, bytes: 0 }
    }
}

impl<S: Eq + Clone> Cache<S> {
    /// Adds a position, and returns whether it is new.
    pub(crate) fn visit(&mut self, placed: &Placed, state: &S, state_hash: u64) -> bool {
        self.insert(mix(placed.hash ^ state_hash), &placed.returned, &placed.open, state)
    }

    /// Implements [`Cache::visit`] on raw bitsets.
    ///
    /// `returned` and `open` are bitsets of the operations that have taken effect. `returned` covers the completed
    /// operations, in call order. `open` covers the pending ones, and must have the same length in every call.
    /// `hash` is a hash of `returned` and `state`. Collisions are harmless, because those two are compared as well.
    fn insert(&mut self, mut hash: u64, returned: &[u64], open: &[u64], state: &S) -> bool {
        let (full, returned) = trim(returned);
        while let Some(entry) = self.entries.get_mut(&hash) {
            self.compared += 1 + returned.len() as u64;
            if entry.full == full && *entry.returned == *returned && entry.state == *state {
                self.compared += entry.open.len() as u64;
                let is_new = !has_subset(&entry.open, open);
                if is_new {
                    entry.open.extend_from_slice(open);
                    self.bytes += size_of_val(open) as u64;
                }
                return is_new;
            }
            hash = hash.wrapping_add(1);
        }
        let words = size_of_val(returned) + size_of_val(open);
        self.bytes += (size_of::<(u64, Entry<S>)>() + words) as u64;
        let (returned, open) = (returned.into(), open.to_vec());
        self.entries.insert(hash, Entry { full, returned, state: state.clone(), open });
        true
    }
}

/// Trims leading all-ones words and trailing zero words from a bitset. Returns the number of leading words removed, and
/// the remainder.
fn trim(words: &[u64]) -> (usize, &[u64]) {
    let full = words.iter().take_while(|&&word| word == u64::MAX).count();
    let end = words.iter().rposition(|&word| word != 0).map_or(0, |last| last + 1);
    (full, &words[full..end])
}

/// Returns `true` if any bitset in `sets` is a subset of `large`. `sets` is a concatenation of bitsets that each have
/// the same length as `large`.
fn has_subset(sets: &[u64], large: &[u64]) -> bool {
    match *large {
        // There are no pending operations, so the only possible set is the empty set, which is a subset of itself.
        [] => true,
        // With at most 64 pending operations, each bitset is one word. This is by far the most common case. Scanning in
        // branch-free chunks is several times faster than the general loop below.
        [large] => sets
            .chunks(64)
            .any(|block| block.iter().fold(u64::MAX, |least, set| least.min(set & !large)) == 0),
        _ => sets
            .chunks_exact(large.len())
            .any(|set| set.iter().zip(large).all(|(s, l)| s & !l == 0)),
    }
}

#[cfg(test)]
mod tests {
    use super::Cache;

    #[test]
    fn equal_hashes_do_not_make_positions_equal() {
        let mut cache = Cache::default();
        let mut insert = |returned: &[u64], state: u8| cache.insert(7, returned, &[], &state);
        assert!(insert(&[1], 0));
        assert!(insert(&[1], 1), "another state");
        assert!(insert(&[2], 0), "another set");
        assert!(insert(&[u64::MAX, 1], 0), "another set, the same after its full words");
        assert!(!insert(&[1, 0], 0), "the same set in more words");
    }

    #[test]
    fn fewer_open_operations_are_better() {
        let mut cache = Cache::default();
        for (open, is_new) in [(6, true), (1, true), (7, false), (2, true), (0, true), (4, false)] {
            assert_eq!(cache.insert(7, &[5], &[open], &()), is_new, "{open}");
        }
    }
}
