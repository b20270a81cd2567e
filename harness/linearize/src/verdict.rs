//! The three possible results of a check.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::history::OpId;

/// A linearization for each key. It includes every operation that returned, and any pending
/// operations used to explain the results.
pub type Orders = BTreeMap<Arc<str>, Vec<OpId>>;

/// The result of [`check`](crate::check).
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use = "the test should fail unless the history is linearizable"]
pub enum CheckResult {
    /// The history is linearizable, with a proof.
    Linearizable(Proof),
    /// The history is not linearizable.
    NotLinearizable(Box<Violation>),
    /// The budget ran out before the check finished. Do not treat this as a pass.
    Unknown(Undecided),
}

impl CheckResult {
    /// Returns `true` if the history is known to be linearizable.
    pub fn is_linearizable(&self) -> bool {
        matches!(self, Self::Linearizable(_))
    }
}

/// Evidence that a history is linearizable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proof {
    /// A linearization for each key.
    pub orders: Orders,
    /// The number of search steps taken.
    pub steps: u64,
}

/// Evidence that a history is not linearizable. [`explain`](Self::explain) formats it for a report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The key whose operations are not linearizable. The check stops at the first violation, so
    /// other keys may remain unchecked.
    pub key: Arc<str>,
    /// The operation that cannot be linearized. The history was linearizable until it returned.
    pub operation: OpId,
    /// The operations that conflict with `operation`, in call order. The listed operations and `operation` cannot all
    /// have happened as recorded, whatever the rest of the history did. Empty if `operation` is impossible by itself.
    pub contradicts: Vec<OpId>,
    /// A linearization of the longest linearizable prefix of the history. It includes every operation that returned
    /// before `operation` did.
    pub prefix: Vec<OpId>,
    /// Whether `prefix` is known to be the longest. This is `false` only if the explanation reached
    /// its step limit. In that case `operation` is still a violation, but may not be the earliest
    /// one.
    pub is_longest: bool,
    /// Linearizations of the keys that passed before the violation was found.
    pub others: Orders,
    /// The number of search steps taken to find the violation.
    pub steps: u64,
    /// The number of steps spent on explaining the violation.
    ///
    /// The explanation may take as many steps as the search took, or 100,000 steps plus 64 per operation, whichever is
    /// greater. In either case, the limit is capped at 200,000 steps.
    pub blame_steps: u64,
}

/// The partial result of a check whose budget ran out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Undecided {
    /// Linearizations of the keys that passed.
    pub others: Orders,
    /// The number of search steps taken.
    pub steps: u64,
    /// The resource that ran out: "steps", "comparisons" or "memory".
    pub used_up: &'static str,
}
