use kvapi::{KvClerk, PutError, Version, Versioned};
use labrpc::ClientEnd;

use crate::message::{GetArgs, PutArgs};

/// A client of the server. [`KvClerk`] specifies its operations, which it runs one at a time.
#[derive(Debug)]
pub struct Clerk {
    server: ClientEnd,
}

impl Clerk {
    /// Creates a client of the server at `server`, and returns immediately.
    pub fn new(server: ClientEnd) -> Clerk {
        Clerk { server }
    }
}

impl KvClerk for Clerk {
    /// Sends the request with `self.server.call`, again and again until a reply arrives.
    fn get(&self, key: &str) -> Option<Versioned> {
        let _ = (GetArgs { key: key.to_owned() }, &self.server);
        todo!("Part 2A: send a get until it is answered")
    }

    /// Sends the request until a reply arrives, like `get`.
    ///
    /// A call without a reply may have been executed. So `WrongVersion` is certain only in reply to the first
    /// attempt; in reply to a later one, return `Maybe`.
    fn put(&self, key: &str, value: &str, version: Version) -> Result<(), PutError> {
        let _ = PutArgs { key: key.to_owned(), value: value.to_owned(), version };
        todo!("Part 2A: send a put until it is answered")
    }
}
