//! Connects the crates under test to the tester.

use std::sync::Arc;

use labtester::system::System;
use raft::Raft;
use shardcheck::Solution;
use shardkv::{Clerk, Config, Controller, ShardServer};

pub(crate) static SOLUTION: Solution = Solution {
    raft: System::of_raft(|peers, me, persister, apply| {
        Arc::new(OurRaft(Raft::new(peers, me, persister, apply)))
    }),
    server: |env, group, limit| {
        Arc::new(OurShardServer(ShardServer::new(env.peers, group, env.me.0, env.persister, limit)))
    },
    controller: |dialer, store| Arc::new(OurController(Controller::new(dialer, store))),
    clerk: |dialer, store| Arc::new(Clerk::new(dialer.clone(), Controller::new(dialer, store))),
    single_store: || kvsrv::KvServer::new().service(),
    single_store_clerk: |end| Arc::new(kvsrv::Clerk::new(end)),
    replicated_store: |env, limit| {
        Arc::new(OurStoreServer(kvrsm::KvServer::new(env.peers, env.me.0, env.persister, limit)))
    },
    replicated_store_clerk: |ends| Arc::new(kvrsm::Clerk::new(ends)),
};

labtester::adapt_raft!(OurRaft, Raft);

labtester::adapt_server!(OurShardServer, ShardServer, OurRaft);
labtester::adapt_server!(OurStoreServer, kvrsm::KvServer, OurRaft);

struct OurController(Controller);

impl shardcheck::Controller for OurController {
    fn init_config(&self, first: &Config) {
        self.0.init_config(first);
    }

    fn query(&self) -> Config {
        self.0.query()
    }

    fn change_config_to(&self, new: &Config) {
        self.0.change_config_to(new);
    }

    fn recover(&self) {
        self.0.recover();
    }
}
