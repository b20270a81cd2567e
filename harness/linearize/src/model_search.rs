//! Searches for an order that a [`Model`] accepts. This is the algorithm in `search`, without the optimizations that
//! are specific to key/value operations.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use crate::budget::Budget;
use crate::cache::{Cache, Placed};
use crate::history::OpId;
use crate::list::{List, in_order};
use crate::model::{Counterexample, History, Model, Operation, Verdict};

/// Checks whether a history is linearizable with respect to `model`. See [`model`](crate::model)
/// for an example.
///
/// Each key gets the full `budget`, so a hard key cannot hide a violation in another. The memory
/// limit does not count heap memory owned by the model's states. If there are several violations,
/// the one whose operation returned first is reported.
pub fn check_model<M: Model>(
    model: &M,
    history: &History<M::Op, M::Output>,
    budget: Budget,
) -> Verdict<M::State> {
    let mut keys: BTreeMap<&str, Vec<OpId>> = BTreeMap::new();
    for (id, operation) in history.with_ids() {
        keys.entry(model.key(&operation.op)).or_default().push(id);
    }

    let mut orders = BTreeMap::new();
    let mut violations = Vec::new();
    let mut unknown = None;
    for (key, ids) in keys {
        match Search::new(model, history, key.into(), ids).run(budget) {
            Verdict::Linearizable(order) => orders.extend(order),
            Verdict::NotLinearizable(found) => violations.push(found),
            verdict @ Verdict::Unknown { .. } => unknown = unknown.or(Some(verdict)),
        }
    }

    let first = violations.into_iter().min_by_key(|found| return_place(&history[found.operation]));
    first.map(Verdict::NotLinearizable).or(unknown).unwrap_or(Verdict::Linearizable(orders))
}

/// Returns the position in the history at which `operation` returned, or the highest number if it never did.
fn return_place<Op, Output>(operation: &Operation<Op, Output>) -> u64 {
    operation.returned().map_or(u64::MAX, |(at, _)| at.place)
}

/// An operation that can take effect next, and the state after it.
struct Move<State> {
    item: usize,
    state: State,
}

/// A move on the current search path, and the alternatives to try when backtracking.
struct Choice<State> {
    taken: Move<State>,
    untried: Vec<Move<State>>,
}

/// A depth-first search among the operations on one key. An *item* is an index into `ids`.
struct Search<'a, M: Model> {
    model: &'a M,
    history: &'a History<M::Op, M::Output>,
    key: Arc<str>,
    ids: Vec<OpId>,
    initial: M::State,
    /// The calls and returns of the operations that are not in `path` yet.
    list: List,
    /// The set of operations that are in `path`, the order built so far.
    placed: Placed,
    path: Vec<Choice<M::State>>,
    cache: Cache<M::State>,
    /// The dead end that got furthest into the history, or `None` if the search has not reached a dead end yet.
    furthest: Option<Counterexample<M::State>>,
    steps: u64,
}

impl<'a, M: Model> Search<'a, M> {
    fn new(
        model: &'a M,
        history: &'a History<M::Op, M::Output>,
        key: Arc<str>,
        ids: Vec<OpId>,
    ) -> Self {
        let operations = || ids.iter().map(|&id| &history[id]);
        let places =
            operations().map(|op| (op.called.place, op.returned().map(|(at, _)| at.place)));
        Self {
            list: List::new(in_order(places), ids.len()),
            placed: Placed::new(operations().map(|operation| operation.returned.is_none())),
            initial: model.initial(),
            model,
            history,
            key,
            ids,
            path: Vec::new(),
            cache: Cache::default(),
            furthest: None,
            steps: 0,
        }
    }

    fn run(mut self, budget: Budget) -> Verdict<M::State> {
        while self.placed.missing() > 0 {
            let used =
                Budget { steps: self.steps, work: self.cache.compared, bytes: self.cache.bytes };
            if let Some(used_up) = used.exhausted(budget) {
                return Verdict::Unknown { key: self.key, used_up };
            }

            let mut moves = self.moves();
            while !self.take_one_of(moves) {
                self.note_dead_end();
                let Some(Choice { taken, untried }) = self.path.pop() else {
                    return Verdict::NotLinearizable(
                        self.furthest.expect("a dead end was just noted"),
                    );
                };
                self.list.restore(taken.item);
                self.placed.flip(taken.item);
                moves = untried;
            }
        }
        Verdict::Linearizable([(Arc::clone(&self.key), self.order())].into())
    }

    /// Returns the moves from the current position, with the most promising one last.
    fn moves(&mut self) -> Vec<Move<M::State>> {
        let before = self.state().clone();
        let mut moves = Vec::new();
        for item in self.list.callable() {
            self.steps += 1;
            let operation = self.operation(item);
            let Some(state) = self.model.step(&before, &operation.op, operation.output()) else {
                continue;
            };
            match operation.output() {
                // A read-only operation never changes the state, so placing it later cannot help. Make it the only
                // move.
                Some(output) if self.model.is_read_only(&before, &operation.op, output) => {
                    return vec![Move { item, state }];
                }
                // An operation that never returned may be left out of the order, so skip it if it changes nothing.
                None if state == before => {}
                _ => moves.push(Move { item, state }),
            }
        }
        // Try operations in the order of their returns, which works for most histories. Operations that never returned
        // are tried last. The sort is reversed because moves are popped from the end.
        moves.sort_by_key(|next| std::cmp::Reverse(return_place(self.operation(next.item))));
        moves
    }

    /// Pops `moves` until one leads to a position that the search has not visited, and adds that move to the path.
    /// Returns `false` if there is no such move.
    fn take_one_of(&mut self, mut moves: Vec<Move<M::State>>) -> bool {
        while let Some(next) = moves.pop() {
            self.placed.flip(next.item);
            let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(&next.state);
            if self.cache.visit(&self.placed, &next.state, hash) {
                self.list.remove(next.item);
                self.path.push(Choice { taken: next, untried: moves });
                return true;
            }
            self.placed.flip(next.item);
        }
        false
    }

    /// Records that the search is at a dead end. Only the dead end that got furthest into the history is kept.
    fn note_dead_end(&mut self) {
        let event = self.list.first_return().expect("an operation that returned is missing");
        let furthest = self.furthest.as_ref().map(|found| &self.history[found.operation]);
        if furthest.map(return_place) < Some(event.place) {
            self.furthest = Some(Counterexample {
                key: Arc::clone(&self.key),
                operation: self.ids[event.item],
                prefix: self.order(),
                state: self.state().clone(),
            });
        }
    }

    fn state(&self) -> &M::State {
        self.path.last().map_or(&self.initial, |choice| &choice.taken.state)
    }

    fn operation(&self, item: usize) -> &'a Operation<M::Op, M::Output> {
        &self.history[self.ids[item]]
    }

    fn order(&self) -> Vec<OpId> {
        self.path.iter().map(|choice| self.ids[choice.taken.item]).collect()
    }
}
