//! Records the operations that clients observed: [`History`], and [`Recorder`] for sharing one between clients.

use std::ops::Index;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::kv::{KvOp, KvOutput};

/// Identifies an operation within one history. Operations are numbered in the order of their calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OpId(pub usize);

/// The position and time of a call or return.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    /// The zero-based position among all calls and returns in the history. The checker orders
    /// events by this field, not by `time`.
    pub place: u64,
    /// The time since the history began. It is used only for display.
    pub time: Duration,
}

impl Moment {
    /// Returns the moment of a new event, and increments the history's event counter, `events`.
    pub(crate) fn next(events: &mut u64, time: Duration) -> Moment {
        let place = *events;
        *events += 1;
        Moment { place, time }
    }
}

/// A recorded client operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    /// The name of the client that called the operation.
    pub client: Arc<str>,
    /// The operation and its arguments.
    pub op: KvOp,
    /// When the operation was called. It cannot take effect before this moment.
    pub called: Moment,
    /// Whether the operation returned, and with what result.
    pub outcome: Completion,
}

impl Operation {
    /// Returns when the operation returned and its result, or `None` if it is still pending.
    pub fn returned(&self) -> Option<(Moment, &KvOutput)> {
        match &self.outcome {
            Completion::Returned { at, output } => Some((*at, output)),
            Completion::Open => None,
        }
    }
}

/// Whether an operation has returned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Completion {
    /// The operation returned, so it took effect between its call and `at`.
    Returned {
        /// When the operation returned.
        at: Moment,
        /// The result that the client received.
        output: KvOutput,
    },
    /// The operation is pending. It may take effect at any time after its call, or never.
    Open,
}

/// A record of all clients' operations on a key/value store, and the input to
/// [`check`](crate::check).
///
/// Calls and returns must be recorded in the order in which they happened, because timestamps are
/// used only for display. Each operation returns at most once. To record from several tasks, use a
/// [`Recorder`].
///
/// ```
/// use linearize::{Budget, History, KvOp, KvOutput, check};
/// use std::time::Duration;
///
/// let ms = Duration::from_millis;
/// let mut history = History::default();
/// history.call("C1", ms(1), KvOp::put("x", "a")); // never returns, but may take effect
/// let read = history.call("C2", ms(2), KvOp::get("x"));
/// history.returned(read, ms(3), KvOutput::value("a"));
/// assert!(check(&history, Budget::default()).is_linearizable());
/// ```
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct History {
    operations: Vec<Operation>,
    /// The number of calls and returns recorded so far.
    events: u64,
}

impl History {
    /// Records that `client` calls `op`. The operation is [`Completion::Open`] until it returns.
    pub fn call(&mut self, client: impl Into<Arc<str>>, time: Duration, op: KvOp) -> OpId {
        let called = Moment::next(&mut self.events, time);
        let client = client.into();
        self.operations.push(Operation { client, op, called, outcome: Completion::Open });
        OpId(self.operations.len() - 1)
    }

    /// Records that the operation returns `output`.
    ///
    /// # Panics
    ///
    /// Panics if the operation has already returned.
    #[track_caller]
    pub fn returned(&mut self, id: OpId, time: Duration, output: KvOutput) {
        let at = Moment::next(&mut self.events, time);
        let outcome = &mut self.operations[id.0].outcome;
        assert_eq!(*outcome, Completion::Open, "operation {} returned twice", id.0);
        *outcome = Completion::Returned { at, output };
    }

    /// Returns all operations with their ids, in the order of their calls.
    pub fn operations(&self) -> impl ExactSizeIterator<Item = (OpId, &Operation)> {
        self.operations.iter().enumerate().map(|(i, operation)| (OpId(i), operation))
    }

    /// Returns the number of operations.
    pub fn len(&self) -> usize {
        self.operations.len()
    }

    /// Returns `true` if there are no operations.
    pub fn is_empty(&self) -> bool {
        self.operations.is_empty()
    }
}

impl Index<OpId> for History {
    type Output = Operation;

    fn index(&self, id: OpId) -> &Operation {
        &self.operations[id.0]
    }
}

/// A handle that lets concurrent clients record into one [`History`]. Clones are cheap, and share
/// the history.
///
/// The caller supplies the timestamps, so any clock works. See the [crate documentation](crate) for
/// an example.
#[derive(Debug, Clone, Default)]
pub struct Recorder {
    // This lock is held only briefly and never across a blocking call, so it is also safe in a simulation.
    history: Arc<Mutex<History>>,
}

impl Recorder {
    /// Records a call. Use this right before the client's operation begins.
    #[must_use = "an operation whose return is not recorded counts as one that never returned"]
    pub fn call(&self, client: impl Into<Arc<str>>, time: Duration, op: KvOp) -> OpId {
        self.history.lock().call(client, time, op)
    }

    /// Records the return. Use this right after the client's operation has ended.
    ///
    /// # Panics
    ///
    /// Panics if the operation has already returned.
    pub fn returned(&self, id: OpId, time: Duration, output: KvOutput) {
        self.history.lock().returned(id, time, output);
    }

    /// Returns the history so far.
    pub fn history(&self) -> History {
        self.history.lock().clone()
    }
}
