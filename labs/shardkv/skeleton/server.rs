use std::sync::Arc;

use labrpc::{ClientEnd, Rpc, Service};
use raft::{Persister, Raft};
use rsm::{Rsm, SubmitError};
use shardapi::GroupId;

use crate::{
    message::{
        DeleteArgs, FreezeArgs, GetArgs, GetOutput, InstallArgs, PutArgs, PutOutput, ShardData,
    },
    shards::{Op, Shards},
};

/// One server of a group. A handle: clones are cheap and refer to the same server.
///
/// Groups never call each other, and never read a configuration. They learn of a move only from its
/// steps.
#[derive(Debug, Clone)]
pub struct ShardServer {
    rsm: Rsm<Shards>,
}

impl ShardServer {
    /// Starts a server of `group`, or restarts it with the state that it saved, and returns
    /// immediately. The other arguments are those of [`Rsm::new`].
    ///
    /// [`GroupId::FIRST`] begins with all shards, and every other group with none.
    pub fn new(
        peers: Vec<ClientEnd>,
        group: GroupId,
        me: usize,
        persister: Arc<Persister>,
        max_raft_state: Option<usize>,
    ) -> ShardServer {
        ShardServer { rsm: Rsm::new(peers, me, persister, max_raft_state, Shards::new(group)) }
    }

    /// Returns the handlers of this server's RPCs, for clerks, controllers and its peers.
    pub fn service(&self) -> Service {
        Service::new()
            .on(self.handler(ShardServer::get))
            .on(self.handler(ShardServer::put))
            .on(self.handler(ShardServer::freeze))
            .on(self.handler(ShardServer::install))
            .on(self.handler(ShardServer::delete))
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

    /// Binds a method to this server.
    fn handler<R: Rpc>(&self, method: fn(&Self, R) -> R::Reply) -> impl Fn(R) -> R::Reply + use<R> {
        let server = self.clone();
        move |args| method(&server, args)
    }

    fn get(&self, args: GetArgs) -> Result<GetOutput, SubmitError> {
        let _ = (Op::Get(args), &self.rsm);
        todo!("Part 5A: submit the get, and return its output")
    }

    fn put(&self, args: PutArgs) -> Result<PutOutput, SubmitError> {
        let _ = (Op::Put(args), &self.rsm);
        todo!("Part 5A: submit the put, and return its output")
    }

    fn freeze(&self, args: FreezeArgs) -> Result<Option<ShardData>, SubmitError> {
        let _ = (Op::Freeze(args), &self.rsm);
        todo!("Part 5A: submit the freeze, and return the shard's keys")
    }

    fn install(&self, args: InstallArgs) -> Result<(), SubmitError> {
        let _ = (Op::Install(args), &self.rsm);
        todo!("Part 5A: submit the install")
    }

    fn delete(&self, args: DeleteArgs) -> Result<(), SubmitError> {
        let _ = (Op::Delete(args), &self.rsm);
        todo!("Part 5A: submit the delete")
    }
}
