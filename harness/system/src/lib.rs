//! Connects the servers under test, the crates `raft` and `kvraft`, to the tester.
//!
//! Nothing else connects them: the tester knows only the traits of [`labtester::system`].

use std::sync::Arc;

use kvraft::{Clerk, KvServer};
use labrpc::Service;
use labrunner::Lab;
use labtester::system::{self, RaftServer, System};
use raft::Raft;

/// The crates `raft` and `kvraft`.
pub const SYSTEM: System = System {
    raft: |peers, me, persister, apply| Arc::new(OurRaft(Raft::new(peers, me, persister, apply))),
    kv: |peers, me, persister, max_raft_state| {
        Arc::new(OurKvServer(KvServer::new(peers, me, persister, max_raft_state)))
    },
    clerk: |ends| Box::new(OurClerk(Clerk::new(ends))),
};

/// Creates a test of this part (`3A`) with this title.
#[track_caller]
pub const fn lab(part: &'static str, title: &'static str) -> Lab {
    Lab::new(SYSTEM, part, title)
}

labtester::adapt_raft!(OurRaft, Raft);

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
