//! The workload of a Lab 4 generated run: a few clients, each of which a scene can direct to a particular server.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use labrt::channel::{self, Receiver, Sender};
use labrt::rand::Rng;
use labrt::time::{Duration, Instant};
use labtester::KvCluster;
use labtester::choices::Verb;
use labtester::kv::{Begun, Client};
use raftapi::ServerId;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::setting::{Payload, Setting, pick};
use super::stage::{Load, TIMEOUT};

/// Once a majority is up and connected, an operation must complete within this time. Whatever blocked the operation
/// earlier makes no difference.
const PROGRESS: Duration = Duration::from_secs(20);

/// The maximum number of concurrent clients.
const CLIENTS: usize = 8;

/// The key for appends whose replies are lost. No put ever writes this key, because overwriting the value could hide an
/// append that was executed twice.
const RETRIED: &str = "retried";

/// A key that is written only at the start of a burst of operations, so that its value soon exists only in snapshots.
const COLD: &str = "cold";

/// The minimum number of operations that must be submitted together to count as a burst.
const BURST: u64 = 5;

enum Operation {
    Get {
        key: String,
    },
    Put {
        key: String,
        value: String,
    },
    Append {
        key: String,
        value: String,
    },
    /// Replaces the client's clerk with a new one.
    NewClerk,
}

/// A task that runs batches of operations on one client, one batch at a time.
struct Worker {
    task: Begun<()>,
    orders: Sender<Vec<Operation>>,
    is_busy: Arc<AtomicBool>,
}

impl Worker {
    fn is_busy(&self) -> bool {
        self.is_busy.load(Ordering::Relaxed)
    }
}

pub(super) struct Clients {
    kv: KvCluster,
    payload: Payload,
    keys: Vec<String>,
    workers: Vec<Worker>,
    /// The indexes of the workers that received the most recent batches.
    last: Vec<usize>,
    /// A channel on which each worker sends a message whenever it becomes idle.
    idle: (Sender<()>, Receiver<()>),
    values: u64,
    /// The fraction of operations that are gets. Some runs use 0 or 1, so that reads or writes are absent for a long
    /// time.
    gets: f64,
    /// The fraction of writes that are puts; the rest are appends. Some runs use 0 or 1, to test long periods with only
    /// one kind of write.
    puts: f64,
}

impl Clients {
    pub(super) fn new(kv: &KvCluster, setting: &Setting) -> Clients {
        kv.disturb();
        kv.set_patience(PROGRESS);
        kv.allow_long_logs(); // a stalled service cannot take snapshots, however many commands arrive
        let keys = match setting.payload {
            Payload::Odd => ["", "k", "K \u{e9}\0\n"].map(String::from).to_vec(),
            Payload::Large(bytes) => vec!["k".to_owned(), "k".repeat(bytes / 16)],
            Payload::Plain | Payload::Many(_) => ["a", "b"].map(String::from).to_vec(),
        };
        let (workers, last, idle) = (Vec::new(), Vec::new(), channel::unbounded());
        let rng = &mut kv.rng("generated/mix");
        let gets = pick(rng, &[(6, 0.35), (1, 0.0), (1, 0.8), (1, 1.0)]);
        let puts = pick(rng, &[(5, 0.25), (2, 0.0), (1, 1.0)]);
        let (kv, payload) = (kv.clone(), setting.payload);
        Clients { kv, payload, keys, workers, last, idle, values: 0, gets, puts }
    }

    fn value(&mut self, rng: &mut Rng) -> String {
        self.values += 1;
        let unique = format!("{} ", self.values);
        match self.payload {
            Payload::Odd => {
                pick(rng, &[(2, ""), (2, "x"), (1, "\u{e9}\0\n"), (3, &unique)]).to_owned()
            }
            Payload::Large(bytes) if self.values == 2 => unique + &".".repeat(bytes),
            _ => unique,
        }
    }

    /// Returns a put or an append, or a get if this run is read-only.
    fn write(&mut self, rng: &mut Rng) -> Operation {
        let key = self.keys.choose(rng).cloned().unwrap_or_default();
        if self.gets >= 1.0 {
            return Operation::Get { key };
        }
        let value = self.value(rng);
        if rng.random_bool(self.puts) {
            Operation::Put { key, value }
        } else {
            Operation::Append { key, value }
        }
    }

    fn operations(&mut self, count: u64, rng: &mut Rng) -> Vec<Operation> {
        // In a `Payload::Many` run, which has many operations, use a new clerk for each operation. This checks that the
        // service still remembers an old client after many newer ones have appeared.
        let new_clerks = if matches!(self.payload, Payload::Many(_)) { 1.0 } else { 0.05 };
        let mut operations = Vec::new();
        for _ in 0..count {
            if rng.random_bool(new_clerks) {
                operations.push(Operation::NewClerk);
            }
            operations.push(match self.keys.choose(rng).filter(|_| rng.random_bool(self.gets)) {
                Some(key) => Operation::Get { key: key.clone() },
                None => self.write(rng),
            });
        }
        operations
    }

    fn reads(&self) -> Vec<Operation> {
        let keys = self.keys.iter().map(String::as_str).chain([COLD]);
        keys.map(|key| Operation::Get { key: key.to_owned() }).collect()
    }

    /// Returns the batch for `lose_reply`. Its first operation will get no reply, and so will be retried.
    fn unanswered(&mut self, rng: &mut Rng) -> Vec<Operation> {
        match rng.random_range(0..10) {
            0..7 if self.gets < 1.0 => {
                let (key, value) = (RETRIED.to_owned(), self.value(rng));
                vec![Operation::Append { key: key.clone(), value }, Operation::Get { key }]
            }
            0..9 => vec![self.write(rng)],
            _ => self.reads(),
        }
    }

    /// Assigns operations to an idle client, and connects that client to `servers` only. Returns its worker, or `None`
    /// if all clients are busy.
    fn order(
        &mut self,
        servers: &[ServerId],
        operations: Vec<Operation>,
        rng: &mut Rng,
    ) -> Option<&Worker> {
        let mut idle: Vec<usize> =
            (0..self.workers.len()).filter(|n| !self.workers[*n].is_busy()).collect();
        if self.workers.len() < CLIENTS && (idle.is_empty() || rng.random_bool(0.1)) {
            idle = vec![self.workers.len()];
            self.workers.push(self.hire());
        }
        let chosen = *idle.choose(rng)?;
        self.last.push(chosen);
        let worker = &self.workers[chosen];
        worker.task.reach(servers);
        worker.is_busy.store(true, Ordering::Relaxed);
        worker.orders.send(operations).ok().map(|()| worker)
    }

    fn hire(&self) -> Worker {
        let (orders, next) = channel::unbounded::<Vec<Operation>>();
        let is_busy = Arc::new(AtomicBool::new(false));
        let (busy, idle) = (Arc::clone(&is_busy), self.idle.0.clone());
        let task = self.kv.client().begin(move |client| {
            for operations in next {
                for operation in operations {
                    perform(client, operation);
                }
                busy.store(false, Ordering::Relaxed);
                let _ = idle.send(());
            }
        });
        Worker { task, orders, is_busy }
    }

    /// Waits until all clients are idle. This needs no deadline, because each operation has its own time limit.
    fn wait_for_all(&self) {
        while self.workers.iter().any(Worker::is_busy) {
            let _ = self.idle.1.recv();
        }
    }
}

fn perform(client: &mut Client, operation: Operation) {
    match operation {
        Operation::Get { key } => drop(client.get(&key)),
        Operation::Put { key, value } => client.put(&key, &value),
        Operation::Append { key, value } => client.append(&key, &value),
        Operation::NewClerk => client.take_new_clerk(),
    }
}

impl Load for Clients {
    fn give(&mut self, server: ServerId, count: u64, rng: &mut Rng) {
        self.last.clear();
        let clients = count.min(rng.random_range(1..4));
        for client in 0..clients {
            let mut operations = self.operations(count / clients, rng);
            if client == 0 && count >= BURST && self.gets < 1.0 {
                // Two times out of three, pad the value with 1,000 bytes, so that the put triggers a snapshot.
                let value = self.value(rng) + &".".repeat(pick(rng, &[(1, 0), (2, 1000)]));
                let is_emptied = self.payload == Payload::Odd && rng.random_bool(0.4);
                let value = if is_emptied { String::new() } else { value };
                operations.insert(0, Operation::Put { key: COLD.to_owned(), value });
            }
            self.order(&[server], operations, rng);
        }
    }

    fn wait(&mut self, patience: Duration) {
        // Each client is connected to only one server, and a new clerk needs time to find that server. In a
        // `Payload::Many` run, every operation uses a new clerk, so allow much more time.
        let search = if matches!(self.payload, Payload::Many(_)) { 30 * TIMEOUT } else { TIMEOUT };
        let deadline = Instant::now() + patience + search;
        while self.last.iter().any(|n| self.workers[*n].is_busy()) && Instant::now() < deadline {
            let _ = self.idle.1.recv_timeout(deadline - Instant::now());
        }
    }

    fn lose_reply(&mut self, server: ServerId, rng: &mut Rng) {
        // Run one operation first, so that the clerk finds the server and sends its next request straight there.
        self.give(server, 1, rng);
        self.wait(Duration::ZERO);
        let Some(worker) = self.last.pop().filter(|n| !self.workers[*n].is_busy()) else { return };
        let operations = self.unanswered(rng);
        let worker = &self.workers[worker];
        let what = format!("the replies of {server} to {} are lost", worker.task.client());
        if self.kv.world().injects(Verb::DeafenClient, &what) {
            self.kv.network().set_link(&server.to_string(), worker.task.client(), false);
        }
        worker.is_busy.store(true, Ordering::Relaxed);
        let _ = worker.orders.send(operations);
        self.kv.await_requests(
            "a request arrives, but gets no reply",
            server,
            [worker.task.client()],
        );
        self.kv.sleep(Duration::from_millis(30));
        worker.task.reach(&[]);
    }

    fn release(&mut self) {
        let all: Vec<ServerId> = self.kv.servers().collect();
        for worker in self.workers.iter().filter(|worker| worker.is_busy()) {
            worker.task.reach(&all);
        }
    }

    fn ask(&mut self, leader: ServerId, rng: &mut Rng) {
        self.last.clear();
        let mut operations = self.reads();
        operations.push(self.write(rng));
        self.order(&[leader], operations, rng);
        self.wait(Duration::ZERO);
    }

    fn expect_progress(&mut self, servers: &[ServerId], rng: &mut Rng) {
        if servers.len() < self.kv.len() {
            let mut client = self.kv.client_of(servers).with_promise(PROGRESS);
            return self.reads().into_iter().for_each(|read| perform(&mut client, read));
        }
        self.release();
        self.kv.settle();
        // Pending operations must complete on their own, so wait for them before submitting new ones.
        self.wait_for_all();
        let mut operations = self.reads();
        operations.push(self.write(rng));
        operations.extend(self.reads());
        self.order(servers, operations, rng);
        self.wait_for_all();
        self.kv.disturb();
    }
}
