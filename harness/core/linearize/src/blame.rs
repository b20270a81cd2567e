//! Reduces a non-linearizable history of one key to a single culprit operation and the operations that it contradicts.
//!
//! Both are found by rechecking weakened histories, which have fewer constraints. Weakening a linearizable history
//! keeps it linearizable, so if a weakened history is still illegal, the dropped constraints are not to blame.
//!
//! - The culprit is the operation whose return first makes the history illegal. Until that return, it is treated as
//!   pending.
//! - The operations that it contradicts are those that cannot be weakened to "took effect at any
//!   time after its call, or never" without making the history legal.

use std::sync::Arc;

use crate::blocks::{MAX_CONFLICT, decide};
use crate::budget::Budget;
use crate::cutter::Cuts;
use crate::history::OpId;
use crate::item::{Found, Item};
use crate::search::{Furthest, Search};
use crate::survey::survey;
use crate::verdict::{CheckResult, Orders, Violation};

/// The minimum step budget for an explanation, even if the violation was found without a search: a fixed amount plus an
/// amount per operation. This takes tens of milliseconds, and is enough to minimize most explanations.
const MIN_STEPS: u64 = 100_000;
const MIN_STEPS_EACH: u64 = 64;
/// The maximum step budget for an explanation.
const MAX_STEPS: u64 = 200_000;
/// The minimum work budget for an explanation, per step.
const WORK_EACH: u64 = 256;
/// Preparing a search costs one step for this many operations.
const PREPARED: u64 = 16;
/// Histories with more operations than this count as long, because checking each variant takes noticeable time.
const LONG: usize = 1 << 13;
/// Maximum number of attempts to skip the bisection. Each either succeeds or finds an earlier conflict.
const SHORTCUTS: usize = 12;

/// The operations on a key that have no valid order.
pub(crate) struct Refuted<'a> {
    pub key: Arc<str>,
    pub items: Vec<Item<'a>>,
    pub cuts: Option<Cuts>,
    /// Items that have no valid order even if all others are weakened.
    pub conflict: Vec<usize>,
    /// How far the search got.
    pub from: Furthest,
}

/// Explains a violation. `spent` is the cost of finding it, and `others` holds the other keys' linearizations.
pub(crate) fn find(
    refuted: Refuted<'_>,
    others: Orders,
    spent: Budget,
    budget: Budget,
) -> CheckResult {
    let Refuted { key, mut items, cuts, conflict, from } = refuted;
    let fewest = MIN_STEPS + MIN_STEPS_EACH * items.len() as u64;
    let steps = spent.steps.max(fewest).min(MAX_STEPS);
    let work = spent.work.max(steps * WORK_EACH).min(budget.work);
    let mut blamer = Blamer { left: Budget { steps, work, ..budget }, cuts, conflict };
    let illegal = blamer.first_illegal_return(&items, from);
    cut(&mut items, illegal.place);
    let culprit = items
        .iter()
        .position(|item| item.returned == Some(illegal.place))
        .expect("the last return of an illegal history is that of one of its operations");
    let contradicts = blamer.needed(&mut items, culprit);
    confirm(&items);
    CheckResult::NotLinearizable(Box::new(Violation {
        key,
        operation: items[culprit].id,
        contradicts,
        prefix: illegal.prefix,
        is_longest: illegal.is_first,
        others,
        steps: spent.steps,
        blame_steps: steps - blamer.left.steps,
    }))
}

/// Cross-checks the weakened history with the general search, which is independent of `cutter` and `blocks`. Skips the
/// check if the answers are too numerous or too long.
fn confirm(items: &[Item<'_>]) {
    let gets = items.iter().filter(|item| !item.is_open() && item.is_get());
    let answers: String = gets.map(Item::text).collect();
    if answers.len().saturating_mul(items.len()) > 1 << 30 {
        return;
    }
    // A pending write that appears in no answer cannot help to linearize the history.
    let matters =
        |item: &&Item<'_>| !item.is_open() || (!item.is_get() && answers.contains(item.text()));
    let limit = Budget { work: MIN_STEPS * WORK_EACH, ..Budget::of_steps(MIN_STEPS) };
    let found = Search::new(items.iter().filter(matters).copied().collect()).run(limit);
    assert!(!matches!(found, Found::Order(_)), "a bug in `linearize`: its two methods disagree");
}

/// A return that makes the history illegal.
struct IllegalReturn {
    place: u64,
    /// An order that explains everything before it.
    prefix: Vec<OpId>,
    /// `true` if this is known to be the earliest illegal return. The search may run out of budget before proving that.
    is_first: bool,
}

/// Checks variants of one history, until the budget is used up.
struct Blamer {
    /// The remaining budget. The memory limit applies to each search separately.
    left: Budget,
    cuts: Option<Cuts>,
    /// The conflict that ends first, among those found; empty if the search has refuted a shorter history.
    conflict: Vec<usize>,
}

impl Blamer {
    /// Checks `items`. If that takes a search, it gets the remaining budget divided by `parts`.
    fn check(&mut self, items: &[Item<'_>], parts: u64) -> Found {
        if self.is_exhausted() {
            return Found::Undecided;
        }
        let limit =
            Budget { steps: self.left.steps / parts, work: self.left.work / parts, ..self.left };
        let mut found = decide(items, self.cuts.as_ref());
        let mut work = 0;
        let mut size = items.len().min(LONG);
        if matches!(found, Found::Undecided) {
            found = survey(items, &mut work).map_or(found, Found::Conflict);
            size = items.len();
        }
        self.left = self.left.minus(Budget { steps: size as u64 / PREPARED, work, bytes: 0 });
        if !matches!(found, Found::Undecided) {
            return found;
        }
        let mut search = Search::new(items.to_vec());
        let found = search.run(limit);
        self.left = self.left.minus(Budget { bytes: 0, ..search.used() });
        found
    }

    /// Finds the first return at which the history becomes illegal.
    fn first_illegal_return(&mut self, items: &[Item<'_>], from: Furthest) -> IllegalReturn {
        let end = |conflict: &[usize]| {
            let returns = conflict.iter().filter_map(|&i| items[i].returned);
            returns.max().expect("a history without returns is legal")
        };
        let mut shorter = items.to_vec();
        // Usually everything before the end of the conflict is legal.
        for _ in 0..SHORTCUTS {
            let last = end(&self.conflict);
            cut(&mut shorter, last - 1);
            match decide(&shorter, self.cuts.as_ref()) {
                Found::Order(order) => {
                    return IllegalReturn { place: last, prefix: order, is_first: true };
                }
                Found::Conflict(conflict) => self.conflict = conflict,
                _ => break,
            }
        }
        let mut returns: Vec<u64> = items.iter().filter_map(|item| item.returned).collect();
        returns.sort_unstable();
        let number = |place| returns.partition_point(|&other| other < place);
        // `from` explains the returns before number `low`; the history up to return number `high` is illegal.
        let mut low = number(from.place);
        let mut high = number(end(&self.conflict));
        let mut prefix = from.order;
        let mut known_legal = low;
        while low < high {
            let middle = low.midpoint(high);
            items.clone_into(&mut shorter);
            cut(&mut shorter, returns[middle]);
            match self.check(&shorter, 4) {
                Found::Order(order) => {
                    prefix = order;
                    low = middle + 1;
                    known_legal = low;
                }
                Found::Nothing => {
                    high = middle;
                    self.conflict.clear();
                }
                Found::Conflict(conflict) => {
                    high = number(end(&conflict));
                    self.conflict = conflict;
                }
                // Only a proven violation may be reported, so look for a later return.
                Found::Undecided => low = middle + 1,
            }
        }
        IllegalReturn { place: returns[high], prefix, is_first: known_legal == high }
    }

    /// Weakens all `items` that have returned, except `culprit` and those that are needed to keep the history
    /// illegal. Returns the needed ones.
    fn needed(&mut self, items: &mut [Item<'_>], culprit: usize) -> Vec<OpId> {
        // Any small conflict will do in a long history; looking for the closest would take dozens of checks.
        if items.len() > LONG && (1..=MAX_CONFLICT).contains(&self.conflict.len()) {
            for i in (0..items.len()).filter(|i| !self.conflict.contains(i)) {
                items[i] = items[i].open();
            }
        }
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

    /// Weakens as many of `others` as possible, starting at index `from`. Earlier operations go first, so that those
    /// that remain are close to the culprit. Returns the index of the first that cannot be weakened, and leaves it and
    /// all later ones unchanged.
    fn first_needed<'a>(
        &mut self,
        items: &mut [Item<'a>],
        others: &[(usize, Item<'a>)],
        from: usize,
    ) -> usize {
        let require = |items: &mut [Item<'a>], first: usize| {
            for (n, &(i, item)) in others.iter().enumerate().skip(from) {
                items[i] = if n < first { item.open() } else { item };
            }
        };
        // Invariant: the history is illegal with the constraints from `low` onward, and legal or undecided with those
        // from `high` onward.
        let mut low = from;
        let mut high = others.len() + 1;
        // Probe near the end first: usually only a few operations are needed, and a search with few constraints is
        // cheap.
        let mut near = 1;
        while high - low > 1 {
            let middle = low.midpoint(high).max(high.saturating_sub(near));
            near = near.saturating_mul(2);
            require(items, middle);
            if matches!(self.check(items, 16), Found::Nothing | Found::Conflict(_)) {
                low = middle;
            } else {
                high = middle;
            }
        }
        require(items, low);
        low
    }

    fn is_exhausted(&self) -> bool {
        self.left.steps == 0 || self.left.work == 0
    }
}

/// Truncates the history after position `last`. Operations that return later become pending.
fn cut(items: &mut Vec<Item<'_>>, last: u64) {
    items.truncate(items.partition_point(|item| item.call <= last));
    for item in items.iter_mut().filter(|item| item.returned > Some(last)) {
        *item = item.open();
    }
}
