//! The optional functions that `raftd` uses with a Raft that has the extensions of Lab 6. They are specified in
//! `harness/raftd/src/solution.rs`. No test of Lab 4 calls them.

use std::sync::Arc;

use crossbeam_channel::Sender;
use raft::{ApplyMsg, LogIndex, Persister, Raft};

use crate::{
    Clerk, KvServer,
    message::{Op, Output},
    rsm::{Isolation, Rsm, StateMachine as _},
    state::KvState,
};

/// Once the gets of a batch have returned this many bytes, later ones return nothing. Every server keeps the
/// results for retries, so a short batch must not be able to fill their memory.
const MAX_RESULT_BYTES: usize = 8 << 20;

impl KvServer {
    /// Tells `raftd` that [`with_raft`](Self::with_raft) and [`read_at_index`](Self::read_at_index) exist.
    pub const TAKES_RAFT: bool = true;

    /// Like [`KvServer::new`], but `start_raft` starts the Raft, given the apply channel. An empty command stands
    /// for an entry of Raft's own.
    pub fn with_raft(
        start_raft: impl FnOnce(Sender<ApplyMsg>) -> Raft,
        persister: Arc<Persister>,
        max_raft_state: Option<usize>,
    ) -> KvServer {
        let (isolation, state) = (Isolation::Undetectable, KvState::default());
        KvServer { rsm: Rsm::with_raft(start_raft, isolation, persister, max_raft_state, state) }
    }

    /// Like [`with_raft`](Self::with_raft), for a Raft whose leader steps down when no majority answers. Requests then
    /// need no timeout.
    #[doc(hidden)]
    pub fn with_quorum_checking_raft(
        start_raft: impl FnOnce(Sender<ApplyMsg>) -> Raft,
        persister: Arc<Persister>,
        max_raft_state: Option<usize>,
    ) -> KvServer {
        let (isolation, state) = (Isolation::StepsDown, KvState::default());
        KvServer { rsm: Rsm::with_raft(start_raft, isolation, persister, max_raft_state, state) }
    }

    /// Returns the value of a key once this server has applied the entry at `index`, or `None` if that takes long.
    pub fn read_at_index(&self, index: LogIndex, key: &str) -> Option<String> {
        match self.rsm.read_at_index(index, Op::Get { key: key.to_owned() })? {
            Output::Value(value) => Some(value),
            other => unreachable!("a get returns a value, not {other:?}"),
        }
    }
}

impl Clerk {
    /// Tells `raftd` that [`execute_batch`](Self::execute_batch) exists.
    pub const TAKES_BATCHES: bool = true;

    /// Executes operations in order, as one: each is `"get"`, `"put"` or `"append"`, a key, and a value.
    ///
    /// The result of a get is the value, or `None` if the results are too large. That of an append is the new number
    /// of characters, and that of a put is `None`.
    ///
    /// # Panics
    ///
    /// Panics if an operation has another name.
    pub fn execute_batch(&mut self, batch: Vec<(&str, String, String)>) -> Vec<Option<String>> {
        let ops = batch.into_iter().map(|(name, key, value)| match name {
            "get" => Op::Get { key },
            "put" => Op::Put { key, value },
            "append" => Op::Append { key, value },
            _ => panic!("there is no operation {name}"),
        });
        match self.execute(Op::Batch(ops.collect())) {
            Output::Batch(results) => results,
            other => unreachable!("a batch returns its results, not {other:?}"),
        }
    }
}

impl KvState {
    /// Executes the operations of a batch, and returns the results that [`Clerk::execute_batch`] describes.
    pub(crate) fn apply_batch(&mut self, ops: Vec<Op>) -> Vec<Option<String>> {
        let mut results = Vec::with_capacity(ops.len());
        let mut result_bytes = 0;
        for op in ops {
            let result = match &op {
                Op::Get { .. } if result_bytes >= MAX_RESULT_BYTES => None,
                Op::Get { key } => Some(self.value_of(key).to_owned()),
                Op::Append { key, value } => {
                    let length = self.value_of(key).chars().count() + value.chars().count();
                    self.apply(op);
                    Some(length.to_string())
                }
                Op::Put { .. } | Op::Batch(_) => {
                    self.apply(op);
                    None
                }
            };
            result_bytes += result.as_ref().map_or(0, String::len);
            results.push(result);
        }
        results
    }

    fn value_of(&self, key: &str) -> &str {
        self.values.get(key).map_or("", String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_batch_runs_in_order_and_bounds_its_results() {
        let key = || "k".to_owned();
        let large = "x".repeat(MAX_RESULT_BYTES);
        let results = KvState::default().apply_batch(vec![
            Op::Append { key: key(), value: "é".to_owned() },
            Op::Get { key: key() },
            Op::Put { key: key(), value: large.clone() },
            Op::Get { key: key() },
            Op::Get { key: key() },
        ]);
        assert!(results == [Some("1".to_owned()), Some("é".to_owned()), None, Some(large), None]);
    }
}
