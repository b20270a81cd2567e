//! Connects the crates under test to the tester.

use std::sync::Arc;

use kvcheck::GuardedClerk;
use labrt::guard::{Guarded, as_solution};
use labtester::system::System;
use raft::Raft;
use shardcheck::Solution;
use shardkv::{Clerk, Config, Controller, ShardServer};

pub(crate) const SOLUTION: Solution = Solution {
    raft: System::of_raft(|peers, me, persister, apply| {
        Arc::new(Guarded::of_node(|| OurRaft(Raft::new(peers, me, persister, apply))))
    }),
    server: |env, group, limit| {
        let (peers, me, disk) = (env.peers, env.me.0, env.persister);
        let server =
            Guarded::of_node(|| OurShardServer(ShardServer::new(peers, group, me, disk, limit)));
        Arc::new(server)
    },
    controller: |dialer, store| {
        Arc::new(OurController(Guarded::of_node(|| Controller::new(dialer, store))))
    },
    clerk: |dialer, store| {
        Arc::new(GuardedClerk::new(|| Clerk::new(dialer.clone(), Controller::new(dialer, store))))
    },
    single_store: || as_solution(|| kvsrv::KvServer::new().service()),
    single_store_clerk: |end| Arc::new(GuardedClerk::new(|| kvsrv::Clerk::new(end))),
    replicated_store: |env, limit| {
        let (peers, me, disk) = (env.peers, env.me.0, env.persister);
        Arc::new(Guarded::of_node(|| OurStoreServer(kvrsm::KvServer::new(peers, me, disk, limit))))
    },
    replicated_store_clerk: |ends| Arc::new(GuardedClerk::new(|| kvrsm::Clerk::new(ends))),
};

labtester::adapt_raft!(OurRaft, Raft);

labtester::adapt_server!(OurShardServer, ShardServer, OurRaft);
labtester::adapt_server!(OurStoreServer, kvrsm::KvServer, OurRaft);

struct OurController(Guarded<Controller>);

impl shardcheck::Controller for OurController {
    fn init_config(&self, first: &Config) {
        self.0.enter().init_config(first);
    }

    fn query(&self) -> Config {
        self.0.enter().query()
    }

    fn change_config_to(&self, new: &Config) {
        self.0.enter().change_config_to(new);
    }

    fn recover(&self) {
        self.0.enter().recover();
    }
}
