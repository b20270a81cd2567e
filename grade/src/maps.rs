//! Groups values by key, and picks the best of them.

use std::collections::{BTreeMap, BTreeSet};

/// Collects the values of each key, in their original order.
pub(crate) fn grouped<K: Ord, V>(pairs: impl IntoIterator<Item = (K, V)>) -> BTreeMap<K, Vec<V>> {
    let mut groups: BTreeMap<K, Vec<V>> = BTreeMap::new();
    pairs.into_iter().for_each(|(key, value)| groups.entry(key).or_default().push(value));
    groups
}

/// Returns the items that share the highest rank, in order.
pub(crate) fn best<R: Ord, T: Ord + Copy>(ranked: impl Iterator<Item = (R, T)>) -> Vec<T> {
    let ranked: BTreeSet<(R, T)> = ranked.collect();
    let highest = ranked.last().map(|(rank, _)| rank);
    ranked.iter().filter(|(rank, _)| Some(rank) == highest).map(|(_, item)| *item).collect()
}
