use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kvapi::{PutError, Version, Versioned};
use labrpc::{ClientEnd, Service};
use labrt::sync::Mutex;
use raft::{Persister, Raft};
use rsm::{Rsm, StateMachine};
use serde::{Deserialize, Serialize};
use shardapi::{GroupId, SHARDS, Shard};

use crate::wire::{Part, Request, Response};

#[derive(Debug, Default, Serialize, Deserialize)]
struct State {
    parts: BTreeMap<usize, Part>,
    /// The parts that are served. The others are sealed.
    open: BTreeSet<usize>,
    fences: [u64; SHARDS],
}

impl State {
    fn serves(&self, key: &str) -> bool {
        self.open.contains(&Shard::of(key).0)
    }

    fn execute(&mut self, request: Request) -> Response {
        match request {
            Request::Read { key } | Request::Write { key, .. } if !self.serves(&key) => {
                Response::NotMine
            }
            Request::Read { key } => {
                Response::Value(self.parts[&Shard::of(&key).0].keys.get(&key).cloned())
            }
            Request::Write { clerk, seq, key, value, version } => {
                let part = self.parts.entry(Shard::of(&key).0).or_default();
                if part.done.get(&clerk).is_none_or(|&(latest, _)| latest < seq) {
                    let result = write(part, key, value, version);
                    part.done.insert(clerk, (seq, result));
                }
                Response::Written(part.done[&clerk].1)
            }
            Request::Seal { epoch, mut parts } => {
                parts.retain(|&number| self.fences[number] <= epoch);
                for number in &parts {
                    self.fences[*number] = epoch;
                    self.open.remove(number);
                }
                Response::Sealed(self.copy(&parts))
            }
            Request::Adopt { epoch, parts } => {
                for (number, part) in parts {
                    if self.fences[number] < epoch {
                        self.fences[number] = epoch;
                        self.parts.insert(number, part);
                        self.open.insert(number);
                    }
                }
                Response::Done
            }
            Request::Discard { epoch, parts } => {
                for number in parts {
                    if self.fences[number] <= epoch {
                        self.fences[number] = epoch;
                        self.parts.remove(&number);
                        self.open.remove(&number);
                    }
                }
                Response::Done
            }
        }
    }

    fn copy(&self, numbers: &[usize]) -> Vec<(usize, Part)> {
        let copy = |number: &usize| Some((*number, self.parts.get(number)?.clone()));
        numbers.iter().filter_map(copy).collect()
    }
}

fn write(part: &mut Part, key: String, value: String, version: Version) -> Result<(), PutError> {
    match part.keys.get(&key).map(|entry| entry.version) {
        Some(stored) if stored != version => return Err(PutError::WrongVersion),
        None if version.0 > 0 => return Err(PutError::NoKey),
        _ => part.keys.insert(key, Versioned { value, version: version.next() }),
    };
    Ok(())
}

struct Machine(Arc<Mutex<State>>);

impl StateMachine for Machine {
    type Op = Request;
    type Output = Response;

    fn apply(&mut self, request: Request) -> Response {
        self.0.lock().execute(request)
    }

    fn snapshot(&self) -> Vec<u8> {
        // Inverted, so that no value occurs in it as it was written.
        labgob::to_bytes(&*self.0.lock()).into_iter().map(|byte| !byte).collect()
    }

    fn restore(&mut self, snapshot: &[u8]) {
        let bytes: Vec<u8> = snapshot.iter().map(|byte| !byte).collect();
        *self.0.lock() = labgob::from_bytes(&bytes).expect("a valid snapshot");
    }
}

/// One server of a group.
#[derive(Debug, Clone)]
pub struct ShardServer {
    rsm: Rsm<Machine>,
    state: Arc<Mutex<State>>,
}

impl ShardServer {
    /// Starts a server.
    pub fn new(
        peers: Vec<ClientEnd>,
        group: GroupId,
        me: usize,
        persister: Arc<Persister>,
        max_raft_state: Option<usize>,
    ) -> ShardServer {
        let mut state = State::default();
        if group == GroupId::FIRST {
            state.open = (0..SHARDS).collect();
            state.parts = (0..SHARDS).map(|number| (number, Part::default())).collect();
        }
        let state = Arc::new(Mutex::new(state));
        let machine = Machine(Arc::clone(&state));
        ShardServer { rsm: Rsm::new(peers, me, persister, max_raft_state, machine), state }
    }

    /// Returns its handlers.
    pub fn service(&self) -> Service {
        let server = self.clone();
        self.raft().service().on(move |request| server.handle(request))
    }

    fn handle(&self, request: Request) -> Option<Response> {
        if !self.raft().get_state().1 {
            return None;
        }
        // A refusal is always safe. The read keeps the value out of the log, and still makes a
        // leader that has restarted commit its old entries.
        if let Request::Write { key, .. } = &request
            && !self.state.lock().serves(key)
        {
            self.rsm.submit(Request::Read { key: key.clone() }).ok()?;
            return Some(Response::NotMine);
        }
        self.rsm.submit(request).ok()
    }

    /// Returns its Raft.
    pub fn raft(&self) -> &Raft {
        self.rsm.raft()
    }

    /// Stops it.
    pub fn kill(&self) {
        self.rsm.kill();
    }
}
