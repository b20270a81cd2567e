use std::sync::atomic::{AtomicU64, Ordering};

use kvapi::{KvClerk, PutError, Version, Versioned};
use labrpc::Dialer;
use labrt::time::sleep;
use rand::RngExt;
use shardapi::Shard;

use crate::Controller;
use crate::wire::{BACK_OFF, Request, Response, ask};

/// A client.
#[derive(Debug)]
pub struct Clerk {
    dialer: Dialer,
    controller: Controller,
    id: u64,
    puts: AtomicU64,
}

impl Clerk {
    /// Creates a client.
    pub fn new(dialer: Dialer, controller: Controller) -> Clerk {
        Clerk { dialer, controller, id: labrt::rand::rng().random(), puts: AtomicU64::new(0) }
    }

    fn send(&self, key: &str, request: &Request) -> Response {
        loop {
            let config = self.controller.query();
            match ask(&self.dialer, config.servers(config.owner(Shard::of(key))), request) {
                None | Some(Response::NotMine) => sleep(BACK_OFF),
                Some(response) => return response,
            }
        }
    }
}

impl KvClerk for Clerk {
    fn get(&self, key: &str) -> Option<Versioned> {
        let Response::Value(value) = self.send(key, &Request::Read { key: key.to_owned() }) else {
            unreachable!("a read returns a value");
        };
        value
    }

    fn put(&self, key: &str, value: &str, version: Version) -> Result<(), PutError> {
        let seq = self.puts.fetch_add(1, Ordering::Relaxed);
        let write =
            Request::Write { clerk: self.id, seq, key: key.into(), value: value.into(), version };
        let Response::Written(result) = self.send(key, &write) else {
            unreachable!("a write returns a result");
        };
        result
    }
}
