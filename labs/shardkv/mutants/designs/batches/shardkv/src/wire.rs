use std::collections::BTreeMap;
use std::time::Duration;

use kvapi::{PutError, Version, Versioned};
use labrpc::{Dialer, Rpc};
use rand::RngExt;
use serde::{Deserialize, Serialize};

pub(crate) const BACK_OFF: Duration = Duration::from_millis(100);

/// The contents of a shard.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Part {
    pub(crate) keys: BTreeMap<String, Versioned>,
    /// For each clerk, the number and the result of its latest put on this shard.
    pub(crate) done: BTreeMap<u64, (u64, Result<(), PutError>)>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Request {
    Read { key: String },
    Write { clerk: u64, seq: u64, key: String, value: String, version: Version },
    Seal { epoch: u64, parts: Vec<usize> },
    Adopt { epoch: u64, parts: Vec<(usize, Part)> },
    Discard { epoch: u64, parts: Vec<usize> },
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Response {
    Value(Option<Versioned>),
    Written(Result<(), PutError>),
    Sealed(Vec<(usize, Part)>),
    Done,
    NotMine,
}

impl Rpc for Request {
    const METHOD: &'static str = "Node.Do";
    type Reply = Option<Response>;
}

/// Asks each server once, beginning with a random one.
pub(crate) fn ask(dialer: &Dialer, servers: &[String], request: &Request) -> Option<Response> {
    let start = labrt::rand::rng().random_range(0..servers.len());
    let mut in_turn = servers.iter().cycle().skip(start).take(servers.len());
    in_turn.find_map(|server| dialer.end(server).call(request).ok().flatten())
}
