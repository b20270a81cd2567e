//! The search for a linearization of the operations on one key (Wing and Gong 1993, with Lowe's cache).
//!
//! A list contains the calls and returns of all operations that have not taken effect, in the order
//! in which they happened. Any operation called before the first return in the list may take effect
//! next: the search tries one, removes it from the list, and continues from the new state. If none
//! of them fits, the operation that returns first cannot take effect in time, and the search
//! backtracks.

use crate::budget::Budget;
use crate::cache::{Cache, Placed};
use crate::forecast::prune;
use crate::history::OpId;
use crate::item::{Found, Item};
use crate::kv::{KvOp, State, step};
use crate::list::List;
use crate::text::{Chain, Piece};

/// The longest prefix of the history that the search has linearized.
#[derive(Default)]
pub(crate) struct Furthest {
    /// A linearization that includes every operation that returned before position `place` in the history.
    pub order: Vec<OpId>,
    /// The position in the history where the search got stuck. It is the earliest return of any operation that is not
    /// in `order`.
    pub place: u64,
}

/// A search that can be paused and resumed.
pub(crate) struct Search<'a> {
    items: Vec<Item<'a>>,
    /// For each item, the text that it writes. The text is empty for a get.
    pieces: Vec<Piece>,
    list: List,
    /// For each item, the index of an identical write that must come before it in the linearization, if there is one.
    twins: Vec<Option<usize>>,
    /// The items that took effect.
    placed: Placed,
    state: State,
    /// The items that took effect, in order, each with the state before it.
    stack: Vec<(usize, State)>,
    pass: Pass,
    /// The index in `list.events` of the next event to examine.
    cursor: usize,
    cache: Cache<State>,
    furthest: Furthest,
    /// The budget used so far, excluding the cache's comparisons and memory, which `cache` counts separately.
    used: Budget,
}

/// The amount of work that [`prune`] may do for free in each step of the search. Each event examined and each
/// comparison is one unit of work. Only the excess is charged to the `work` budget.
const AHEAD_FREE: u64 = 256;

/// The kind of operation that the search is currently trying. To choose the next operation of the linearization, the
/// search makes up to three passes over the candidates, in the order of these variants.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Pass {
    /// Gets that returned.
    Gets,
    /// Puts and appends that returned.
    Writes,
    /// Puts and appends that never returned.
    Open,
}

impl Pass {
    /// Returns the pass in which an operation is tried.
    fn of(item: &Item<'_>) -> Pass {
        if item.is_open() {
            Pass::Open
        } else if item.is_get() {
            Pass::Gets
        } else {
            Pass::Writes
        }
    }
}

impl<'a> Search<'a> {
    /// Creates a search. `items` must be in the order of their calls.
    pub(crate) fn new(mut items: Vec<Item<'a>>) -> Self {
        // A get that never returned can be left out: it would fit anywhere.
        items.retain(|item| !(item.is_open() && item.is_get()));
        let list = List::ranked(&items);
        let state = Some(Chain::default());
        let mut search = Self {
            cursor: list.first(),
            list,
            placed: Placed::new(items.iter().map(Item::is_open)),
            pieces: items
                .iter()
                .map(|item| Piece::new(if item.is_get() { "" } else { item.text() }))
                .collect(),
            twins: twins(&items),
            items,
            state: state.clone(),
            stack: Vec::new(),
            pass: Pass::Gets,
            cache: Cache::default(),
            furthest: Furthest::default(),
            used: Budget::NOTHING,
        };
        search.visit(&state);
        search
    }

    /// Continues the search until it has a result, or until it has used `limit` in total. A step tries one
    /// operation in one state.
    pub(crate) fn run(&mut self, limit: Budget) -> Found {
        while self.placed.missing() > 0 {
            let event = self.list.events[self.cursor];
            if event.is_return {
                match self.pass {
                    Pass::Gets => self.start_pass(Pass::Writes),
                    Pass::Writes => self.start_pass(Pass::Open),
                    Pass::Open => {
                        self.note_furthest(event.item);
                        if !self.take_back() {
                            return Found::Nothing;
                        }
                    }
                }
                continue;
            }
            if Pass::of(&self.items[event.item]) == self.pass && !self.waits(event.item) {
                if self.used().exhausted(limit).is_some() {
                    return Found::Undecided;
                }
                self.used.steps += 1;
                if self.try_item(event.item) {
                    self.start_pass(Pass::Gets);
                    continue;
                }
            }
            self.cursor = self.list.after(self.cursor);
        }
        Found::Order(self.order())
    }

    /// Returns the budget that the search has used so far.
    pub(crate) fn used(&self) -> Budget {
        Budget {
            steps: self.used.steps,
            work: self.used.work + self.cache.compared,
            bytes: self.used.bytes + self.cache.bytes,
        }
    }

    /// Ends the search and frees its memory. Returns its items, and how far it got.
    pub(crate) fn stop(self) -> (Vec<Item<'a>>, Furthest) {
        (self.items, self.furthest)
    }

    /// Returns `true` if `item` cannot be tried yet, because an identical write (its twin) has to be placed first.
    fn waits(&self, item: usize) -> bool {
        self.twins[item].is_some_and(|twin| !self.placed.contains(twin))
    }

    /// Tries to append `item` to the linearization, and returns `true` on success. This fails if the item is invalid in
    /// the current state, or if the resulting search state is a known dead end or has been visited before.
    fn try_item(&mut self, item: usize) -> bool {
        let Item { op, output, .. } = self.items[item];
        let Some(next) = step(&self.state, op, &self.pieces[item], output) else { return false };
        self.list.remove(item);
        self.placed.flip(item);
        let mut work = 0;
        let next = prune(next, self.coming(), &mut work);
        self.used.work += work.saturating_sub(AHEAD_FREE);
        if let Some(next) = next
            && self.visit(&next)
        {
            self.stack.push((item, std::mem::replace(&mut self.state, next)));
            true
        } else {
            self.list.restore(item);
            self.placed.flip(item);
            false
        }
    }

    fn start_pass(&mut self, pass: Pass) {
        self.pass = pass;
        self.cursor = self.list.first();
    }

    /// Backtracks by removing the most recent write from the linearization, along with the gets that follow it. Returns
    /// `false` if there is no write to remove.
    fn take_back(&mut self) -> bool {
        while let Some((item, before)) = self.stack.pop() {
            self.state = before;
            self.list.restore(item);
            self.placed.flip(item);
            self.pass = Pass::of(&self.items[item]);
            if self.pass != Pass::Gets {
                self.cursor = self.list.after(self.list.call_of[item]);
                return true;
            }
        }
        false
    }

    /// Adds the pair of `self.placed` and `state` to the cache. Returns `false` if that pair was visited before.
    fn visit(&mut self, state: &State) -> bool {
        let hash = state.as_ref().map_or(u64::MAX, Chain::hash);
        let is_new = self.cache.visit(&self.placed, state, hash);
        if is_new && state.is_some() {
            self.used.bytes += Chain::PIECE_BYTES;
        }
        is_new
    }

    /// Returns the calls and returns of the operations that have not taken effect. The flag is `true` for a
    /// return.
    fn coming(&self) -> impl Iterator<Item = (&Item<'a>, bool)> {
        self.list.remaining().map(|event| (&self.items[event.item], event.is_return))
    }

    /// Records a dead end, at which `item` could not be placed before its return. Updates `furthest` if the search has
    /// not got this far before.
    fn note_furthest(&mut self, item: usize) {
        let place = self.items[item].returned.unwrap_or_default();
        if (place, self.stack.len()) > (self.furthest.place, self.furthest.order.len()) {
            self.furthest = Furthest { order: self.order(), place };
        }
    }

    fn order(&self) -> Vec<OpId> {
        self.stack.iter().map(|(item, _)| self.items[*item].id).collect()
    }
}

/// Finds each write's *twin*: an identical write that was called earlier and also returned earlier. If neither write
/// ever returned, the twin only has to be called earlier.
///
/// The search considers a write only once its twin is in the linearization. This misses nothing, because swapping the
/// two writes turns any skipped order into an equivalent one.
fn twins(items: &[Item<'_>]) -> Vec<Option<usize>> {
    let mut twins = vec![None; items.len()];
    let effect = |index: usize| {
        let item = &items[index];
        (matches!(item.op, KvOp::Put(..)), item.is_open(), item.text())
    };
    // Gets need no twins, because the search adds a get to the linearization as soon as its result matches the state.
    let mut writes: Vec<usize> = (0..items.len()).filter(|&i| !items[i].is_get()).collect();
    writes.sort_unstable_by_key(|&index| (effect(index), index));
    for &[earlier, later] in writes.array_windows() {
        if effect(earlier) == effect(later) && items[earlier].returned <= items[later].returned {
            twins[later] = Some(earlier);
        }
    }
    twins
}
