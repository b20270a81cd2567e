//! Linearizability checking for any kind of object, such as a queue, a register or a versioned
//! store.
//!
//! A [`Model`] describes how the object behaves when it executes one operation at a time.
//! [`check_model`](crate::check_model) searches for an order of the recorded operations that the
//! model accepts.
//!
//! ```
//! use linearize::model::{History, Model, Verdict};
//! use linearize::{Budget, check_model};
//! use std::time::Duration;
//!
//! /// A counter whose only operation adds a number, and returns the sum.
//! struct Counter;
//!
//! impl Model for Counter {
//!     type Op = u64;
//!     type Output = u64;
//!     type State = u64;
//!
//!     fn initial(&self) -> u64 {
//!         0
//!     }
//!
//!     fn step(&self, count: &u64, add: &u64, output: Option<&u64>) -> Option<u64> {
//!         let sum = count + add;
//!         output.is_none_or(|output| *output == sum).then_some(sum)
//!     }
//! }
//!
//! let ms = Duration::from_millis;
//! let mut history = History::default();
//! let first = history.call("C1", ms(1), 1);
//! let second = history.call("C2", ms(2), 10);
//! history.returned(first, ms(3), 11); // so the second took effect first ...
//! assert!(check_model(&Counter, &history, Budget::default()).is_linearizable());
//!
//! history.returned(second, ms(4), 11); // ... and must return 10
//! let Verdict::NotLinearizable(found) = check_model(&Counter, &history, Budget::default()) else {
//!     panic!("two equal sums were not noticed");
//! };
//! assert_eq!((found.operation, found.state), (first, 0));
//! ```
//!
//! In the worst case, the search time is exponential in the number of overlapping operations.
//! Implementing [`Model::key`] and [`Model::is_read_only`] avoids most of that cost. An operation
//! that never returned overlaps all later ones, but costs little if a later write would undo it. For a store
//! with only get, put and append, [`check`](crate::check) is much faster.

use std::collections::BTreeMap;
use std::hash::Hash;
use std::ops::Index;
use std::sync::Arc;
use std::time::Duration;

use crate::history::{Moment, OpId};

/// The sequential specification of an object: how it behaves when operations run one at a time.
///
/// The checker starts from the [`initial`](Self::initial) state, and calls [`step`](Self::step) to
/// try operations in different orders. It backtracks and caches states, so `step` must be a pure
/// function. The other two methods are optional, and speed up the search.
///
/// See the [module documentation](crate::model) for an example.
pub trait Model {
    /// An operation with its arguments.
    type Op;
    /// What an operation returns.
    type Output;
    /// The state of the object, or of one key. The search clones it at every step.
    type State: Clone + Eq + Hash;

    /// Returns the state before the first operation.
    fn initial(&self) -> Self::State;

    /// Applies `op` to `state` and returns the new state, or `None` if `op` could not have returned
    /// `output` in that state.
    ///
    /// `output` is `None` if the operation never returned. The model should then accept any result.
    fn step(
        &self,
        state: &Self::State,
        op: &Self::Op,
        output: Option<&Self::Output>,
    ) -> Option<Self::State>;

    /// Returns the key that `op` accesses. A key names an independent part of the object, such as
    /// one entry of a key/value store.
    ///
    /// Each key has a separate state and is checked separately. By default, all operations share
    /// one key.
    fn key<'a>(&self, _op: &'a Self::Op) -> &'a str {
        ""
    }

    /// Returns `true` if `op` cannot change the state when its result is `output`. Return `true` only if that holds
    /// for `state` and for every state that is reachable from it.
    ///
    /// The search places such an operation as soon as the model accepts it, without backtracking.
    /// Returning `false` is always safe. Incorrectly returning `true` can make the checker reject a
    /// linearizable history.
    fn is_read_only(&self, _state: &Self::State, _op: &Self::Op, _output: &Self::Output) -> bool {
        false
    }
}

/// A recorded client operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation<Op, Output> {
    /// The name of the client that called the operation.
    pub client: Arc<str>,
    /// The operation and its arguments.
    pub op: Op,
    /// When the operation was called. It cannot take effect before this moment.
    pub called: Moment,
    /// The operation's return time and result, or `None` if it is still pending. A pending
    /// operation may take effect at any time after its call, or never.
    pub returned: Option<Return<Output>>,
}

impl<Op, Output> Operation<Op, Output> {
    /// Returns when the operation returned and its result, or `None` if it is still pending.
    pub fn returned(&self) -> Option<(Moment, &Output)> {
        self.returned.as_ref().map(|returned| (returned.at, &returned.output))
    }

    /// Returns the operation's result, or `None` if it has not returned.
    pub fn output(&self) -> Option<&Output> {
        self.returned.as_ref().map(|returned| &returned.output)
    }

    /// Returns `true` if this operation had returned when `other` was called.
    pub fn precedes(&self, other: &Self) -> bool {
        self.returned.as_ref().is_some_and(|returned| returned.at < other.called)
    }
}

/// The return time and result of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Return<Output> {
    /// When the operation returned. It took effect before this moment.
    pub at: Moment,
    /// The result that the client received.
    pub output: Output,
}

/// A record of all clients' operations. Calls and returns must be recorded in the order in which
/// they happen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct History<Op, Output> {
    operations: Vec<Operation<Op, Output>>,
    /// The number of calls and returns recorded so far.
    events: u64,
}

impl<Op, Output> Default for History<Op, Output> {
    fn default() -> Self {
        Self { operations: Vec::new(), events: 0 }
    }
}

impl<Op, Output> History<Op, Output> {
    /// Records that `client` calls `op`.
    pub fn call(&mut self, client: impl Into<Arc<str>>, time: Duration, op: Op) -> OpId {
        let called = self.next_moment(time);
        self.operations.push(Operation { client: client.into(), op, called, returned: None });
        OpId(self.operations.len() - 1)
    }

    /// Records that the operation returns `output`.
    ///
    /// # Panics
    ///
    /// Panics if the operation has already returned.
    #[track_caller]
    pub fn returned(&mut self, id: OpId, time: Duration, output: Output) {
        let at = self.next_moment(time);
        let earlier = self.operations[id.0].returned.replace(Return { at, output });
        assert!(earlier.is_none(), "operation {} returned twice", id.0);
    }

    /// Returns all operations in the order of their calls. An [`OpId`] is an index into them.
    pub fn operations(&self) -> &[Operation<Op, Output>] {
        &self.operations
    }

    /// Returns all operations with their ids, in the order of their calls.
    pub fn with_ids(&self) -> impl Iterator<Item = (OpId, &Operation<Op, Output>)> {
        (0..).map(OpId).zip(&self.operations)
    }

    /// Returns the number of operations.
    pub fn len(&self) -> usize {
        self.operations.len()
    }

    /// Returns `true` if there are no operations.
    pub fn is_empty(&self) -> bool {
        self.operations.is_empty()
    }

    fn next_moment(&mut self, time: Duration) -> Moment {
        self.events += 1;
        Moment { place: self.events - 1, time }
    }
}

impl<Op, Output> Index<OpId> for History<Op, Output> {
    type Output = Operation<Op, Output>;

    fn index(&self, id: OpId) -> &Operation<Op, Output> {
        &self.operations[id.0]
    }
}

/// The result of [`check_model`](crate::check_model).
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use = "the test should fail unless the history is linearizable"]
pub enum Verdict<State> {
    /// The history is linearizable. Holds a linearization for each key, which includes every
    /// operation that returned and any pending operations needed to explain the results.
    Linearizable(BTreeMap<Arc<str>, Vec<OpId>>),
    /// The history is not linearizable.
    NotLinearizable(Counterexample<State>),
    /// The budget ran out for at least one key, and no violation was found in the others. Do not
    /// treat this as a pass.
    Unknown {
        /// The first key whose check was inconclusive.
        key: Arc<str>,
        /// The resource that ran out: "steps", "comparisons" or "memory".
        used_up: &'static str,
    },
}

impl<State> Verdict<State> {
    /// Returns `true` if the history is known to be linearizable.
    pub fn is_linearizable(&self) -> bool {
        matches!(self, Self::Linearizable(_))
    }
}

/// Evidence that the operations on one key are not linearizable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Counterexample<State> {
    /// The key whose operations have no valid order.
    pub key: Arc<str>,
    /// The first operation, in return order, that cannot be linearized together with all earlier ones. Other operations
    /// may still have been pending when this one returned. For those, the check uses their eventual results.
    pub operation: OpId,
    /// A linearization that includes every operation that returned earlier than `operation` did.
    pub prefix: Vec<OpId>,
    /// The state after `prefix`. In this state, `operation` cannot return its recorded result.
    pub state: State,
}
