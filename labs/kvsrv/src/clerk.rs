use std::thread::sleep;
use std::time::Duration;

use kvapi::{KvClerk, PutError, Version, Versioned};
use labrpc::{ClientEnd, NoReply, Rpc};

use crate::message::{GetArgs, PutArgs};

/// How long a clerk waits before it resends, so that it does not flood a broken network.
const RESEND_PAUSE: Duration = Duration::from_millis(20);

/// A client of the server. Its operations are those of [`KvClerk`].
#[derive(Debug)]
pub struct Clerk {
    server: ClientEnd,
}

impl Clerk {
    /// Creates a client of the server at `server`. Sends nothing.
    pub fn new(server: ClientEnd) -> Clerk {
        Clerk { server }
    }

    /// Sends a request that got no reply again, until it gets one.
    fn resend<R: Rpc>(&self, request: &R) -> R::Reply {
        loop {
            sleep(RESEND_PAUSE);
            if let Ok(reply) = self.server.call(request) {
                return reply;
            }
        }
    }
}

impl KvClerk for Clerk {
    fn get(&self, key: &str) -> Option<Versioned> {
        let args = GetArgs { key: key.to_owned() };
        match self.server.call(&args) {
            Ok(reply) => reply,
            Err(NoReply) => self.resend(&args),
        }
    }

    fn put(&self, key: &str, value: &str, version: Version) -> Result<(), PutError> {
        let args = PutArgs { key: key.to_owned(), value: value.to_owned(), version };
        match self.server.call(&args) {
            Ok(reply) => reply,
            Err(NoReply) => match self.resend(&args) {
                // An earlier attempt may have changed the version itself, and lost its reply.
                Err(PutError::WrongVersion) => Err(PutError::Maybe),
                // The other replies are certain: if the key is absent, no attempt has created it.
                reply => reply,
            },
        }
    }
}
