//! A replicated queue on `raft`, with snapshots (Raft §7) and duplicate detection (§8).

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use raft::{ApplyMsg, Persister, Raft, Term};
use raftlab::net::{Peer, Rpc, Service};
use raftlab::rand::{RngExt as _, rng};
use raftlab::sync::{Condvar, Mutex};
use raftlab::{channel, codec, thread, time};
use serde::{Deserialize, Serialize};

/// The number of entries between snapshots. It is tiny, so that short tests take many.
const SNAPSHOT_INTERVAL: u64 = 8;
/// After this time the client tries another server, in case this one is an isolated leader.
const REPLY_TIMEOUT: Duration = Duration::from_millis(500);
const RETRY_DELAY: Duration = Duration::from_millis(20);

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum Op {
    Push(u64),
    Pop,
}

/// The item that an operation removed, if any.
pub type Output = Option<u64>;

/// Both the RPC and the command in the log. A retry has the same `seq`.
#[derive(Serialize, Deserialize)]
struct Request {
    client: u128,
    seq: u64,
    op: Op,
}

impl Rpc for Request {
    const METHOD: &'static str = "Queue.Request";
    /// `None` tells the client to retry. The operation may still take effect.
    type Reply = Option<Output>;
}

/// The RPCs that a real server accepts from clients. Raft's are only for the other servers.
pub const CLIENT_METHODS: &[&str] = &[Request::METHOD];

/// The replicated state. A snapshot contains all of it.
#[derive(Default, Serialize, Deserialize)]
struct Queue {
    items: VecDeque<u64>,
    /// The duplicate table: the `seq` and output of each client's latest operation.
    executed: BTreeMap<u128, (u64, Output)>,
}

impl Queue {
    fn apply(&mut self, request: &Request) {
        // Two leaders may each have appended the same request.
        if self.output(request).is_some() {
            return;
        }
        let mut output = None;
        match request.op {
            Op::Push(item) => self.items.push_back(item),
            Op::Pop => output = self.items.pop_front(),
        }
        self.executed.insert(request.client, (request.seq, output));
    }

    /// Returns the client's latest output if `request` has been executed. No client waits for an
    /// earlier output.
    fn output(&self, request: &Request) -> Option<Output> {
        let &(seq, output) = self.executed.get(&request.client)?;
        (seq >= request.seq).then_some(output)
    }
}

struct Server {
    raft: Raft,
    queue: Mutex<Queue>,
    queue_changed: Condvar,
    /// The term and `seq` of the last entry that this server appended for each client.
    appended: Mutex<BTreeMap<u128, (Term, u64)>>,
}

/// Starts or restarts a server. Returns its RPC handlers, including Raft's.
#[must_use]
pub fn start(peers: Vec<Peer>, me: usize, persister: Arc<Persister>) -> Service {
    // Raft delivers only the entries after the saved snapshot.
    let snapshot = persister.read_snapshot();
    let queue = if snapshot.is_empty() { Queue::default() } else { decode(&snapshot) };
    let (apply, committed) = channel::unbounded();
    let server = Arc::new(Server {
        raft: Raft::new(peers, me, persister, apply),
        queue: Mutex::new(queue),
        queue_changed: Condvar::new(),
        appended: Mutex::default(),
    });
    let applier = Arc::clone(&server);
    thread::spawn(move || committed.into_iter().for_each(|message| applier.apply(message)));
    server.raft.service().on(move |request| server.handle(&request))
}

impl Server {
    fn handle(&self, request: &Request) -> Option<Output> {
        let mut queue = self.queue.lock();
        // A retry must not start over, or a commit that takes longer than the timeout would fill
        // the log with copies. Only a change of term can lose the first entry.
        let (term, _) = self.raft.get_state();
        let is_appended = self.appended.lock().get(&request.client) == Some(&(term, request.seq));
        if queue.output(request).is_none() && !is_appended {
            let entry = self.raft.start(codec::to_bytes(request)).ok()?;
            self.appended.lock().insert(request.client, (entry.term, request.seq));
        }
        let is_pending = |queue: &mut Queue| queue.output(request).is_none();
        self.queue_changed.wait_while_for(&mut queue, is_pending, REPLY_TIMEOUT);
        queue.output(request)
    }

    fn apply(&self, message: ApplyMsg) {
        let mut queue = self.queue.lock();
        match message {
            ApplyMsg::Command { index, command, .. } => {
                queue.apply(&decode(&command));
                if index.0.is_multiple_of(SNAPSHOT_INTERVAL) {
                    self.raft.snapshot(index, codec::to_bytes(&*queue));
                }
            }
            ApplyMsg::Snapshot { data, .. } => *queue = decode(&data),
        }
        self.queue_changed.notify_all();
    }
}

fn decode<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> T {
    codec::from_bytes(bytes).expect("Raft returns the bytes that this service encoded")
}

/// A client, which runs one operation at a time.
pub struct Clerk {
    servers: Vec<Peer>,
    id: u128,
    seq: u64,
    leader: usize,
}

impl Clerk {
    #[must_use]
    pub fn new(servers: Vec<Peer>) -> Clerk {
        Clerk { servers, id: rng().random(), seq: 0, leader: 0 }
    }

    /// Executes an operation exactly once. Blocks for as long as no majority is reachable.
    pub fn execute(&mut self, op: Op) -> Output {
        self.seq += 1;
        let request = Request { client: self.id, seq: self.seq, op };
        loop {
            if let Ok(Some(output)) = self.servers[self.leader].call(&request) {
                return output;
            }
            self.leader = (self.leader + 1) % self.servers.len();
            time::sleep(RETRY_DELAY);
        }
    }
}
