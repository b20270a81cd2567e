//! The check, its budget, and its three possible verdicts.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::blame::{self, Refuted};
use crate::blocks::decide;
use crate::cutter::Cuts;
use crate::history::{History, OpId};
use crate::search::{Found, Furthest, Item, Search};
use crate::survey::survey;

/// Limits for the search. They count steps, comparisons and bytes, not time, so that the verdict is the same on every
/// machine. Keys whose answers identify the writes need no search, and are decided with any budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Budget {
    /// Steps of the search, over all keys. A step tries one operation in one state, which takes about
    /// 100 ns to 1 µs.
    pub steps: u64,
    /// Comparisons of values, and of visited positions (one for each 64 bits of a set of operations), over all keys.
    /// A single step may need many. Each takes a few nanoseconds.
    pub work: u64,
    /// Memory for the positions visited, in bytes, over all keys.
    pub bytes: u64,
}

impl Budget {
    pub(crate) const NOTHING: Self = Self { steps: 0, work: 0, bytes: 0 };

    /// Creates a budget of `steps` steps, and the default amount of everything else.
    pub fn of_steps(steps: u64) -> Self {
        Self { steps, ..Self::default() }
    }

    /// Returns the name of a resource that has reached its `limit`, if there is one. `self` is what was used.
    pub(crate) fn exhausted(self, limit: Self) -> Option<&'static str> {
        match self {
            Self { steps, .. } if steps >= limit.steps => Some("steps"),
            Self { work, .. } if work >= limit.work => Some("comparisons"),
            Self { bytes, .. } if bytes >= limit.bytes => Some("memory"),
            _ => None,
        }
    }

    pub(crate) fn plus(self, other: Self) -> Self {
        Self {
            steps: self.steps + other.steps,
            work: self.work + other.work,
            bytes: self.bytes + other.bytes,
        }
    }

    pub(crate) fn minus(self, other: Self) -> Self {
        Self {
            steps: self.steps.saturating_sub(other.steps),
            work: self.work.saturating_sub(other.work),
            bytes: self.bytes.saturating_sub(other.bytes),
        }
    }
}

impl Default for Budget {
    /// Creates a budget of two million steps, which take a few seconds at most and are hundreds of times
    /// what the history of a correct server needs. The memory is half of what a graded run has.
    fn default() -> Self {
        Self { steps: 2_000_000, work: 1_000_000_000, bytes: 512 << 20 }
    }
}

/// For each key, the operations that took effect, in an order that explains every answer. It contains all operations
/// that returned, and any others that it uses to explain answers.
pub type Orders = BTreeMap<Arc<str>, Vec<OpId>>;

/// The result of [`check`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use = "a history that was not found to be linearizable has to fail its test"]
pub enum CheckResult {
    /// The history is linearizable, with a proof.
    Linearizable(Proof),
    /// The history is not linearizable.
    NotLinearizable(Box<Violation>),
    /// The budget was used up before either was known. Not a pass.
    Unknown(Undecided),
}

impl CheckResult {
    /// Returns `true` if the history is known to be linearizable.
    pub fn is_linearizable(&self) -> bool {
        matches!(self, Self::Linearizable(_))
    }
}

/// Why a history is linearizable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proof {
    /// The orders of all keys.
    pub orders: Orders,
    /// Steps of the search.
    pub steps: u64,
}

/// Why a history is not linearizable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The key whose operations have no valid order. Keys that were still undecided are not searched any further.
    pub key: Arc<str>,
    /// The operation that cannot fit: until it returned, everything could be explained.
    pub operation: OpId,
    /// Operations that `operation` contradicts, in the order of their calls. Whatever all others
    /// did or did not do, these and `operation` cannot have happened as recorded. Empty if
    /// `operation` is impossible by itself.
    pub contradicts: Vec<OpId>,
    /// Operations in an order that explains every return before that of `operation`: a linearization
    /// of the longest prefix of the history that has one.
    pub prefix: Vec<OpId>,
    /// `true` if `prefix` is known to be the longest. False only if the explanation took too many steps;
    /// then `operation` cannot fit either, but may not be the first such operation.
    pub is_longest: bool,
    /// The orders of the keys that were found to be linearizable before this.
    pub others: Orders,
    /// Steps until the violation was found.
    pub steps: u64,
    /// Steps that the explanation took. The limit is the number of steps of the search, or 100,000 plus 64 for each
    /// operation, whichever is larger, but never more than 200,000.
    pub blame_steps: u64,
}

/// What is known about a history when the budget is used up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Undecided {
    /// The orders of the keys that are linearizable.
    pub others: Orders,
    /// Steps of the search.
    pub steps: u64,
    /// The part of the budget that was used up: "steps", "comparisons" or "memory".
    pub used_up: &'static str,
}

/// Steps that the search of each key gets in the first round; the number doubles in each further round.
const FIRST_SLICE: u64 = 256;

/// Looks for an order of the operations in which each takes effect between its call and its return, and
/// gives the recorded answer.
///
/// The result depends only on the arguments. The keys are searched in turns of growing length, so
/// that a violation in one is found even if another is too hard; the first one found is reported.
pub fn check(history: &History, budget: Budget) -> CheckResult {
    let mut running = Vec::new();
    let mut orders = Orders::new();
    let mut spent = Budget::NOTHING;
    let mut refuted = None;
    for (key, ids) in partitions(history) {
        let mut items = items(history, ids);
        let cuts = Cuts::new(&items);
        let conflict = match decide(&items, cuts.as_ref()) {
            Found::Order(order) => {
                orders.insert(key, order);
                continue;
            }
            _ if refuted.is_some() => continue,
            Found::Conflict(conflict) => Some(conflict),
            _ => survey(&items, &mut spent.work),
        };
        if let Some(cuts) = &cuts {
            cuts.rank(&mut items);
        }
        if let Some(conflict) = conflict {
            refuted = Some(Refuted { key, items, cuts, conflict, from: Furthest::default() });
        } else {
            let search = Search::new(items);
            spent = spent.plus(search.used());
            running.push((key, cuts, search));
        }
    }
    if let Some(refuted) = refuted {
        return blame::find(refuted, orders, spent, budget);
    }
    let mut slice = FIRST_SLICE;
    while !running.is_empty() {
        let mut rest = Vec::with_capacity(running.len());
        for (key, cuts, mut search) in running {
            let before = search.used();
            let left = budget.minus(spent);
            let turn = Budget { steps: left.steps.min(slice), ..left };
            let found = search.run(before.plus(turn));
            spent = spent.plus(search.used().minus(before));
            match found {
                Found::Order(order) => {
                    spent.bytes -= search.used().bytes;
                    orders.insert(key, order);
                }
                Found::Nothing | Found::Conflict(_) => {
                    drop(rest); // frees memory for the explanation
                    let (items, from) = search.stop();
                    let conflict = (0..items.len()).collect();
                    let refuted = Refuted { key, items, cuts, conflict, from };
                    return blame::find(refuted, orders, spent, budget);
                }
                Found::Undecided => rest.push((key, cuts, search)),
            }
        }
        running = rest;
        slice *= 2;
        if !running.is_empty()
            && let Some(used_up) = spent.exhausted(budget)
        {
            return CheckResult::Unknown(Undecided { others: orders, steps: spent.steps, used_up });
        }
    }
    CheckResult::Linearizable(Proof { orders, steps: spent.steps })
}

/// Returns the operations by key, in the order of their calls.
fn partitions(history: &History) -> Orders {
    let mut partitions = Orders::new();
    for (id, operation) in history.operations() {
        match partitions.get_mut(&**operation.op.key()) {
            Some(ids) => ids.push(id),
            None => drop(partitions.insert(Arc::clone(operation.op.key()), vec![id])),
        }
    }
    partitions
}

/// Returns these operations, except for gets that never returned.
fn items(history: &History, ids: Vec<OpId>) -> Vec<Item<'_>> {
    let items = ids.into_iter().map(|id| {
        let (returned, output) =
            history[id].returned().map(|(at, output)| (at.place, output)).unzip();
        Item { id, op: &history[id].op, call: history[id].called.place, returned, output, rank: 0 }
    });
    items.filter(|item| !(item.is_open() && item.is_get())).collect()
}
