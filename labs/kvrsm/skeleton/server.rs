use std::sync::Arc;

use kvapi::{PutError, Versioned};
use labrpc::{ClientEnd, Service};
use raft::{Persister, Raft};
use rsm::{Rsm, SubmitError};

use crate::{
    message::{GetArgs, PutArgs},
    store::{Op, Store},
};

/// One server of the service. A handle: clones are cheap and refer to the same server.
#[derive(Debug, Clone)]
pub struct KvServer {
    rsm: Rsm<Store>,
}

impl KvServer {
    /// Starts a server, or restarts it with the state that it saved, and returns immediately. The
    /// arguments are those of [`Rsm::new`].
    pub fn new(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        max_raft_state: Option<usize>,
    ) -> KvServer {
        KvServer { rsm: Rsm::new(peers, me, persister, max_raft_state, Store::default()) }
    }

    /// Returns the handlers of this server's RPCs, for clerks and for the other servers.
    pub fn service(&self) -> Service {
        let for_gets = self.clone();
        let for_puts = self.clone();
        Service::new()
            .on(move |args| for_gets.get(args))
            .on(move |args| for_puts.put(args))
            .and(self.raft().service())
    }

    /// Returns this server's Raft.
    pub fn raft(&self) -> &Raft {
        self.rsm.raft()
    }

    /// Stops this server and its Raft. Requests that are waiting fail.
    pub fn kill(&self) {
        self.rsm.kill();
    }

    /// Executes a get. A server that believes that it leads may have been replaced, so it must not
    /// answer from its own state alone.
    fn get(&self, args: GetArgs) -> Result<Option<Versioned>, SubmitError> {
        let _ = (Op::Get(args), &self.rsm);
        todo!("Part 4D: submit the get, and return its output")
    }

    /// Executes a put.
    fn put(&self, args: PutArgs) -> Result<Result<(), PutError>, SubmitError> {
        let _ = (Op::Put(args), &self.rsm);
        todo!("Part 4D: submit the put, and return its output")
    }
}
