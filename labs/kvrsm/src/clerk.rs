use std::{
    sync::atomic::{AtomicUsize, Ordering},
    thread::sleep,
    time::Duration,
};

use kvapi::{KvClerk, PutError, Version, Versioned};
use labrpc::{ClientEnd, NoReply, Rpc};
use rsm::SubmitError;

use crate::message::{GetArgs, PutArgs};

/// How long a clerk waits when no server has answered. An election takes several hundred
/// milliseconds, but may be almost over.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// A client of the service. Its operations are those of [`KvClerk`].
#[derive(Debug)]
pub struct Clerk {
    servers: Vec<ClientEnd>,
    /// The position of the server that answered last, which is probably still the leader.
    leader: AtomicUsize,
}

/// The result of a request that a leader has executed.
struct Answer<T> {
    output: T,
    /// `true` if the request was sent before, so that it may have been executed twice.
    was_resent: bool,
}

impl Clerk {
    /// Creates a client. `servers` has a client end for each server, in any order. Sends nothing.
    ///
    /// # Panics
    ///
    /// Panics if there are no servers.
    pub fn new(servers: Vec<ClientEnd>) -> Clerk {
        assert!(!servers.is_empty(), "a clerk needs a server to talk to");
        Clerk { servers, leader: AtomicUsize::new(0) }
    }

    /// Sends a request to one server after another, until one of them has executed it.
    fn call<T>(&self, request: &impl Rpc<Reply = Result<T, SubmitError>>) -> Answer<T> {
        let first = self.leader.load(Ordering::Relaxed);
        let mut was_resent = false;
        loop {
            for step in 0..self.servers.len() {
                let server = (first + step) % self.servers.len();
                match self.servers[server].call(request) {
                    Ok(Ok(output)) => {
                        self.leader.store(server, Ordering::Relaxed);
                        return Answer { output, was_resent };
                    }
                    // Even `NotLeader` counts as an attempt: the network may deliver a second copy
                    // of the request when that server has become the leader.
                    Ok(Err(_)) | Err(NoReply) => was_resent = true,
                }
            }
            sleep(RETRY_PAUSE);
        }
    }
}

impl KvClerk for Clerk {
    fn get(&self, key: &str) -> Option<Versioned> {
        self.call(&GetArgs { key: key.to_owned() }).output
    }

    fn put(&self, key: &str, value: &str, version: Version) -> Result<(), PutError> {
        let answer = self.call(&PutArgs { key: key.to_owned(), value: value.to_owned(), version });
        match answer.output {
            // An earlier attempt may have changed the version itself.
            Err(PutError::WrongVersion) if answer.was_resent => Err(PutError::Maybe),
            output => output,
        }
    }
}
