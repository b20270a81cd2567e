use std::sync::Arc;
use std::thread::sleep;

use kvapi::{KvClerk, PutError, Version, Versioned};
use labrpc::{Dialer, Rpc};
use parking_lot::Mutex;
use rsm::SubmitError;
use shardapi::{Config, Shard};

use crate::{
    Controller,
    group::{Answer, Groups, RETRY_PAUSE},
    message::{GetArgs, PutArgs, WrongGroup},
};

/// A client of the sharded service. Its operations are those of [`KvClerk`].
///
/// It keeps a configuration until a group refuses it or stays silent. An old configuration does no
/// harm, because it is the groups that decide who serves a shard.
#[derive(Debug)]
pub struct Clerk {
    groups: Groups,
    controller: Controller,
    /// `None` before the first operation.
    config: Mutex<Option<Arc<Config>>>,
}

impl Clerk {
    /// Creates a client, which learns the configuration from [`Controller::query`]. Sends nothing.
    pub fn new(dialer: Dialer, controller: Controller) -> Clerk {
        Clerk { groups: Groups::new(dialer), controller, config: Mutex::new(None) }
    }

    /// Sends a request to the owner of its key, wherever the shard moves, until it is executed.
    fn call<T>(
        &self,
        key: &str,
        request: &impl Rpc<Reply = Result<Result<T, WrongGroup>, SubmitError>>,
    ) -> Answer<T> {
        let known = self.config.lock().clone();
        let mut config = known.unwrap_or_else(|| self.query());
        // Attempts at all groups count: a put that the old owner executed moves with the shard.
        let mut was_sent = false;
        loop {
            let answer = self.groups.call(&config, config.owner(Shard::of(key)), request);
            if let Some(Answer { output: Ok(output), was_resent }) = answer {
                return Answer { output, was_resent: was_resent || was_sent };
            }
            was_sent = true;

            let latest = self.query();
            if latest.num == config.num {
                sleep(RETRY_PAUSE); // the shard is moving, or its group has no leader
            }
            config = latest;
        }
    }

    fn query(&self) -> Arc<Config> {
        let config = Arc::new(self.controller.query());
        *self.config.lock() = Some(Arc::clone(&config));
        config
    }
}

impl KvClerk for Clerk {
    fn get(&self, key: &str) -> Option<Versioned> {
        self.call(key, &GetArgs { key: key.to_owned() }).output
    }

    fn put(&self, key: &str, value: &str, version: Version) -> Result<(), PutError> {
        let args = PutArgs { key: key.to_owned(), value: value.to_owned(), version };
        let answer = self.call(key, &args);
        match answer.output {
            // An earlier attempt may have changed the version itself.
            Err(PutError::WrongVersion) if answer.was_resent => Err(PutError::Maybe),
            output => output,
        }
    }
}
