use std::sync::Arc;

use labrpc::{ClientEnd, Rpc, Service};
use raft::{Persister, Raft};
use rsm::{Rsm, SubmitError};
use shardapi::GroupId;

use crate::{
    message::{
        DeleteArgs, FreezeArgs, GetArgs, GetOutput, InstallArgs, PutArgs, PutOutput, ShardData,
    },
    shards::{Op, Output, Shards},
};

/// One server of a group. A handle: clones are cheap and refer to the same server.
///
/// Every request goes through the log, the steps of a move included. So they have one order with
/// the gets and puts, and the next leader knows about them. Groups never call each other, and never
/// read a configuration.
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
        match self.rsm.submit(Op::Get(args))? {
            Output::Get(output) => Ok(output),
            other => unreachable!("a get returned {other:?}"),
        }
    }

    fn put(&self, args: PutArgs) -> Result<PutOutput, SubmitError> {
        match self.rsm.submit(Op::Put(args))? {
            Output::Put(output) => Ok(output),
            other => unreachable!("a put returned {other:?}"),
        }
    }

    fn freeze(&self, args: FreezeArgs) -> Result<Option<ShardData>, SubmitError> {
        match self.rsm.submit(Op::Freeze(args))? {
            Output::Freeze(data) => Ok(data),
            other => unreachable!("a freeze returned {other:?}"),
        }
    }

    fn install(&self, args: InstallArgs) -> Result<(), SubmitError> {
        self.rsm.submit(Op::Install(args)).map(drop)
    }

    fn delete(&self, args: DeleteArgs) -> Result<(), SubmitError> {
        self.rsm.submit(Op::Delete(args)).map(drop)
    }
}
