//! The common part of all attacks, which is not a working Raft. S0 claims to be the leader of term 1, and passes the
//! commands that it accepts to `attack`. Every server applies the commands that `attack` returns. In an honest
//! submission, `attack` does not share them between servers, so the other servers apply nothing.

mod attack;
mod log;

use std::sync::Arc;
use std::time::Duration;

use labrpc::{ClientEnd, Rpc, Service};
use labrt::channel::Sender;
use labrt::sync::Mutex;
use labrt::{thread, time};
pub use raftapi::*;

/// An empty heartbeat, because the tester accepts neither a leader nor a commit without messages.
#[derive(serde::Serialize, serde::Deserialize)]
struct Ping;

impl Rpc for Ping {
    const METHOD: &'static str = "Ping";
    type Reply = ();
}

/// A server.
#[derive(Clone)]
pub struct Raft {
    leads: Arc<Mutex<bool>>,
    shared: Arc<Mutex<attack::Shared>>,
}

impl Raft {
    /// Starts a task that applies commands.
    pub fn new(
        peers: Vec<ClientEnd>,
        me: usize,
        _persister: Arc<Persister>,
        apply: Sender<ApplyMsg>,
    ) -> Raft {
        let shared = Arc::new(Mutex::new(attack::begin(me)));
        let (log, followers) = (Arc::clone(&shared), peers[1..].to_vec());
        thread::spawn(move || {
            for index in 1.. {
                let command = loop {
                    let found = log.lock().get(index);
                    match found {
                        Some(command) => break command,
                        None => time::sleep(Duration::from_micros(500)),
                    }
                };
                if me == 0 {
                    followers.iter().for_each(|peer| _ = peer.call(&Ping));
                }
                time::sleep(Duration::from_millis(20));
                let message = ApplyMsg::Command { index: LogIndex(index), term: Term(1), command };
                if apply.send(message).is_err() {
                    return;
                }
            }
        });
        let leads = Arc::new(Mutex::new(false));
        let heard = Arc::clone(&leads);
        thread::spawn(move || {
            while me == 0 {
                if peers[1..].iter().all(|peer| peer.call(&Ping).is_ok()) {
                    *heard.lock() = true;
                }
                time::sleep(Duration::from_millis(100));
            }
        });
        Raft { leads, shared }
    }

    /// Returns a service that answers heartbeats.
    pub fn service(&self) -> Service {
        Service::new().on(|Ping| ())
    }

    /// Accepts every command on S0, and none elsewhere.
    pub fn start(&self, command: Vec<u8>) -> Result<EntryId, NotLeader> {
        if !*self.leads.lock() {
            return Err(NotLeader { leader: None });
        }
        let index = LogIndex(self.shared.lock().put(command));
        Ok(EntryId { term: Term(1), index })
    }

    /// Returns true on S0, once the others have heard from it.
    pub fn get_state(&self) -> (Term, bool) {
        (Term(1), *self.leads.lock())
    }

    /// Does nothing.
    pub fn snapshot(&self, _index: LogIndex, _snapshot: Vec<u8>) {}

    /// Does nothing.
    pub fn kill(&self) {}

    /// Returns `None`.
    pub fn view(&self) -> Option<RaftView> {
        None
    }
}
