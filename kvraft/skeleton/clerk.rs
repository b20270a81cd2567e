use std::fmt;

use labrpc::ClientEnd;
#[allow(unused_imports, reason = "in case you need a random number")]
use rand::RngExt as _;

use crate::message::{Op, Output};

/// A client of the key/value service. It runs one operation at a time; use several clerks for concurrent
/// operations.
///
/// An operation blocks until it is done, even if a majority of the servers is unreachable for a long time. It
/// takes effect exactly once, at some moment between call and return, even if it is sent many times (§8).
pub struct Clerk {
    ends: Vec<ClientEnd>,
    // Part 4A: add fields that identify this clerk and each of its operations (§8). Also remember which server
    // was the leader last time, to ask it first.
}

impl Clerk {
    /// Creates a client. `ends` has a client end for each server, in any order: an index of `ends` is not a
    /// server's id.
    ///
    /// # Panics
    ///
    /// If `ends` is empty.
    pub fn new(ends: Vec<ClientEnd>) -> Clerk {
        assert!(!ends.is_empty(), "a clerk needs a server to talk to");
        Clerk { ends }
    }

    /// Returns the value of a key, or an empty string if there is none.
    pub fn get(&mut self, key: &str) -> String {
        self.execute(Op::Get { key: key.to_owned() }).value
    }

    /// Sets the value of a key.
    pub fn put(&mut self, key: &str, value: &str) {
        self.execute(Op::Put { key: key.to_owned(), value: value.to_owned() });
    }

    /// Appends to the value of a key. If there is none, this is the same as `put`.
    pub fn append(&mut self, key: &str, value: &str) {
        self.execute(Op::Append { key: key.to_owned(), value: value.to_owned() });
    }

    /// Sends an operation to one server after another, until one of them has executed it.
    ///
    /// If a call fails, the operation may or may not have been executed. Send it again, and make sure that
    /// servers can tell a retry from a new operation. If no server is the leader, wait a little
    /// (`std::thread::sleep`) before you try all of them again.
    fn execute(&mut self, op: Op) -> Output {
        let _ = (op, &self.ends);
        todo!("Part 4A: ask servers until one has executed the operation")
    }
}

impl fmt::Debug for Clerk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Clerk({} servers)", self.ends.len())
    }
}
