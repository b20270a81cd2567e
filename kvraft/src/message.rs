//! The RPCs between clerks and servers.

use labrpc::Rpc;
use serde::{Deserialize, Serialize};

use crate::rsm::{ClientId, SubmitError};

/// An operation on a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Op {
    /// Returns the value; empty if the key is absent.
    Get { key: String },
    /// Replaces the value.
    Put { key: String, value: String },
    /// Appends to the value; like `Put` if the key is absent.
    Append { key: String, value: String },
    /// Executes several operations in one step. Only `raftd` uses this.
    Batch(Vec<Op>),
}

/// The result of an operation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Output {
    /// The value of the key, for a get.
    Value(String),
    /// A put or an append was executed.
    Done,
    /// The results of a batch.
    Batch(Vec<Option<String>>),
}

/// Invoked by clerks to execute an operation. A retry does not execute a write again.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) client: ClientId,
    /// Number of the operation among those of its clerk, from 1; a retry has the same number.
    pub(crate) seq: u64,
    pub(crate) op: Op,
}

impl Rpc for Request {
    const METHOD: &'static str = "Kv.Op";
    type Reply = Result<Output, SubmitError>;
}
