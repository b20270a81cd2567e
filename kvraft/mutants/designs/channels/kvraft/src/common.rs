//! The RPCs between clerks and servers.

use labrpc::Rpc;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) enum Kind {
    Get,
    Put,
    Append,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct GetArgs {
    pub(crate) key: String,
    pub(crate) client_id: u128,
    pub(crate) request_id: u64,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct PutAppendArgs {
    pub(crate) key: String,
    pub(crate) value: String,
    pub(crate) kind: Kind,
    pub(crate) client_id: u128,
    pub(crate) request_id: u64,
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub(crate) enum Status {
    Ok,
    NoKey,
    WrongLeader,
    /// The operation may still be executed.
    Timeout,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Reply {
    pub(crate) status: Status,
    pub(crate) value: String,
}

impl From<Status> for Reply {
    fn from(status: Status) -> Reply {
        Reply { status, value: String::new() }
    }
}

impl Rpc for GetArgs {
    const METHOD: &'static str = "KVServer.Get";
    type Reply = Reply;
}

impl Rpc for PutAppendArgs {
    const METHOD: &'static str = "KVServer.PutAppend";
    type Reply = Reply;
}
