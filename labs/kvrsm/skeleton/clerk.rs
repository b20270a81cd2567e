use kvapi::{KvClerk, PutError, Version, Versioned};
use labrpc::ClientEnd;

use crate::message::{GetArgs, PutArgs};

/// A client of the service. Its operations are those of [`KvClerk`].
///
/// It sends a request to one server after another, until one of them has executed it. If none has,
/// it waits a little (`std::thread::sleep`) before it tries all of them again.
#[derive(Debug)]
pub struct Clerk {
    servers: Vec<ClientEnd>,
    // Part 4D: remember which server answered last, to ask it first. The methods take `&self`, so
    // use an atomic or a `parking_lot::Mutex`.
}

impl Clerk {
    /// Creates a client. `servers` has a client end for each server, in any order. Sends nothing.
    ///
    /// # Panics
    ///
    /// If there are no servers.
    pub fn new(servers: Vec<ClientEnd>) -> Clerk {
        assert!(!servers.is_empty(), "a clerk needs a server to talk to");
        Clerk { servers }
    }
}

impl KvClerk for Clerk {
    fn get(&self, key: &str) -> Option<Versioned> {
        let _ = (GetArgs { key: key.to_owned() }, &self.servers);
        todo!("Part 4D: ask servers until one has executed the get")
    }

    /// If an earlier attempt may have been executed, `WrongVersion` becomes `Maybe`, as in Lab 2.
    /// A lost reply is no longer the only reason: see `SubmitError::Unknown`.
    fn put(&self, key: &str, value: &str, version: Version) -> Result<(), PutError> {
        let _ = PutArgs { key: key.to_owned(), value: value.to_owned(), version };
        todo!("Part 4D: ask servers until one has executed the put")
    }
}
