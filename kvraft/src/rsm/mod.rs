//! A replicated state machine: the layer between Raft and any service (§8).
//!
//! ```text
//!            submit(client, seq, op)
//!  handler ────────────────────────────▶ start ──▶ Raft
//!     │ waits                                        │ ApplyMsg, in log order
//!     ▼                                              ▼
//!  ┌────────┐  outcome  ┌────────────────── apply loop ──────────────────┐
//!  │ Ticket │◀──────────│ duplicate? ── sessions     machine ── apply(op)│
//!  └────────┘           └──────────────────┬─────────────────────────────┘
//!   one per entry                          │ a clone, if the log is long
//!                                          ▼
//!                              snapshot writer ──▶ raft.snapshot
//! ```
//!
//! A service is a [`StateMachine`]: a state, and what an operation does to it.
//!
//! ```
//! use labgob::{DecodeError, Decoder, Encoder};
//! use kvraft::rsm::StateMachine;
//!
//! /// Returns each number once.
//! #[derive(Clone, Default)]
//! struct Counter {
//!     next: u64,
//! }
//!
//! impl StateMachine for Counter {
//!     type Op = ();
//!     type Output = u64;
//!
//!     fn apply(&mut self, (): ()) -> u64 {
//!         self.next += 1;
//!         self.next
//!     }
//!
//!     fn snapshot(&self, to: &mut Encoder) {
//!         to.encode(&self.next);
//!     }
//!
//!     fn restore(from: &mut Decoder<'_>) -> Result<Counter, DecodeError> {
//!         Ok(Counter { next: from.decode()? })
//!     }
//! }
//!
//! let mut counter = Counter::default();
//! assert_eq!((counter.apply(()), counter.apply(())), (1, 2));
//! ```
//!
//! - `server.rs`: [`Rsm`], one server; [`Rsm::submit`] submits an operation and waits for its result.
//! - `pending.rs`: which requests wait for which entries.
//! - `isolation.rs`: when a request stops waiting.
//! - `retries.rs`: how a retry gets its result without a new entry.
//! - `replica.rs`: the state after the entries applied so far, owned by the apply loop.
//! - `sessions.rs`: which operations have already been executed.
//! - `compaction.rs`: when a snapshot is taken, and how it is encoded in the background.
//! - `reads.rs`: reads outside the log, which only `raftd` uses.

mod compaction;
mod isolation;
mod pending;
mod reads;
mod replica;
mod retries;
mod server;
mod sessions;

use std::fmt;

use labgob::{DecodeError, Decoder, Encoder};
use raft::ServerId;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

pub(crate) use isolation::Isolation;
pub use server::Rsm;
pub use sessions::MAX_SESSIONS;

/// The state of a service. All servers execute the same operations in the same order, so it must depend
/// on nothing else: no clock, no randomness, no hash-map iteration order.
///
/// A clone must be cheap even if the state is large, since operations wait while it is cloned for a snapshot.
pub trait StateMachine: Clone + Send + 'static {
    /// An operation. It goes through the log.
    type Op: Serialize + DeserializeOwned;
    /// The result of an operation. Snapshots include each client's latest output.
    type Output: Serialize + DeserializeOwned + Clone + Send + Sync + 'static;

    /// Executes an operation.
    fn apply(&mut self, op: Self::Op) -> Self::Output;

    /// Returns `true` if this operation changes nothing. It is then executed only on the server that
    /// handles the request, and a retry may execute it again.
    fn is_read_only(op: &Self::Op) -> bool {
        let _ = op;
        false
    }

    /// Encodes the state. Called on a clone, in a separate task, so it may take a long time.
    fn snapshot(&self, to: &mut Encoder);

    /// Decodes what [`snapshot`](Self::snapshot) encoded.
    ///
    /// # Errors
    ///
    /// [`DecodeError`] if the bytes are not a valid state.
    fn restore(from: &mut Decoder<'_>) -> Result<Self, DecodeError>;
}

/// Identifies a client; drawn at random.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub struct ClientId(pub u128);

impl fmt::Display for ClientId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "C{:08x}", self.0 >> 96) // enough to tell apart the clients of one run
    }
}

/// The error returned by [`Rsm::submit`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum SubmitError {
    /// This server is not the leader, and did nothing. An earlier attempt may still succeed.
    #[error("this server is not the leader")]
    NotLeader {
        /// The last known leader.
        leader: Option<ServerId>,
    },
    /// The operation is in the log, but this server lost its leadership, or no majority stored the
    /// entry in time. It may or may not be executed: submit it again with the same number.
    #[error("the operation may or may not be executed")]
    Unknown,
    /// The client has already executed a later operation, so this request is an old duplicate.
    #[error("the client has already executed a later operation")]
    Superseded,
}

/// The outcome of a submitted operation.
type Outcome<T> = Result<T, SubmitError>;
