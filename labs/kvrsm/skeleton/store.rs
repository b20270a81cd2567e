//! The replicated state: the keys, and what an operation does to them.

use rsm::StateMachine;
use serde::{Deserialize, Serialize};

use crate::message::{GetArgs, PutArgs};

/// An operation in the log.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Op {
    Get(GetArgs),
    Put(PutArgs),
}

/// The result of an operation.
///
/// Part 4D: add what the handlers in `server.rs` need for their replies.
#[derive(Debug, Clone)]
pub(crate) enum Output {}

/// The keys with their values and versions. Only `rsm` calls it, one operation at a time, so it
/// needs no lock.
#[derive(Debug, Default)]
pub(crate) struct Store {
    // Part 4D: add the keys.
}

impl StateMachine for Store {
    type Op = Op;
    type Output = Output;

    /// Executes a committed operation, by the rules of [`KvClerk`](kvapi::KvClerk).
    fn apply(&mut self, op: Op) -> Output {
        drop(op);
        todo!("Part 4D: execute a get or a put")
    }

    fn snapshot(&self) -> Vec<u8> {
        todo!("Part 4D: encode the keys")
    }

    fn restore(&mut self, snapshot: &[u8]) {
        let _ = snapshot;
        todo!("Part 4D: decode the keys")
    }
}
