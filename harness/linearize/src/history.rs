//! Records the operations that clients observed: [`History`], and [`Recorder`] for sharing one between clients.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::kv::{KvOp, KvOutput};
use crate::model;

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

/// A recorded operation on a key/value store.
pub type Operation = model::Operation<KvOp, KvOutput>;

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
pub type History = model::History<KvOp, KvOutput>;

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
