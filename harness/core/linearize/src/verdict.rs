//! The three possible results of a check.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::history::OpId;

/// For each key, the operations that took effect, in an order that explains every answer. It contains all operations
/// that returned, and any others that it uses to explain answers.
pub type Orders = BTreeMap<Arc<str>, Vec<OpId>>;

/// The result of [`check`](crate::check).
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
