//! What the clients saw: [`History`], and [`Recorder`], which many clients write to.

use std::ops::Index;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::kv::{KvOp, KvOutput};

/// Identifies an operation within one history. Operations are numbered in the order of their calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OpId(pub usize);

/// When something happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    /// Place among all calls and returns of the history, from 0. This, and not the time, decides the
    /// order of events.
    pub place: u64,
    /// Time since the history began; only for display.
    pub time: Duration,
}

impl Moment {
    /// Returns the moment of a new event, and adds it to the count of `events`.
    pub(crate) fn next(events: &mut u64, time: Duration) -> Moment {
        let place = *events;
        *events += 1;
        Moment { place, time }
    }
}

/// One operation of one client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Operation {
    /// The client that called it.
    pub client: Arc<str>,
    /// The operation and its arguments.
    pub op: KvOp,
    /// When it was called. It takes effect after this.
    pub called: Moment,
    /// How it ended.
    pub outcome: Completion,
}

impl Operation {
    /// Returns the moment at which the operation returned, and its answer, or `None` if it has not returned.
    pub fn returned(&self) -> Option<(Moment, &KvOutput)> {
        match &self.outcome {
            Completion::Returned { at, output } => Some((*at, output)),
            Completion::Open => None,
        }
    }
}

/// How an operation ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Completion {
    /// It returned, and took effect before that.
    Returned {
        /// When it returned.
        at: Moment,
        /// The answer.
        output: KvOutput,
    },
    /// It has not returned: it may take effect at any time after its call, or never.
    Open,
}

/// All operations of all clients, and the order of their calls and returns.
///
/// Calls and returns must be recorded in the order in which they happened.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct History {
    operations: Vec<Operation>,
    /// Number of calls and returns.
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
    /// If the operation has already returned.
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

/// A handle with which many clients write one history. Clones are cheap, and share the history.
///
/// The caller passes the time, so any clock can be used. The [crate's example](crate) uses a recorder.
#[derive(Debug, Clone, Default)]
pub struct Recorder {
    // Held only briefly, and never across anything that waits, so it is safe in a simulation as well.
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
    /// If the operation has already returned.
    pub fn returned(&self, id: OpId, time: Duration, output: KvOutput) {
        self.history.lock().returned(id, time, output);
    }

    /// Returns the history so far.
    pub fn history(&self) -> History {
        self.history.lock().clone()
    }
}
