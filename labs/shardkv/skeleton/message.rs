//! The RPCs of a group. Clerks send the first two, and controllers the others.
//!
//! You may change them. The timeline shows the steps of a move best if their methods are named
//! freeze, install and delete, and they have a field `shard`.

use std::collections::BTreeMap;

use kvapi::{PutError, Version, Versioned};
use labrpc::Rpc;
use rsm::SubmitError;
use serde::{Deserialize, Serialize};
use shardapi::{ConfigNum, Shard};

/// The keys of one shard, with their values and versions.
pub(crate) type ShardData = BTreeMap<String, Versioned>;

/// The group does not serve the key's shard, and has done nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WrongGroup;

/// The result of a get that a group has executed.
pub(crate) type GetOutput = Result<Option<Versioned>, WrongGroup>;

/// The result of a put that a group has executed.
pub(crate) type PutOutput = Result<Result<(), PutError>, WrongGroup>;

/// Asks for the value and the version of a key.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct GetArgs {
    pub(crate) key: String,
}

impl Rpc for GetArgs {
    const METHOD: &'static str = "Shard.Get";
    type Reply = Result<GetOutput, SubmitError>;
}

/// Asks to replace the value of a key, if the key is at `version`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct PutArgs {
    pub(crate) key: String,
    pub(crate) value: String,
    pub(crate) version: Version,
}

impl Rpc for PutArgs {
    const METHOD: &'static str = "Shard.Put";
    type Reply = Result<PutOutput, SubmitError>;
}

/// Step 1 of a move: asks the old owner to stop serving a shard, and to return its keys.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct FreezeArgs {
    pub(crate) shard: Shard,
    /// The configuration in which the shard has its new owner.
    pub(crate) num: ConfigNum,
}

impl Rpc for FreezeArgs {
    const METHOD: &'static str = "Shard.Freeze";
    /// `None` if the group no longer has the keys of this move.
    type Reply = Result<Option<ShardData>, SubmitError>;
}

/// Step 2 of a move: asks the new owner to serve a shard, with these keys.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct InstallArgs {
    pub(crate) shard: Shard,
    pub(crate) num: ConfigNum,
    pub(crate) data: ShardData,
}

impl Rpc for InstallArgs {
    const METHOD: &'static str = "Shard.Install";
    type Reply = Result<(), SubmitError>;
}

/// Step 3 of a move: asks the old owner to discard the keys that it has frozen.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct DeleteArgs {
    pub(crate) shard: Shard,
    pub(crate) num: ConfigNum,
}

impl Rpc for DeleteArgs {
    const METHOD: &'static str = "Shard.Delete";
    type Reply = Result<(), SubmitError>;
}
