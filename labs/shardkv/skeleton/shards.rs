//! The replicated state of a group: what it has of each shard.

use rsm::StateMachine;
use serde::{Deserialize, Serialize};
use shardapi::GroupId;

use crate::message::{DeleteArgs, FreezeArgs, GetArgs, InstallArgs, PutArgs};

/// An operation in a group's log.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Op {
    Get(GetArgs),
    Put(PutArgs),
    Freeze(FreezeArgs),
    Install(InstallArgs),
    Delete(DeleteArgs),
}

/// The result of an [`Op`].
///
/// Part 5A: add what the handlers in `server.rs` need for their replies.
#[derive(Debug, Clone)]
pub(crate) enum Output {}

/// What a group has of each shard.
#[derive(Debug)]
pub(crate) struct Shards {
    // Part 5A: for each shard, add its keys and whether the group serves it. Also add what tells a
    // new step of a move from a repeated or an old one.
}

impl Shards {
    /// Returns the state of a group in the first configuration, in which [`GroupId::FIRST`] serves
    /// all shards.
    pub(crate) fn new(group: GroupId) -> Shards {
        let _ = group;
        Shards {}
    }
}

impl StateMachine for Shards {
    type Op = Op;
    type Output = Output;

    /// Executes a committed operation. Any step of a move may arrive twice, or long after its move
    /// has ended.
    fn apply(&mut self, op: Op) -> Output {
        drop(op);
        todo!("Part 5A: execute a get, a put, or a step of a move")
    }

    fn snapshot(&self) -> Vec<u8> {
        todo!("Part 5A: encode the state of the group")
    }

    fn restore(&mut self, snapshot: &[u8]) {
        let _ = snapshot;
        todo!("Part 5A: decode the state of the group")
    }
}
