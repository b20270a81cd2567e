//! What a service and this layer expect of each other.

use serde::{Deserialize, Serialize, de::DeserializeOwned};

/// The state of a service, and what an operation does to it.
///
/// All servers execute the same operations in the same order, and must reach the same state. So
/// nothing else may affect it: no clock, no randomness, and no call to another server.
pub trait StateMachine: Send + 'static {
    /// An operation. It goes through the log.
    type Op: Serialize + DeserializeOwned + Clone + Send + Sync + 'static;
    /// The result of an operation.
    type Output: Clone + Send + Sync + 'static;

    /// Executes a committed operation.
    fn apply(&mut self, op: Self::Op) -> Self::Output;

    /// Encodes the whole state. The result must not be empty, since that means "no snapshot".
    fn snapshot(&self) -> Vec<u8>;

    /// Replaces the whole state with one that [`snapshot`](Self::snapshot) encoded, on this
    /// server or another.
    fn restore(&mut self, snapshot: &[u8]);
}

/// Why [`Rsm::submit`](crate::Rsm::submit) has no result. Both are `ErrWrongLeader` in Go.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum SubmitError {
    /// This server is not the leader. The operation is in no log, and will never be executed.
    #[error("this server is not the leader")]
    NotLeader,
    /// The operation was appended to the log, but this server cannot tell whether it commits. It
    /// may have been executed, may be executed later, or may be lost.
    #[error("the operation may or may not be executed")]
    Unknown,
}
