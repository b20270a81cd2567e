//! The entry point for key/value histories: picks a checking method for each key, and divides the budget among the
//! keys.

use std::sync::Arc;

use crate::blame::{self, Refuted};
use crate::blocks::decide;
use crate::budget::Budget;
use crate::cutter::Cuts;
use crate::history::{History, OpId};
use crate::item::{Found, Item};
use crate::search::{Furthest, Search};
use crate::survey::survey;
use crate::verdict::{CheckResult, Orders, Proof, Undecided};

/// The number of search steps that each key gets in the first round. It doubles every round.
const FIRST_SLICE: u64 = 256;

/// Checks whether a key/value history is linearizable.
///
/// It searches for an order in which each operation takes effect between its call and its return,
/// and produces its recorded result.
///
/// The check is deterministic. Keys are searched round-robin, with more steps in each round, so a
/// hard key cannot hide a violation in another. The first violation found is reported.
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

/// Groups the operations by key. Each key's operations are in call order.
fn partitions(history: &History) -> Orders {
    let mut partitions = Orders::new();
    for (id, operation) in history.with_ids() {
        match partitions.get_mut(&**operation.op.key()) {
            Some(ids) => ids.push(id),
            None => drop(partitions.insert(Arc::clone(operation.op.key()), vec![id])),
        }
    }
    partitions
}

/// Converts the operations in `ids` to search items, leaving out gets that never returned.
fn items(history: &History, ids: Vec<OpId>) -> Vec<Item<'_>> {
    let items = ids.into_iter().map(|id| {
        let (returned, output) =
            history[id].returned().map(|(at, output)| (at.place, output)).unzip();
        Item { id, op: &history[id].op, call: history[id].called.place, returned, output, rank: 0 }
    });
    items.filter(|item| !(item.is_open() && item.is_get())).collect()
}
