//! Implements the tester's server and clerk traits for the `kvraft` crate.

use std::sync::Arc;

use kvraft::{Clerk, KvServer};
use labrpc::ClientEnd;
use labtester::adapt::names::{Guarded, as_solution};
use labtester::system::{self, NewKvServer};

use crate::OurRaft;

pub(crate) const SERVER: NewKvServer = |peers, me, persister, max_raft_state| {
    Arc::new(Guarded::of_node(|| OurKvServer(KvServer::new(peers, me, persister, max_raft_state))))
};

pub(crate) const CLERK: fn(Vec<ClientEnd>) -> Box<dyn system::Clerk> =
    |ends| Box::new(Guarded::of_node(|| OurClerk(Clerk::new(ends))));

labtester::adapt_server!(OurKvServer, KvServer, OurRaft);

struct OurClerk(Clerk);

impl system::Clerk for OurClerk {
    fn get(&mut self, key: &str) -> String {
        as_solution(|| self.0.get(key))
    }

    fn put(&mut self, key: &str, value: &str) {
        as_solution(|| self.0.put(key, value));
    }

    fn append(&mut self, key: &str, value: &str) {
        as_solution(|| self.0.append(key, value));
    }
}
