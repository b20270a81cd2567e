//! The replicated state of a group: what it has of each shard.
//!
//! ```text
//!          install(n)            freeze(n)           delete(n)
//!  Absent ───────────▶ Serving ───────────▶ Frozen ───────────▶ Absent
//!           n > num              n > num             n = num
//! ```
//!
//! Any step may arrive twice, or long after its move: the network delays requests, and a controller
//! repeats the steps of one that failed. So each shard remembers the number of its latest move, and
//! a step that does not fit the picture changes nothing. This is called fencing.
//!
//! All checks happen here, when an operation is applied. A check in the handler would be out of
//! date by then, because a freeze may be ahead of the operation in the log.

use kvapi::{PutError, Version, Versioned};
use rsm::StateMachine;
use serde::{Deserialize, Serialize};
use shardapi::{ConfigNum, GroupId, SHARDS, Shard};
use tracing::debug;

use crate::message::{
    DeleteArgs, FreezeArgs, GetArgs, GetOutput, InstallArgs, PutArgs, PutOutput, ShardData,
    WrongGroup,
};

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
#[derive(Debug, Clone)]
pub(crate) enum Output {
    Get(GetOutput),
    Put(PutOutput),
    Freeze(Option<ShardData>),
    /// An install or a delete has taken effect, now or earlier.
    Done,
}

/// What a group has of each shard.
#[derive(Debug)]
pub(crate) struct Shards {
    slots: [Slot; SHARDS],
}

#[derive(Debug, Serialize, Deserialize)]
struct Slot {
    /// The configuration of the latest move to or from this group. Never decreases, and outlives
    /// the keys: it is all that keeps a late install from bringing them back.
    num: ConfigNum,
    status: Status,
    /// Empty while the shard is absent.
    data: ShardData,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Status {
    Absent,
    Serving,
    /// The keys are kept until the new owner has them. They may be out of date, since the new owner
    /// accepts puts as soon as it has installed them.
    Frozen,
}

impl Shards {
    /// Returns the state of a group in the first configuration.
    pub(crate) fn new(group: GroupId) -> Shards {
        let status = if group == GroupId::FIRST { Status::Serving } else { Status::Absent };
        let slot = |_| Slot { num: ConfigNum::FIRST, status, data: ShardData::new() };
        Shards { slots: std::array::from_fn(slot) }
    }

    /// Returns the keys of this key's shard, if the group serves it.
    fn served(&mut self, key: &str) -> Result<&mut ShardData, WrongGroup> {
        let slot = &mut self.slots[Shard::of(key).0];
        match slot.status {
            Status::Serving => Ok(&mut slot.data),
            Status::Absent | Status::Frozen => Err(WrongGroup),
        }
    }

    fn get(&mut self, GetArgs { key }: &GetArgs) -> GetOutput {
        Ok(self.served(key)?.get(key).cloned())
    }

    fn put(&mut self, PutArgs { key, value, version }: PutArgs) -> PutOutput {
        let data = self.served(&key)?;
        Ok(match data.get(&key) {
            None if version != Version::ABSENT => Err(PutError::NoKey),
            Some(stored) if stored.version != version => Err(PutError::WrongVersion),
            _ => {
                data.insert(key, Versioned { value, version: version.next() });
                Ok(())
            }
        })
    }

    /// Stops serving a shard, and returns its keys. A repeated freeze returns them again, since the
    /// first reply may have been lost. After the delete it returns `None`.
    fn freeze(&mut self, &FreezeArgs { shard, num }: &FreezeArgs) -> Option<ShardData> {
        let slot = &mut self.slots[shard.0];
        if num > slot.num {
            debug!(target: "kv", "freezes {shard} for {num}");
            slot.num = num;
            slot.status = Status::Frozen;
        }
        if num == slot.num && slot.status == Status::Frozen {
            return Some(slot.data.clone());
        }
        None
    }

    /// Begins to serve a shard. A repeated install changes nothing, or it would undo the puts since
    /// the first one.
    fn install(&mut self, InstallArgs { shard, num, data }: InstallArgs) {
        let slot = &mut self.slots[shard.0];
        if num > slot.num {
            debug!(target: "kv", "installs {shard} for {num}");
            *slot = Slot { num, status: Status::Serving, data };
        }
    }

    /// Discards the keys that the freeze with the same number has frozen.
    fn delete(&mut self, &DeleteArgs { shard, num }: &DeleteArgs) {
        let slot = &mut self.slots[shard.0];
        if num == slot.num && slot.status == Status::Frozen {
            debug!(target: "kv", "deletes {shard} for {num}");
            slot.status = Status::Absent;
            slot.data.clear();
        }
    }
}

impl StateMachine for Shards {
    type Op = Op;
    type Output = Output;

    fn apply(&mut self, op: Op) -> Output {
        match op {
            Op::Get(args) => Output::Get(self.get(&args)),
            Op::Put(args) => Output::Put(self.put(args)),
            Op::Freeze(args) => Output::Freeze(self.freeze(&args)),
            Op::Install(args) => {
                self.install(args);
                Output::Done
            }
            Op::Delete(args) => {
                self.delete(&args);
                Output::Done
            }
        }
    }

    fn snapshot(&self) -> Vec<u8> {
        labgob::to_bytes(&self.slots)
    }

    fn restore(&mut self, snapshot: &[u8]) {
        self.slots = labgob::from_bytes(snapshot).expect("a group encoded the snapshot");
    }
}

#[cfg(test)]
mod tests;
