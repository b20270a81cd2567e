use std::sync::Arc;

use labrpc::{ClientEnd, Service};
use labrt::{
    channel::{self, Receiver},
    collections::HashMap,
    sync::Mutex,
    thread,
    time::{Duration, Instant, sleep},
};
use raft::{ApplyMsg, LogIndex, Persister, Raft};
use serde::{Deserialize, Serialize};

use crate::clerk::{Action, Command};

const POLL_INTERVAL: Duration = Duration::from_millis(5);
const GIVE_UP_AFTER: Duration = Duration::from_millis(600);

/// What a snapshot contains.
#[derive(Clone, Default, Serialize, Deserialize)]
struct Database {
    applied: LogIndex,
    table: HashMap<String, String>,
    /// The last write of each clerk.
    serials: HashMap<i64, u32>,
}

#[derive(Default)]
struct Memory {
    db: Database,
    /// The serial number and result of each clerk's latest operation. A retry goes through the log again, so
    /// a snapshot does not need them.
    results: HashMap<i64, (u32, String)>,
}

impl Memory {
    fn apply_batch(&mut self, batch: Vec<ApplyMsg>) {
        for message in batch {
            match message {
                ApplyMsg::Snapshot { data, .. } => self.load(&data),
                ApplyMsg::Command { index, command, .. } => {
                    let command: Command = labgob::from_bytes(&command).expect("a command");
                    let old = self.db.table.get(&command.name).cloned().unwrap_or_default();
                    self.apply(command, old);
                    self.db.applied = index;
                }
            }
        }
    }

    /// Executes a command on a key that has the value `old`.
    fn apply(&mut self, command: Command, old: String) {
        let Command { clerk, serial, name, action } = command;
        let is_new = serial > self.db.serials.get(&clerk).copied().unwrap_or(0);
        let (result, new) = match action {
            Action::Read => (old, None),
            Action::Write(value) => (String::new(), Some(value)),
            Action::Extend(value) => (String::new(), Some(old + &value)),
        };
        if is_new && let Some(new) = new {
            self.db.table.insert(name, new);
            self.db.serials.insert(clerk, serial);
        }
        if self.results.get(&clerk).is_none_or(|(latest, _)| *latest < serial) {
            self.results.insert(clerk, (serial, result));
        }
    }

    fn load(&mut self, snapshot: &[u8]) {
        self.db = labgob::from_bytes(snapshot).expect("a snapshot");
    }
}

/// One server. Clones refer to the same server.
#[derive(Clone)]
pub struct KvServer {
    raft: Raft,
    disk: Arc<Persister>,
    max_raft_state: Option<usize>,
    memory: Arc<Mutex<Memory>>,
}

impl KvServer {
    /// Starts a server and its Raft with the state that they saved.
    pub fn new(
        ends: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        max_raft_state: Option<usize>,
    ) -> KvServer {
        let mut memory = Memory::default();
        if persister.snapshot_size() > 0 {
            memory.load(&persister.read_snapshot());
        }
        let (apply, committed) = channel::unbounded();
        let raft = Raft::new(ends, me, Arc::clone(&persister), apply);
        let memory = Arc::new(Mutex::new(memory));
        let server = KvServer { raft, disk: persister, max_raft_state, memory };
        let clone = server.clone();
        thread::spawn(move || clone.apply_loop(&committed));
        server
    }

    /// Returns the handlers of this server's RPCs, and those of its Raft.
    pub fn service(&self) -> Service {
        let server = self.clone();
        Service::new().on(move |command: Command| server.handle(&command)).and(self.raft.service())
    }

    /// Returns this server's Raft.
    pub fn raft(&self) -> &Raft {
        &self.raft
    }

    /// Stops this server's Raft, and with it the apply loop.
    pub fn kill(&self) {
        self.raft.kill();
    }

    fn handle(&self, command: &Command) -> Option<String> {
        let entry = self.raft.start(labgob::to_bytes(command)).ok()?;
        let began = Instant::now();
        while began.elapsed() < GIVE_UP_AFTER && self.raft.get_state().0 == entry.term {
            sleep(POLL_INTERVAL);
            let memory = self.memory.lock();
            if let Some((serial, result)) = memory.results.get(&command.clerk)
                && *serial == command.serial
            {
                return Some(result.clone());
            }
        }
        None
    }

    fn apply_loop(&self, committed: &Receiver<ApplyMsg>) {
        while let Ok(first) = committed.recv() {
            let mut batch = vec![first];
            batch.extend(committed.try_iter());
            let mut memory = self.memory.lock();
            memory.apply_batch(batch);
            if self.max_raft_state.is_some_and(|max| self.disk.raft_state_size() > max * 9 / 10) {
                let (index, snapshot) = (memory.db.applied, labgob::to_bytes(&memory.db));
                drop(memory);
                self.raft.snapshot(index, snapshot);
            }
        }
    }
}

impl std::fmt::Debug for KvServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("KvServer").finish_non_exhaustive()
    }
}
