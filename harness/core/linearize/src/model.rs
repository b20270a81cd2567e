//! Checks a history against a model of your own: a queue, a register, a store with versions.
//!
//! A [`Model`] describes the object as if it executed one operation at a time. [`check_model`](crate::check_model)
//! searches for an order of the operations that the model accepts.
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
//! The search takes exponential time in the number of overlapping operations, at worst.
//! [`Model::key`] and [`Model::is_read_only`] avoid most of that. For get, put and append,
//! [`check`](crate::check) is much faster.

use std::collections::BTreeMap;
use std::hash::Hash;
use std::ops::Index;
use std::sync::Arc;
use std::time::Duration;

use crate::history::{Moment, OpId};

/// The sequential specification of an object.
pub trait Model {
    /// An operation with its arguments.
    type Op;
    /// What an operation returns.
    type Output;
    /// The state of the object, or of one key. The search clones it at every step.
    type State: Clone + Eq + Hash;

    /// Returns the state before the first operation.
    fn initial(&self) -> Self::State;

    /// Returns the state after `op`, or `None` if `op` cannot return `output` in `state`. `output`
    /// is `None` if the operation never returned, and then any answer is correct.
    fn step(
        &self,
        state: &Self::State,
        op: &Self::Op,
        output: Option<&Self::Output>,
    ) -> Option<Self::State>;

    /// Returns the part of the object that `op` uses. Each key has a state of its own, and is
    /// checked separately. By default the object has one part.
    fn key<'a>(&self, _op: &'a Self::Op) -> &'a str {
        ""
    }

    /// Returns `true` if an `op` that returns `output` changes neither `state` nor any state that
    /// can follow it. The search places such an operation as soon as it fits, and tries no
    /// alternative. `false` is always safe; a wrong `true` can refute a linearizable history.
    fn is_read_only(&self, _state: &Self::State, _op: &Self::Op, _output: &Self::Output) -> bool {
        false
    }
}

/// One operation of one client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation<Op, Output> {
    /// The client that called it.
    pub client: Arc<str>,
    /// The operation and its arguments.
    pub op: Op,
    /// When it was called. It takes effect after this.
    pub called: Moment,
    /// `None` if it has not returned: then it may take effect at any time after its call, or never.
    pub returned: Option<Return<Output>>,
}

impl<Op, Output> Operation<Op, Output> {
    /// Returns the answer, or `None` if the operation has not returned.
    pub fn output(&self) -> Option<&Output> {
        self.returned.as_ref().map(|returned| &returned.output)
    }

    /// Returns `true` if this operation had returned when `other` was called.
    pub fn precedes(&self, other: &Self) -> bool {
        self.returned.as_ref().is_some_and(|returned| returned.at < other.called)
    }
}

/// The end of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Return<Output> {
    /// When it returned. It took effect before this.
    pub at: Moment,
    /// The answer.
    pub output: Output,
}

/// All operations of all clients. Record calls and returns in the order in which they happen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct History<Op, Output> {
    operations: Vec<Operation<Op, Output>>,
    /// Number of calls and returns.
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
        let called = Moment::next(&mut self.events, time);
        self.operations.push(Operation { client: client.into(), op, called, returned: None });
        OpId(self.operations.len() - 1)
    }

    /// Records that the operation returns `output`.
    ///
    /// # Panics
    ///
    /// If the operation has already returned.
    #[track_caller]
    pub fn returned(&mut self, id: OpId, time: Duration, output: Output) {
        let at = Moment::next(&mut self.events, time);
        let earlier = self.operations[id.0].returned.replace(Return { at, output });
        assert!(earlier.is_none(), "operation {} returned twice", id.0);
    }

    /// Returns all operations in the order of their calls. An [`OpId`] is an index into them.
    pub fn operations(&self) -> &[Operation<Op, Output>] {
        &self.operations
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
#[must_use = "a history that was not found to be linearizable has to fail its test"]
pub enum Verdict<State> {
    /// For each key, an order that explains every answer. It contains all operations that
    /// returned, and any others that it needs.
    Linearizable(BTreeMap<Arc<str>, Vec<OpId>>),
    /// No order explains the answers.
    NotLinearizable(Counterexample<State>),
    /// The budget was used up for this key, and no other key has a violation. Not a pass.
    Unknown {
        /// The first key that was not decided.
        key: Arc<str>,
        /// The part of the budget that was used up: "steps", "comparisons" or "memory".
        used_up: &'static str,
    },
}

impl<State> Verdict<State> {
    /// Returns `true` if the history is known to be linearizable.
    pub fn is_linearizable(&self) -> bool {
        matches!(self, Self::Linearizable(_))
    }
}

/// Where every order of the operations on one key gets stuck.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Counterexample<State> {
    /// The key whose operations have no valid order.
    pub key: Arc<str>,
    /// The first operation, in the order of returns, that no order explains together with all that
    /// returned before it. Operations that overlap it count with the answers that they got later.
    pub operation: OpId,
    /// An order that explains all operations that returned before `operation`.
    pub prefix: Vec<OpId>,
    /// The state after `prefix`, in which `operation` cannot give its answer.
    pub state: State,
}
