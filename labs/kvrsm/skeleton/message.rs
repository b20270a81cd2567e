//! The RPCs between clerks and servers.

use kvapi::{PutError, Version, Versioned};
use labrpc::Rpc;
use rsm::SubmitError;
use serde::{Deserialize, Serialize};

/// Asks for the value and the version of a key.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct GetArgs {
    pub(crate) key: String,
}

impl Rpc for GetArgs {
    const METHOD: &'static str = "Kv.Get";
    type Reply = Result<Option<Versioned>, SubmitError>;
}

/// Asks to replace the value of a key, if the key is at `version`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct PutArgs {
    pub(crate) key: String,
    pub(crate) value: String,
    pub(crate) version: Version,
}

impl Rpc for PutArgs {
    const METHOD: &'static str = "Kv.Put";
    /// The outer result says whether the put was executed, and the inner one what it did.
    type Reply = Result<Result<(), PutError>, SubmitError>;
}
