use labrpc::{ClientEnd, Rpc};
use labrt::time::{Duration, sleep};
use rand::RngExt;

use crate::common::{GetArgs, Kind, PutAppendArgs, Reply, Status};

/// The pause after all servers have been asked without success.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// A client, which runs one operation at a time.
pub struct Clerk {
    servers: Vec<ClientEnd>,
    client_id: u128,
    request_id: u64,
    leader_id: usize,
}

impl Clerk {
    /// Creates a client of these servers.
    pub fn new(ends: Vec<ClientEnd>) -> Clerk {
        Clerk { servers: ends, client_id: labrt::rand::rng().random(), request_id: 0, leader_id: 0 }
    }

    /// Returns the value of a key, or an empty string if there is none.
    pub fn get(&mut self, key: &str) -> String {
        self.request_id += 1;
        let Clerk { client_id, request_id, .. } = *self;
        self.call(&GetArgs { key: key.to_owned(), client_id, request_id })
    }

    /// Sets the value of a key.
    pub fn put(&mut self, key: &str, value: &str) {
        self.put_append(key, value, Kind::Put);
    }

    /// Appends to the value of a key.
    pub fn append(&mut self, key: &str, value: &str) {
        self.put_append(key, value, Kind::Append);
    }

    fn put_append(&mut self, key: &str, value: &str, kind: Kind) {
        self.request_id += 1;
        let Clerk { client_id, request_id, .. } = *self;
        let (key, value) = (key.to_owned(), value.to_owned());
        self.call(&PutAppendArgs { key, value, kind, client_id, request_id });
    }

    fn call(&mut self, args: &impl Rpc<Reply = Reply>) -> String {
        let first = self.leader_id;
        loop {
            match self.servers[self.leader_id].call(args) {
                Ok(Reply { status: Status::Ok | Status::NoKey, value }) => return value,
                Ok(_) | Err(_) => self.leader_id = (self.leader_id + 1) % self.servers.len(),
            }
            if self.leader_id == first {
                sleep(RETRY_INTERVAL);
            }
        }
    }
}

impl std::fmt::Debug for Clerk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Clerk({:x})", self.client_id)
    }
}
