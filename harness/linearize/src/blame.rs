//! Reduces a non-linearizable history of one key to a single culprit operation and the operations that it contradicts.
//!
//! A history that is not linearizable is called *illegal* here. To *weaken* an operation is to treat it as pending, so
//! that it may take effect at any time after its call, or never. Weakening cannot make a legal history illegal, so if
//! the history is still illegal after some operations are weakened, those operations are not to blame.
//!
//! - The culprit is the operation whose return first makes the history illegal. Until that return, it is treated as
//!   pending.
//! - The operations that it contradicts are those that cannot be weakened without making the history legal.

use std::sync::Arc;

use crate::blocks::{MAX_CONFLICT, decide};
use crate::budget::Budget;
use crate::cutter::Cuts;
use crate::history::OpId;
use crate::item::{Found, Item};
use crate::search::{Furthest, Search};
use crate::survey::survey;
use crate::verdict::{CheckResult, Orders, Violation};

/// The minimum step budget for explaining a violation. It applies even if the violation was found without a search.
/// Each operation adds `MIN_STEPS_EACH` steps. The resulting budget takes tens of milliseconds to use up, and is enough
/// to minimize most explanations.
const MIN_STEPS: u64 = 100_000;
const MIN_STEPS_EACH: u64 = 64;
/// The maximum step budget for an explanation.
const MAX_STEPS: u64 = 200_000;
/// An explanation gets at least this many comparisons (`Budget::work`) for each step in its budget.
const WORK_EACH: u64 = 256;
/// Converts the work of preparing a history for a check into budget steps: this many operations cost one step.
const PREPARED: u64 = 16;
/// The number of operations above which a history counts as long. Checking each weakened variant of such a history
/// takes noticeable time.
const LONG: usize = 1 << 13;
/// How many times `first_illegal_return` tries its fast path before it falls back to a binary search. An attempt either
/// confirms that the current conflict is the earliest, or finds an earlier one.
const SHORTCUTS: usize = 12;

/// A key whose operations are known not to be linearizable, with the data needed to explain why.
pub(crate) struct Refuted<'a> {
    pub key: Arc<str>,
    pub items: Vec<Item<'a>>,
    pub cuts: Option<Cuts>,
    /// The indexes of the conflicting items. These items have no valid order, even if all others are treated as
    /// pending.
    pub conflict: Vec<usize>,
    /// The longest prefix of the history that the search linearized. Empty if no search was needed.
    pub from: Furthest,
}

/// Explains why the history in `refuted` is not linearizable. `spent` is the budget that was used to detect the
/// violation. `others` holds the linearizations of the other keys, which are included in the result.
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

/// Double-checks that `items`, the reduced history, is not linearizable. Panics if a valid order is found.
///
/// This uses the general search, which is independent of the fast path in the `cutter` and `blocks` modules. The check
/// is skipped if the history's get results are too numerous or too long.
fn confirm(items: &[Item<'_>]) {
    let gets = items.iter().filter(|item| !item.is_open() && item.is_get());
    let answers: String = gets.map(Item::text).collect();
    if answers.len().saturating_mul(items.len()) > 1 << 30 {
        return;
    }
    // Omit the pending operations that cannot help to linearize the history: gets, and writes whose value appears in no
    // get's result.
    let matters =
        |item: &&Item<'_>| !item.is_open() || (!item.is_get() && answers.contains(item.text()));
    let limit = Budget { work: MIN_STEPS * WORK_EACH, ..Budget::of_steps(MIN_STEPS) };
    let found = Search::new(items.iter().filter(matters).copied().collect()).run(limit);
    assert!(!matches!(found, Found::Order(_)), "a bug in `linearize`: its two methods disagree");
}

/// A return event that makes the history non-linearizable.
struct IllegalReturn {
    place: u64,
    /// A linearization of the history before this return.
    prefix: Vec<OpId>,
    /// `true` if this is known to be the earliest illegal return. The search may run out of budget before proving that.
    is_first: bool,
}

/// Checks variants of one history, in which the history is truncated or some operations are treated as pending. All the
/// checks share one budget.
struct Blamer {
    /// The remaining budget. The memory limit applies to each search separately.
    left: Budget,
    cuts: Option<Cuts>,
    /// The earliest-ending conflict found so far. A conflict is a list of the indexes of items that have no valid
    /// order. The general search does not report which items conflict, so this field is cleared if that search finds a
    /// shorter non-linearizable prefix.
    conflict: Vec<usize>,
}

impl Blamer {
    /// Checks whether `items` are linearizable. If a search is needed, it may use `1 / parts` of the remaining budget.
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

    /// Finds the first return at which the history stops being linearizable.
    fn first_illegal_return(&mut self, items: &[Item<'_>], from: Furthest) -> IllegalReturn {
        let end = |conflict: &[usize]| {
            let returns = conflict.iter().filter_map(|&i| items[i].returned);
            returns.max().expect("a history without returns is legal")
        };
        let mut shorter = items.to_vec();
        // Fast path: the history usually stops being linearizable when the last operation in `self.conflict` returns.
        // To confirm that, check that the history is linearizable until just before then.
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
        // Binary search for the first illegal return. Initially, the history before `returns[low]` is linearizable, as
        // `from.order` shows. The history up to and including `returns[high]` is not.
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
                // The check was inconclusive. Only a proven violation may be reported, so look for one after
                // `returns[middle]`.
                Found::Undecided => low = middle + 1,
            }
        }
        IllegalReturn { place: returns[high], prefix, is_first: known_legal == high }
    }

    /// Treats as many operations as possible as pending, while keeping the history non-linearizable. `culprit` always
    /// stays completed. Returns the IDs of the other operations that had to stay completed.
    fn needed(&mut self, items: &mut [Item<'_>], culprit: usize) -> Vec<OpId> {
        // If the history is long and a small conflict is already known, treat every operation outside that conflict as
        // pending. Without this shortcut, the loop below would take dozens of checks to find the needed operations that
        // are closest to the culprit.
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

    /// Weakens (treats as pending) as many consecutive operations in `others` as possible, starting at index `from`.
    /// The history must stay non-linearizable. Earlier operations are weakened first, so that the remaining ones are
    /// close in time to the culprit.
    ///
    /// Returns the index of the first operation that cannot be weakened. It and all later ones are left unchanged.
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
        // Binary search for how many operations can be weakened (treated as pending). Invariant: weakening
        // `others[from..low]` leaves the history non-linearizable. Weakening `others[from..high]` makes it
        // linearizable, or makes the check inconclusive.
        let mut low = from;
        let mut high = others.len() + 1;
        // First try values of `middle` close to `high`, which weaken almost every operation. Usually only a few
        // operations are needed for the violation, and a history with few completed operations is cheap to check.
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
