use kvapi::{KvClerk, PutError, Version, Versioned};
use labrpc::Dialer;

use crate::{
    Controller,
    group::Groups,
    message::{GetArgs, PutArgs},
};

/// A client of the sharded service. Its operations are those of [`KvClerk`].
///
/// It sends a request to the group that owns the key's shard (`Shard::of`). If that group refuses or
/// stays silent, it queries the configuration again, and waits a little (`std::thread::sleep`)
/// before the next attempt.
#[derive(Debug)]
pub struct Clerk {
    groups: Groups,
    controller: Controller,
}

impl Clerk {
    /// Creates a client, which learns the configuration from [`Controller::query`].
    pub fn new(dialer: Dialer, controller: Controller) -> Clerk {
        Clerk { groups: Groups::new(dialer), controller }
    }
}

impl KvClerk for Clerk {
    fn get(&self, key: &str) -> Option<Versioned> {
        let _ = (GetArgs { key: key.to_owned() }, &self.groups, &self.controller);
        todo!("Part 5A: send the get to the group that serves its key")
    }

    /// If an earlier attempt may have been executed, at any group, `WrongVersion` becomes `Maybe`.
    fn put(&self, key: &str, value: &str, version: Version) -> Result<(), PutError> {
        let _ = PutArgs { key: key.to_owned(), value: value.to_owned(), version };
        todo!("Part 5A: send the put to the group that serves its key")
    }
}
