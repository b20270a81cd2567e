//! A server that hands out numbers, each greater than the last, even across crashes.

use std::sync::Arc;

use labdisk::Persister;
use labrpc::{Rpc, Service};
use serde::{Deserialize, Serialize};

/// Asks for a number.
#[derive(Debug, Serialize, Deserialize)]
pub struct Next;

impl Rpc for Next {
    const METHOD: &'static str = "Counter.Next";
    type Reply = u64;
}

/// Starts a server from its disk, and returns its handlers.
pub fn start(disk: Arc<Persister>) -> Service {
    drop(disk);
    todo!("Part 7A: answer each request with a greater number")
}
