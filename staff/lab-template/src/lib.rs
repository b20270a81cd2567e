//! A server that hands out numbers, each greater than the last, even across crashes.

use std::sync::Arc;

use labdisk::{Persister, SnapshotWrite};
use labrpc::{Rpc, Service};
use parking_lot::Mutex;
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
    let issued: Mutex<u64> = Mutex::new(labgob::from_bytes(&disk.read_raft_state()).unwrap_or(0));
    Service::new().on(move |Next| {
        let mut issued = issued.lock();
        *issued += 1;
        disk.save(labgob::to_bytes(&*issued), SnapshotWrite::Keep);
        *issued
    })
}
