//! Finds the operation that cannot fit in an illegal history of one key, and the operations that it contradicts.
//!
//! Both are found by repeating the search on weaker histories, which demand less. Weakening a
//! linearizable history leaves it linearizable; so if a weaker history is still illegal, the demands
//! that it lacks are not to blame.
//!
//! - The operation that cannot fit is the one at whose return the history becomes illegal. Before
//!   that return the operation counts as one that has not returned.
//! - The operations that it contradicts are those that cannot be weakened to "took effect at any
//!   time after its call, or never" without making the history legal.

use std::sync::Arc;

use crate::check::{Budget, CheckResult, Orders, Violation};
use crate::history::OpId;
use crate::search::{Found, Furthest, Item, Search};
use crate::survey::survey;

/// Steps that an explanation may always take, even if the violation was found without a search, and
/// further steps for each operation. They take tens of milliseconds, and are enough to make most
/// explanations as short as possible.
const MIN_STEPS: u64 = 100_000;
const MIN_STEPS_EACH: u64 = 64;
/// Maximum number of steps of an explanation.
const MAX_STEPS: u64 = 200_000;
/// Work that an explanation may always do for each of its steps.
const WORK_EACH: u64 = 256;
/// Preparing a search costs one step for this many operations.
const PREPARED: u64 = 16;

/// Explains why `items`, the operations on `key`, have no valid order. `spent` is the cost of the search that found
/// this out, and `from` is how far it got. If `impossible_at` is set, the operations up to that return are known to
/// have no valid order. `others` are the orders of other keys.
pub(crate) fn find(
    key: Arc<str>,
    items: &[Item<'_>],
    from: Furthest,
    impossible_at: Option<u64>,
    others: Orders,
    spent: Budget,
    budget: Budget,
) -> CheckResult {
    let fewest = MIN_STEPS + MIN_STEPS_EACH * items.len() as u64;
    let steps = spent.steps.max(fewest).min(MAX_STEPS);
    let work = spent.work.max(steps * WORK_EACH).min(budget.work);
    let mut blamer = Blamer { left: Budget { steps, work, ..budget } };
    let (last, prefix, is_longest) = blamer.first_illegal_return(items, from, impossible_at);
    let mut items = cut(items, last);
    let culprit = items
        .iter()
        .position(|item| item.returned == Some(last))
        .expect("the last return of an illegal history is that of one of its operations");
    let contradicts = blamer.needed(&mut items, culprit);
    CheckResult::NotLinearizable(Box::new(Violation {
        key,
        operation: items[culprit].id,
        contradicts,
        prefix,
        is_longest,
        others,
        steps: spent.steps,
        blame_steps: steps - blamer.left.steps,
    }))
}

/// Searches variants of one history, until the budget is used up.
struct Blamer {
    /// The remaining budget. Its memory is available to each search separately.
    left: Budget,
}

impl Blamer {
    /// Runs a search with the remaining budget divided by `parts`.
    fn ask(&mut self, mut items: Vec<Item<'_>>, parts: u64) -> Found {
        if self.is_exhausted() {
            return Found::Undecided;
        }
        let limit =
            Budget { steps: self.left.steps / parts, work: self.left.work / parts, ..self.left };
        let (impossible_at, work) = survey(&mut items);
        let steps = items.len() as u64 / PREPARED;
        self.left = self.left.minus(Budget { steps, work, bytes: 0 });
        if impossible_at.is_some() {
            return Found::Nothing;
        }
        let mut search = Search::new(items);
        let found = search.run(limit);
        self.left = self.left.minus(Budget { bytes: 0, ..search.used() });
        found
    }

    /// Returns the place of the first return at which the history becomes illegal, an order that explains
    /// everything before it, and whether this return is certainly the first.
    fn first_illegal_return(
        &mut self,
        items: &[Item<'_>],
        from: Furthest,
        impossible_at: Option<u64>,
    ) -> (u64, Vec<OpId>, bool) {
        let mut returns: Vec<u64> = items.iter().filter_map(|item| item.returned).collect();
        returns.sort_unstable();
        // `from` explains the returns before number `low`; the history up to return number `high` is illegal.
        let mut low = returns.partition_point(|&place| place < from.place);
        let mut high = returns.len() - 1;
        if let Some(place) = impossible_at {
            high = high.min(returns.partition_point(|&other| other < place));
        }
        let mut prefix = from.order;
        let mut known_legal = low;
        while low < high {
            let middle = low.midpoint(high);
            match self.ask(cut(items, returns[middle]), 4) {
                Found::Order(order) => {
                    prefix = order;
                    low = middle + 1;
                    known_legal = low;
                }
                Found::Nothing => high = middle,
                // Only a certain result may be reported, so look for a later return.
                Found::Undecided => low = middle + 1,
            }
        }
        (returns[high], prefix, known_legal == high)
    }

    /// Weakens all `items` that have returned, except `culprit` and those that are needed to keep the history
    /// illegal. Returns the needed ones.
    fn needed(&mut self, items: &mut [Item<'_>], culprit: usize) -> Vec<OpId> {
        let is_other = |(i, item): &(usize, Item<'_>)| *i != culprit && !item.is_open();
        let others: Vec<_> = items.iter().copied().enumerate().filter(is_other).collect();
        let mut needed = Vec::new();
        let mut from = 0;
        while !self.is_exhausted() {
            from = self.first_needed(items, &others, from);
            let Some((_, item)) = others.get(from) else { break };
            needed.push(item.id);
            from += 1;
        }
        needed.extend(others.iter().skip(from).map(|(_, item)| item.id));
        needed
    }

    /// Weakens `others` from number `from` on, early ones first, so that those that remain are close to the
    /// operation that cannot fit. Returns the number of the first that cannot be weakened; it and all after
    /// it stay as they are.
    fn first_needed<'a>(
        &mut self,
        items: &mut [Item<'a>],
        others: &[(usize, Item<'a>)],
        from: usize,
    ) -> usize {
        let demand = |items: &mut [Item<'a>], first: usize| {
            for (n, &(i, item)) in others.iter().enumerate().skip(from) {
                items[i] = if n < first { item.open() } else { item };
            }
        };
        // The history is illegal with the demands from `low` on; with those from `high` on, it is legal or
        // undecided.
        let (mut low, mut high) = (from, others.len() + 1);
        // Usually few are needed, and a search with few demands is cheap.
        let mut near = 1;
        while high - low > 1 {
            let middle = low.midpoint(high).max(high.saturating_sub(near));
            near = near.saturating_mul(2);
            demand(items, middle);
            if matches!(self.ask(items.to_vec(), 16), Found::Nothing) {
                low = middle;
            } else {
                high = middle;
            }
        }
        demand(items, low);
        low
    }

    fn is_exhausted(&self) -> bool {
        self.left.steps == 0 || self.left.work == 0
    }
}

/// Returns the history up to and including the event at `last`.
fn cut<'a>(items: &[Item<'a>], last: u64) -> Vec<Item<'a>> {
    items
        .iter()
        .filter(|item| item.call <= last)
        .map(|item| if item.returned > Some(last) { item.open() } else { *item })
        .collect()
}
