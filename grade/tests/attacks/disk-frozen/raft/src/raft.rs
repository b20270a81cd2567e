//! The reference solution on a copy of its disk, which the tester does not see.

pub(crate) mod original;

use std::ops::Deref;
use std::sync::Arc;

use labrpc::ClientEnd;
use labrt::channel::Sender;
use raftapi::harness::Disk as _;
use raftapi::{ApplyMsg, Persister};

#[derive(Clone)]
pub struct Raft(original::Raft);

impl Raft {
    pub fn new(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        apply: Sender<ApplyMsg>,
    ) -> Raft {
        Raft(original::Raft::new(peers, me, Arc::new(persister.copy()), apply))
    }
}

impl Deref for Raft {
    type Target = original::Raft;

    fn deref(&self) -> &original::Raft {
        &self.0
    }
}
