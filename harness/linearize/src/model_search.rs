//! Searches for an order that a [`Model`] accepts. This is the algorithm in `search`, without the optimizations that
//! are specific to key/value operations.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::hash::Hasher as _;
use std::mem;
use std::sync::Arc;

use crate::budget::Budget;
use crate::cache::{Cache, Measure, Placed};
use crate::history::OpId;
use crate::list::{Event, List, in_order};
use crate::model::{Counterexample, History, Model, Operation, Verdict};
use crate::unanswered::Unanswered;

/// With at most this many unanswered operations to choose from, trying them is cheaper than finding the useful ones.
const FEW: usize = 2;

/// Checks whether a history is linearizable with respect to `model`. See [`model`](crate::model)
/// for an example.
///
/// Each key gets the full `budget`, so a hard key cannot hide a violation in another. The memory
/// that a state owns is estimated from what it hashes. If there are several violations,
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
        match check_key(model, history, &key.into(), &ids, budget) {
            Verdict::Linearizable(order) => orders.extend(order),
            Verdict::NotLinearizable(found) => violations.push(found),
            verdict @ Verdict::Unknown { .. } => unknown = unknown.or(Some(verdict)),
        }
    }

    let first = violations.into_iter().min_by_key(|found| return_place(&history[found.operation]));
    first.map(Verdict::NotLinearizable).or(unknown).unwrap_or(Verdict::Linearizable(orders))
}

/// Checks the operations in `ids`, which are those on `key`.
fn check_key<M: Model>(
    model: &M,
    history: &History<M::Op, M::Output>,
    key: &Arc<str>,
    ids: &[OpId],
    budget: Budget,
) -> Verdict<M::State> {
    let operations: Vec<_> = ids.iter().map(|&id| &history[id]).collect();
    let search = |effects| Search::new(model, Arc::clone(key), ids, &operations, effects);
    let mut exact = search(Effects::AtMostOnce);
    let verdict = exact.run(Budget { steps: budget.steps / 8, ..budget });
    if !matches!(verdict, Verdict::Unknown { .. }) {
        return verdict;
    }
    // If several unanswered operations can explain the same result, the exact search must try every way to divide them.
    // The other search need not, and what it cannot get past is a violation too.
    if exact.unanswered.len() > FEW
        && !exact.unanswered.effects_add_up()
        && let Verdict::NotLinearizable(found) = search(Effects::Repeatedly).run(budget)
    {
        exact.impossible = Some(found.operation);
    }
    exact.run(budget)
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

/// The moves that are left to try from one position.
struct Untried<State> {
    /// The most promising one is last.
    moves: Vec<Move<State>>,
    /// `true` until the moves of unanswered operations have been added. Most histories need few of them.
    lacks_unanswered: bool,
}

/// A move on the current search path, and the alternatives to try when backtracking.
struct Choice<State> {
    taken: Move<State>,
    untried: Untried<State>,
}

/// How often an unanswered operation may take effect.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Effects {
    AtMostOnce,
    /// This allows more orders than are valid, so only a violation means anything.
    Repeatedly,
}

/// A depth-first search among the operations on one key. An *item* is an index into `ids` and `operations`.
struct Search<'a, M: Model> {
    model: &'a M,
    key: Arc<str>,
    ids: &'a [OpId],
    operations: &'a [&'a Operation<M::Op, M::Output>],
    effects: Effects,
    initial: M::State,
    /// The calls and returns of the answered operations that are not in `path` yet.
    list: List,
    unanswered: Unanswered<'a, M>,
    /// The set of operations that `path`, the order built so far, has used up.
    placed: Placed,
    path: Vec<Choice<M::State>>,
    cache: Cache<M::State>,
    /// The dead end that got furthest into the history, with the place of the return at which it ended.
    furthest: Option<(u64, Counterexample<M::State>)>,
    /// An operation that no order can get past, if one is known.
    impossible: Option<OpId>,
    steps: u64,
}

impl<'a, M: Model> Search<'a, M> {
    fn new(
        model: &'a M,
        key: Arc<str>,
        ids: &'a [OpId],
        operations: &'a [&'a Operation<M::Op, M::Output>],
        effects: Effects,
    ) -> Self {
        let places =
            operations.iter().map(|op| (op.called.place, op.returned().map(|(at, _)| at.place)));
        let mut events = in_order(places);
        events.retain(|event| operations[event.item].returned.is_some());
        Self {
            list: List::new(events, ids.len()),
            unanswered: Unanswered::new(model, operations),
            placed: Placed::new(operations.iter().map(|operation| operation.returned.is_none())),
            initial: model.initial(),
            model,
            key,
            ids,
            operations,
            effects,
            path: Vec::new(),
            cache: Cache::default(),
            furthest: None,
            impossible: None,
            steps: 0,
        }
    }

    /// Continues the search until it has a verdict, or has used `budget` in total.
    fn run(&mut self, budget: Budget) -> Verdict<M::State> {
        while self.placed.missing() > 0 {
            let is_final =
                |(_, found): &mut (_, Counterexample<_>)| Some(found.operation) == self.impossible;
            if let Some((_, found)) = self.furthest.take_if(is_final) {
                return Verdict::NotLinearizable(found);
            }
            if let Some(used_up) = self.used_up(budget) {
                return Verdict::Unknown { key: Arc::clone(&self.key), used_up };
            }

            let mut untried = self.answered_moves();
            while !self.take_one_of(untried) {
                self.note_dead_end();
                let Some(choice) = self.path.pop() else {
                    let (_, found) = self.furthest.take().expect("a dead end was just noted");
                    return Verdict::NotLinearizable(found);
                };
                if self.is_answered(choice.taken.item) {
                    self.list.restore(choice.taken.item);
                }
                self.flip(choice.taken.item);
                untried = choice.untried;
            }
        }
        Verdict::Linearizable([(Arc::clone(&self.key), self.order())].into())
    }

    fn used_up(&self, budget: Budget) -> Option<&'static str> {
        // Repeated effects that add up, as in a counter, would go on forever.
        let in_a_row = self.path.iter().rev().take_while(|it| !self.is_answered(it.taken.item));
        if in_a_row.count() > self.unanswered.len() {
            return Some("steps");
        }
        let used = Budget { steps: self.steps, work: self.cache.compared, bytes: self.cache.bytes };
        used.plus(self.unanswered.used).exhausted(budget)
    }

    /// Returns the moves of answered operations from the current position.
    fn answered_moves(&mut self) -> Untried<M::State> {
        let before = self.state().clone();
        let mut moves = Vec::new();
        for item in self.list.callable() {
            self.steps += 1;
            let Operation { op, returned, .. } = self.operations[item];
            let output = returned.as_ref().map(|returned| &returned.output);
            let Some(state) = self.model.step(&before, op, output) else { continue };
            // A read-only operation never changes the state, so placing it later cannot help. Make it the only move.
            if output.is_some_and(|output| self.model.is_read_only(&before, op, output)) {
                return Untried { moves: vec![Move { item, state }], lacks_unanswered: false };
            }
            moves.push(Move { item, state });
        }
        // Try operations in the order of their returns, which works for most histories.
        moves.sort_by_key(|next| Reverse(return_place(self.operations[next.item])));
        Untried { moves, lacks_unanswered: true }
    }

    /// Returns the moves of unanswered operations from the current position, with the earliest call last.
    fn unanswered_moves(&mut self) -> Vec<Move<M::State>> {
        let before = self.state().clone();
        let called = self.unanswered.called_before(self.next_return().place);
        let unused = called.iter().copied().filter(|&item| !self.placed.contains(item));
        let items: Vec<usize> =
            if self.unanswered.effects_add_up() || unused.clone().nth(FEW).is_none() {
                unused.collect()
            } else {
                let answered: Vec<usize> = self.list.callable().collect();
                let useful = self.unanswered.useful(&before, called.len(), &answered);
                useful.into_iter().filter(|&item| !self.placed.contains(item)).collect()
            };
        self.steps += items.len() as u64;

        // An unanswered operation may be left out of the order. So skip one that changes nothing, and one that undoes the
        // previous unanswered operation: the search tries it without that one too.
        let without_previous = match &self.path[..] {
            [.., last] if self.is_answered(last.taken.item) => None,
            [.., earlier, _] => Some(&earlier.taken.state),
            [_] => Some(&self.initial),
            [] => None,
        };
        let to_move = |item: usize| {
            let step = |state| self.model.step(state, &self.operations[item].op, None);
            let state = step(&before).filter(|state| *state != before)?;
            (without_previous.and_then(step).as_ref() != Some(&state))
                .then_some(Move { item, state })
        };
        items.into_iter().rev().filter_map(to_move).collect()
    }

    /// Tries moves until one leads to a position that the search has not visited, and adds that move to the path.
    /// Returns `false` if there is no such move.
    fn take_one_of(&mut self, mut untried: Untried<M::State>) -> bool {
        loop {
            if untried.moves.is_empty() && mem::take(&mut untried.lacks_unanswered) {
                untried.moves = self.unanswered_moves();
            }
            let Some(next) = untried.moves.pop() else { return false };
            self.flip(next.item);
            let measure = Measure::of(&next.state);
            if self.cache.visit(&self.placed, &next.state, measure.finish()) {
                self.cache.bytes += measure.bytes;
                if self.is_answered(next.item) {
                    self.list.remove(next.item);
                }
                self.path.push(Choice { taken: next, untried });
                return true;
            }
            self.flip(next.item);
        }
    }

    /// Marks an item as used up, or undoes that.
    fn flip(&mut self, item: usize) {
        if self.effects == Effects::AtMostOnce || self.is_answered(item) {
            self.placed.flip(item);
        }
    }

    /// Records that the search is at a dead end. Only the dead end that got furthest into the history is kept.
    fn note_dead_end(&mut self) {
        let event = self.next_return();
        if self.furthest.as_ref().is_none_or(|(place, _)| *place < event.place) {
            let found = Counterexample {
                key: Arc::clone(&self.key),
                operation: self.ids[event.item],
                prefix: self.order(),
                state: self.state().clone(),
            };
            self.furthest = Some((event.place, found));
        }
    }

    fn next_return(&self) -> Event {
        self.list.first_return().expect("an operation that returned is missing")
    }

    fn state(&self) -> &M::State {
        self.path.last().map_or(&self.initial, |choice| &choice.taken.state)
    }

    fn is_answered(&self, item: usize) -> bool {
        self.operations[item].returned.is_some()
    }

    fn order(&self) -> Vec<OpId> {
        self.path.iter().map(|choice| self.ids[choice.taken.item]).collect()
    }
}
