//! A directed graph, for following calls.

use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Graph<T>(BTreeMap<T, BTreeSet<T>>);

impl<T> Default for Graph<T> {
    fn default() -> Graph<T> {
        Graph(BTreeMap::new())
    }
}

impl<T: Ord + Clone> Graph<T> {
    pub(super) fn add(&mut self, from: T, to: T) {
        self.0.entry(from).or_default().insert(to);
    }

    pub(super) fn successors<'a>(&'a self, node: &T) -> impl Iterator<Item = &'a T> + use<'a, T> {
        self.0.get(node).into_iter().flatten()
    }

    /// Returns the nodes that can be reached from `start`, including those.
    pub(super) fn reachable(&self, start: impl IntoIterator<Item = T>) -> BTreeSet<T> {
        let mut open = Vec::from_iter(start);
        let mut reached = BTreeSet::new();
        while let Some(node) = open.pop() {
            if reached.insert(node.clone()) {
                open.extend(self.successors(&node).cloned());
            }
        }
        reached
    }
}
