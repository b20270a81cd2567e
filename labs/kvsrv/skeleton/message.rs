//! The RPCs between clerks and the server.

use kvapi::{PutError, Version, Versioned};
use labrpc::Rpc;
use serde::{Deserialize, Serialize};

/// Asks for the value and the version of a key.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct GetArgs {
    pub(crate) key: String,
}

impl Rpc for GetArgs {
    const METHOD: &'static str = "Kv.Get";
    /// `None` if the key does not exist.
    type Reply = Option<Versioned>;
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
    /// Never [`PutError::Maybe`]: the server knows what it did with a request.
    type Reply = Result<(), PutError>;
}
