use std::{collections::BTreeMap, sync::Arc};

use labrpc::{ClientEnd, Service};
use labrt::{
    channel::{self, Receiver, Sender},
    sync::Mutex,
    thread,
    time::Duration,
};
use raft::{ApplyMsg, LogIndex, Persister, Raft, Term};
use serde::{Deserialize, Serialize};

use crate::common::{GetArgs, Kind, PutAppendArgs, Reply, Status};

/// How long a request waits for its entry.
const EXECUTE_TIMEOUT: Duration = Duration::from_millis(500);

/// A command in the log.
#[derive(Serialize, Deserialize)]
struct Op {
    kind: Kind,
    key: String,
    value: String,
    client_id: u128,
    request_id: u64,
}

/// A request that waits for the entry of `term` at some index.
struct Waiter {
    term: Term,
    notify: Sender<Reply>,
}

#[derive(Default)]
struct Store {
    kv: BTreeMap<String, String>,
    /// The last write of each client.
    last_request: BTreeMap<u128, u64>,
    notify_chans: BTreeMap<LogIndex, Waiter>,
}

impl Store {
    fn execute(&mut self, op: Op) -> Reply {
        if op.kind == Kind::Get {
            return match self.kv.get(&op.key) {
                Some(value) => Reply { status: Status::Ok, value: value.clone() },
                None => Status::NoKey.into(),
            };
        }
        if self.last_request.get(&op.client_id).is_none_or(|&last| last < op.request_id) {
            self.last_request.insert(op.client_id, op.request_id);
            let value = self.kv.entry(op.key).or_default();
            if op.kind == Kind::Put {
                value.clear();
            }
            value.push_str(&op.value);
        }
        Status::Ok.into()
    }

    fn make_snapshot(&self) -> Vec<u8> {
        labgob::to_bytes(&(&self.kv, &self.last_request))
    }

    fn read_snapshot(&mut self, snapshot: &[u8]) {
        if !snapshot.is_empty() {
            (self.kv, self.last_request) = labgob::from_bytes(snapshot).expect("a valid snapshot");
        }
    }
}

/// One server. Clones refer to the same server.
#[derive(Clone)]
pub struct KvServer {
    rf: Raft,
    store: Arc<Mutex<Store>>,
}

impl KvServer {
    /// Starts a server and its Raft with the state that they saved.
    pub fn new(
        ends: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        max_raft_state: Option<usize>,
    ) -> KvServer {
        let mut store = Store::default();
        store.read_snapshot(&persister.read_snapshot());
        let (apply, apply_ch) = channel::bounded(0);
        let rf = Raft::new(ends, me, Arc::clone(&persister), apply);
        let kv = KvServer { rf, store: Arc::new(Mutex::new(store)) };
        let applier = kv.clone();
        thread::spawn(move || applier.applier(&apply_ch, &persister, max_raft_state));
        kv
    }

    /// Returns the handlers of this server's RPCs, and those of its Raft.
    pub fn service(&self) -> Service {
        let (reader, writer) = (self.clone(), self.clone());
        Service::new()
            .on(move |GetArgs { key, client_id, request_id }| {
                let value = String::new();
                reader.submit(Op { kind: Kind::Get, key, value, client_id, request_id })
            })
            .on(move |PutAppendArgs { key, value, kind, client_id, request_id }| {
                writer.submit(Op { kind, key, value, client_id, request_id })
            })
            .and(self.rf.service())
    }

    /// Returns this server's Raft.
    pub fn raft(&self) -> &Raft {
        &self.rf
    }

    /// Stops this server's Raft, and with it the applier.
    pub fn kill(&self) {
        self.rf.kill();
    }

    fn submit(&self, op: Op) -> Reply {
        // The entry may be applied immediately, so the lock is held until the channel is in place.
        let mut store = self.store.lock();
        let Ok(entry) = self.rf.start(labgob::to_bytes(&op)) else {
            return Status::WrongLeader.into();
        };
        let (notify, notified) = channel::bounded(1);
        store.notify_chans.insert(entry.index, Waiter { term: entry.term, notify });
        drop(store);

        let reply = notified.recv_timeout(EXECUTE_TIMEOUT).unwrap_or(Status::Timeout.into());
        let mut store = self.store.lock();
        // A request of a later term may wait at this index by now.
        if store.notify_chans.get(&entry.index).is_some_and(|waiter| waiter.term == entry.term) {
            store.notify_chans.remove(&entry.index);
        }
        reply
    }

    fn applier(&self, apply_ch: &Receiver<ApplyMsg>, persister: &Persister, limit: Option<usize>) {
        for message in apply_ch.iter() {
            let mut store = self.store.lock();
            match message {
                ApplyMsg::Command { index, term, command } => {
                    let reply = store.execute(labgob::from_bytes(&command).expect("a valid op"));
                    if let Some(waiter) = store.notify_chans.remove(&index) {
                        let is_own = waiter.term == term;
                        let reply = if is_own { reply } else { Status::WrongLeader.into() };
                        let _ = waiter.notify.send(reply);
                    }
                    if limit.is_some_and(|limit| persister.raft_state_size() >= limit) {
                        self.rf.snapshot(index, store.make_snapshot());
                    }
                }
                // Requests for entries that the snapshot includes will time out.
                ApplyMsg::Snapshot { data, .. } => store.read_snapshot(&data),
            }
        }
    }
}

impl std::fmt::Debug for KvServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KvServer").finish_non_exhaustive()
    }
}
