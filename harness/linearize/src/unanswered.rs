//! Finds the unanswered operations that are worth placing next in the search for a [`Model`]'s linearization.
//!
//! Such an operation may be left out of the order. It is therefore useful only if some operation can follow it, and reaches
//! a state that it would not reach by itself. In a register, that leaves just the write whose value a read has returned.
//!
//! Trying every pair at every position would take too long, but most of the work repeats. The states to which the
//! unanswered operations lead from a given state are its *row*. The pairs depend only on the row, and if writes overwrite
//! the state, nearly all states have the same row.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::Hash;
use std::rc::Rc;

use crate::budget::Budget;
use crate::cache::{Map, Measure};
use crate::model::{Model, Operation};

/// The cost of looking up a successor, in comparisons.
const LOOK_UP: u64 = 16;

type StateId = usize;
type RowId = usize;

/// The states that a pair of operations can reach, each with the unanswered operations that can come first in such a pair.
type Pairs = BTreeMap<StateId, Vec<usize>>;

/// Numbers distinct values.
struct Numbered<T> {
    values: Vec<Rc<T>>,
    numbers: Map<Rc<T>, usize>,
}

impl<T: Eq + Hash> Numbered<T> {
    fn new() -> Self {
        Numbered { values: Vec::new(), numbers: Map::default() }
    }

    fn number(&mut self, value: T) -> usize {
        *self.numbers.entry(Rc::new(value)).or_insert_with_key(|value| {
            self.values.push(Rc::clone(value));
            self.values.len() - 1
        })
    }
}

/// What is known about the unanswered operations on one key. An *item* is an index into `operations`.
pub(crate) struct Unanswered<'a, M: Model> {
    model: &'a M,
    operations: &'a [&'a Operation<M::Op, M::Output>],
    /// The items that never returned, in the order of their calls.
    items: Vec<usize>,
    states: Numbered<M::State>,
    /// For each state, where the first few of `items` lead from it. `None` if one is rejected, or changes nothing.
    successors: Vec<Vec<Option<StateId>>>,
    rows: Numbered<Vec<Option<StateId>>>,
    /// The row of a state, once this many of `items` have been called.
    row_of: Map<(StateId, usize), RowId>,
    /// The pairs that end with this answered item, or else with an unanswered one.
    pairs: Map<(RowId, Option<usize>), Pairs>,
    /// How many items [`useful`](Self::useful) has been asked about, and how many of them any other would undo.
    examined: usize,
    undone: usize,
    pub(crate) used: Budget,
}

impl<'a, M: Model> Unanswered<'a, M> {
    pub(crate) fn new(model: &'a M, operations: &'a [&'a Operation<M::Op, M::Output>]) -> Self {
        let items = (0..operations.len()).filter(|&item| operations[item].returned.is_none());
        Unanswered {
            model,
            operations,
            items: items.collect(),
            states: Numbered::new(),
            successors: Vec::new(),
            rows: Numbered::new(),
            row_of: Map::default(),
            pairs: Map::default(),
            examined: 0,
            undone: 0,
            used: Budget::NOTHING,
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.items.len()
    }

    pub(crate) fn called_before(&self, place: u64) -> &[usize] {
        &self.items
            [..self.items.partition_point(|&item| self.operations[item].called.place < place)]
    }

    /// Returns those of the first `called` items that may be useful in `state`, whether or not they have been placed.
    /// `answered` lists the other items that can come next.
    pub(crate) fn useful(
        &mut self,
        state: &M::State,
        called: usize,
        answered: &[usize],
    ) -> BTreeSet<usize> {
        let state = self.number(state.clone());
        let row = self.row(state, called);
        let mut useful = BTreeSet::from_iter(self.firsts(state, row, None));
        self.examined += called;
        self.undone += called - useful.len();
        for &second in answered {
            useful.extend(self.firsts(state, row, Some(second)));
        }
        useful
    }

    /// Returns `true` once it is clear that the items seldom undo each other, as in a counter. Nearly all are useful then.
    pub(crate) fn effects_add_up(&self) -> bool {
        self.examined > 10 * self.undone + 1000
    }

    /// Returns the items that make a difference to `second`, or to any unanswered item if that is `None`.
    fn firsts(&mut self, state: StateId, row: RowId, second: Option<usize>) -> Vec<usize> {
        if !self.pairs.contains_key(&(row, second)) {
            let pairs = self.find_pairs(row, second);
            self.pairs.insert((row, second), pairs);
        }
        let by_itself = second.map_or(Some(state), |second| self.step(state, second));
        let pairs = self.pairs[&(row, second)].iter().filter(|(end, _)| Some(**end) != by_itself);
        pairs.flat_map(|(_, firsts)| firsts).copied().collect()
    }

    fn row(&mut self, state: StateId, called: usize) -> RowId {
        if let Some(&row) = self.row_of.get(&(state, called)) {
            return row;
        }
        let row = (0..called).map(|index| self.successor(state, index)).collect();
        let row = self.rows.number(row);
        self.row_of.insert((state, called), row);
        row
    }

    fn find_pairs(&mut self, row: RowId, second: Option<usize>) -> Pairs {
        let row = Rc::clone(&self.rows.values[row]);
        let mut pairs = Pairs::new();
        for (index, middle) in row.iter().enumerate() {
            let Some(middle) = *middle else { continue };
            let ends = match second {
                Some(second) => [self.step(middle, second), None],
                None => self.new_ends(middle, &row),
            };
            for end in ends.into_iter().flatten() {
                pairs.entry(end).or_default().push(self.items[index]);
            }
        }
        pairs
    }

    /// Returns the states that an unanswered operation reaches from `middle`, but not according to `row`. Two are enough,
    /// since at most one of them is the state in which the pair began.
    fn new_ends(&mut self, middle: StateId, row: &[Option<StateId>]) -> [Option<StateId>; 2] {
        let mut first = None;
        for (index, by_itself) in row.iter().enumerate() {
            let end = self.successor(middle, index);
            if end.is_some() && end != *by_itself && end != first {
                if first.is_some() {
                    return [first, end];
                }
                first = end;
            }
        }
        [first, None]
    }

    fn successor(&mut self, state: StateId, index: usize) -> Option<StateId> {
        self.used.work += LOOK_UP;
        while self.successors[state].len() <= index {
            let next = self.step(state, self.items[self.successors[state].len()]);
            self.successors[state].push(next.filter(|&next| next != state));
        }
        self.successors[state][index]
    }

    fn step(&mut self, state: StateId, item: usize) -> Option<StateId> {
        self.used.steps += 1;
        let operation = self.operations[item];
        let next =
            self.model.step(&self.states.values[state], &operation.op, operation.output())?;
        Some(self.number(next))
    }

    fn number(&mut self, state: M::State) -> StateId {
        let id = self.states.number(state);
        if id == self.successors.len() {
            self.successors.push(Vec::new());
            let owned = Measure::of(&self.states.values[id]).bytes;
            self.used.bytes += size_of::<(M::State, [usize; 8])>() as u64 + owned;
        }
        id
    }
}
