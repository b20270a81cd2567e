//! The RPCs from a worker to the coordinator. Change this one, and add others, as your design needs.

use labrpc::Rpc;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AskArgs {}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AskReply {
    // Part 1A: say what the worker should do.
}

impl Rpc for AskArgs {
    const METHOD: &'static str = "Coordinator.Ask";
    type Reply = AskReply;
}
