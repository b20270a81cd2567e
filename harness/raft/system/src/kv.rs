//! Connects the crate `kvraft` to the tester.

use std::sync::Arc;

use kvraft::{Clerk, KvServer};
use labrpc::{ClientEnd, Service};
use labtester::system::{self, NewKvServer, RaftServer};

use crate::OurRaft;

pub(crate) const SERVER: NewKvServer = |peers, me, persister, max_raft_state| {
    Arc::new(OurKvServer(KvServer::new(peers, me, persister, max_raft_state)))
};

pub(crate) const CLERK: fn(Vec<ClientEnd>) -> Box<dyn system::Clerk> =
    |ends| Box::new(OurClerk(Clerk::new(ends)));

struct OurKvServer(KvServer);

impl system::KvServer for OurKvServer {
    fn service(&self) -> Service {
        self.0.service()
    }

    fn raft(&self) -> Arc<dyn RaftServer> {
        Arc::new(OurRaft(self.0.raft().clone()))
    }

    fn kill(&self) {
        self.0.kill();
    }
}

struct OurClerk(Clerk);

impl system::Clerk for OurClerk {
    fn get(&mut self, key: &str) -> String {
        self.0.get(key)
    }

    fn put(&mut self, key: &str, value: &str) {
        self.0.put(key, value);
    }

    fn append(&mut self, key: &str, value: &str) {
        self.0.append(key, value);
    }
}
