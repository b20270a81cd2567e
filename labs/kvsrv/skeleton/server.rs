use std::sync::Arc;

use kvapi::{PutError, Versioned};
use labrpc::Service;
use parking_lot::Mutex;

use crate::message::{GetArgs, PutArgs};

/// The server. This is a handle: clones are cheap and refer to the same server.
///
/// It never crashes, so it keeps everything in memory. Its memory must not grow with the number of clerks.
#[derive(Debug, Clone, Default)]
pub struct KvServer {
    /// All mutable state, behind the only lock.
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    // Part 2A: add the keys, with their values and versions. Use a `BTreeMap`:
    // on some systems, the order of a `HashMap` differs in every run.
}

impl KvServer {
    /// Creates a server without keys.
    pub fn new() -> KvServer {
        KvServer::default()
    }

    /// Returns the handlers of this server's RPCs. Each request runs in its own task, so several may run at
    /// the same time.
    pub fn service(&self) -> Service {
        let for_gets = self.clone();
        let for_puts = self.clone();
        Service::new()
            .on(move |args: GetArgs| for_gets.get(args))
            .on(move |args: PutArgs| for_puts.put(args))
    }

    /// Returns the value and the version of a key, or `None` if the key does not exist.
    fn get(&self, args: GetArgs) -> Option<Versioned> {
        drop((args, &self.state));
        todo!("Part 2A: look up the key")
    }

    /// Stores the value and adds 1 to the version, if the key is at the version in `args`. A key that does not
    /// exist is at version 0.
    ///
    /// Otherwise changes nothing, and returns `NoKey` if the key does not exist, or `WrongVersion` if it does.
    fn put(&self, args: PutArgs) -> Result<(), PutError> {
        drop((args, &self.state));
        todo!("Part 2A: compare the versions, and store the value")
    }
}
