//! Clients of the service, whose operations are recorded in the history.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use labrpc::ClientEnd;
use labrt::node::Node;
use labrt::rand::Rng;
use labrt::sim;
use labrt::thread::{self, JoinHandle};
use labrt::time::{self, Duration, Instant};
use linearize::{KvOp, KvOutput};
use raftapi::ServerId;
use rand::RngExt as _;
use rand::seq::SliceRandom as _;

use super::KvCluster;
use super::deadlines::UnderWay;
use crate::choices::Verb;
use crate::cluster::LEFT_OUT;
use crate::report::Failure;
use crate::system::Clerk;
use crate::text::{at, span};
use crate::topic;

/// A client of the service: a clerk, on a node of its own, whose operations are recorded.
pub struct Client {
    kv: KvCluster,
    name: Arc<str>,
    node: Node,
    /// The servers to which its clerk has client ends, in this order.
    servers: Vec<ServerId>,
    clerk: Box<dyn Clerk>,
    is_new: bool,
    /// `true` if shrinking may leave out its operations.
    is_shrinkable: bool,
    done: Arc<AtomicU64>,
    /// The time limit for each operation, which applies even during faults. If `None`, the limit of the
    /// cluster applies.
    promise: Option<Duration>,
}

impl KvCluster {
    /// Creates a client that reaches all servers. Its clerk gets the client ends in random order, since
    /// clerks must not rely on their order.
    pub fn client(&self) -> Client {
        let n = self.shared.clients.load(Ordering::Relaxed);
        let mut servers: Vec<ServerId> = self.servers().collect();
        servers.shuffle(&mut self.dice(&format!("ends of client {n}")));
        self.client_with(&servers)
    }

    /// Creates a client whose clerk has client ends to these servers, in this order.
    pub fn client_with(&self, servers: &[ServerId]) -> Client {
        let n = self.shared.clients.fetch_add(1, Ordering::Relaxed);
        let node = Node::new(&format!("C{n}"));
        self.shared.client_nodes.lock().push(node.clone());
        let clerk = new_clerk(self, &node, servers);
        Client {
            kv: self.clone(),
            name: node.name(),
            node,
            servers: servers.to_vec(),
            clerk,
            is_new: true,
            is_shrinkable: true,
            done: Arc::default(),
            promise: None,
        }
    }

    /// Creates a client that knows all servers and reaches only these; see [`Client::reach`].
    pub fn client_of(&self, servers: &[ServerId]) -> Client {
        let client = self.client();
        client.reach(servers);
        client
    }

    /// Returns the node of one of the last `among` clients, chosen at random.
    pub(crate) fn recent_client(&self, among: u64, dice: &mut Rng) -> Node {
        let nodes = self.shared.client_nodes.lock();
        let last = nodes.len() - 1;
        let back = usize::try_from(dice.random_range(0..among)).unwrap_or(usize::MAX);
        nodes[last - back.min(last)].clone()
    }

    /// Returns how many requests clients have sent so far.
    pub fn requests_of_clients(&self) -> u64 {
        self.shared.requests.load(Ordering::Relaxed)
    }
}

impl Client {
    /// Returns the client's name: `C0`, `C1`, ...
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Replaces the clerk with a new one, as if this were another client.
    pub fn take_new_clerk(&mut self) {
        self.clerk = new_clerk(&self.kv, &self.node, &self.servers);
        self.is_new = true;
    }

    /// Keeps all operations of this client when a run is shrunk, for a story that leaves out commands itself.
    #[must_use]
    pub fn unshrinkable(self) -> Client {
        Client { is_shrinkable: false, ..self }
    }

    /// Limits the time of each operation, even during faults.
    #[must_use]
    pub fn with_promise(self, promise: Duration) -> Client {
        Client { promise: Some(promise), ..self }
    }

    /// Lets the client reach these servers and no others.
    pub fn reach(&self, servers: &[ServerId]) {
        reach(&self.kv, &self.name, servers);
    }

    /// Returns the value of a key; empty if it is absent.
    pub fn get(&mut self, key: &str) -> String {
        self.perform(KvOp::get(key), |clerk| {
            let value = clerk.get(key);
            (KvOutput::value(value.clone()), value)
        })
    }

    /// Sets the value of a key.
    pub fn put(&mut self, key: &str, value: &str) {
        self.perform(KvOp::put(key, value), |clerk| (KvOutput::Done, clerk.put(key, value)));
    }

    /// Appends to the value of a key.
    pub fn append(&mut self, key: &str, value: &str) {
        self.perform(KvOp::append(key, value), |clerk| (KvOutput::Done, clerk.append(key, value)));
    }

    fn perform<T: Default>(
        &mut self,
        op: KvOp,
        action: impl FnOnce(&mut dyn Clerk) -> (KvOutput, T),
    ) -> T {
        let shared = Arc::clone(&self.kv.shared);
        let what = op.to_string();
        if self.is_shrinkable {
            let Some(step) = self.kv.choices().command(Verb::Operation) else {
                time::sleep(LEFT_OUT);
                return T::default();
            };
            self.kv.choices().given(step, || format!("{what} by {}", self.name));
        }
        tracing::debug!(target: topic::CLIENT, "{} calls {what}", self.name);
        self.kv.measures().commands.fetch_add(1, Ordering::Relaxed);
        let began = Instant::now();
        let id = shared.history.call(Arc::clone(&self.name), sim::elapsed(), op);
        let is_first = std::mem::take(&mut self.is_new);
        let (client, promise) = (Arc::clone(&self.name), self.promise);
        let operation = UnderWay { client, what, since: began, promise, is_first };
        shared.patience.lock().under_way.insert(id, operation);
        // The clerk runs on the client's node, even if the story's own task makes the call.
        let done = self.node.run(|| action(&mut *self.clerk));
        let (output, result) = done.expect("nobody kills a client's node");
        shared.history.returned(id, sim::elapsed(), output);
        let overdue = shared.patience.lock().ends(id);
        let took = began.elapsed();
        tracing::debug!(target: topic::CLIENT, "{} gets a reply after {took:?}", self.name);
        if let Some(failure) = overdue {
            self.kv.fail(failure);
        }
        self.done.fetch_add(1, Ordering::Relaxed);
        self.kv.expect_sizes();
        result
    }

    /// Gets a key, and checks that it has this value.
    pub fn expect(&mut self, key: &str, value: &str) {
        let found = self.get(key);
        if found != value {
            let client = &self.name;
            let failure = Failure::safety("a get returned a wrong value")
                .expected(format!("the value of {key:?} is {}", shorten(value, &found)))
                .observed(format!("{client} got {}, {}", shorten(&found, value), at(sim::elapsed())))
                .hint("that a get sees every operation completed before it was called, even after a retry, a restart or a snapshot");
            self.kv.fail(failure);
        }
    }

    /// Runs operations in a task of their own, on the client's node.
    ///
    /// # Panics
    ///
    /// If no more tasks can be started.
    pub fn begin<T: Send + 'static>(
        mut self,
        action: impl FnOnce(&mut Client) -> T + Send + 'static,
    ) -> Begun<T> {
        let (kv, name, done) = (self.kv.clone(), Arc::clone(&self.name), Arc::clone(&self.done));
        let node = self.node.clone();
        let task = node.run(|| {
            let task = thread::Builder::new().name(format!("client {name}"));
            task.spawn(move || action(&mut self))
        });
        let task = task.expect("nobody kills a client's node");
        Begun { kv, name, done, task: task.expect("a simulation can start a task") }
    }
}

fn new_clerk(kv: &KvCluster, node: &Node, servers: &[ServerId]) -> Box<dyn Clerk> {
    let end = |to: &ServerId| kv.network().client_end(node, &to.to_string());
    let ends: Vec<ClientEnd> = servers.iter().map(end).collect();
    node.run(|| (kv.setup().system.clerk)(ends)).expect("nobody kills a client's node")
}

fn reach(kv: &KvCluster, client: &str, servers: &[ServerId]) {
    for server in kv.servers() {
        let (up, server) = (servers.contains(&server), server.to_string());
        kv.network().set_link(client, &server, up);
        kv.network().set_link(&server, client, up);
    }
}

/// Operations that a client runs in a task of its own.
pub struct Begun<T> {
    kv: KvCluster,
    name: Arc<str>,
    done: Arc<AtomicU64>,
    task: JoinHandle<T>,
}

impl<T> Begun<T> {
    /// Returns whether the task has ended.
    pub fn has_ended(&self) -> bool {
        self.task.is_finished()
    }

    /// Returns the name of the client.
    pub fn client(&self) -> &str {
        &self.name
    }

    /// Returns how many operations the client has completed so far.
    pub fn operations(&self) -> u64 {
        self.done.load(Ordering::Relaxed)
    }

    /// Lets the client reach these servers and no others.
    pub fn reach(&self, servers: &[ServerId]) {
        reach(&self.kv, &self.name, servers);
    }

    /// Waits for the end of the task, and returns its result. Each operation has its own time limit.
    ///
    /// # Panics
    ///
    /// If the task was killed, which never happens.
    pub fn wait(self) -> T {
        self.task.join().expect("whatever goes wrong in a client's task ends the run")
    }

    /// Waits for the end of the task, which must come within `limit` of `since`.
    pub fn expect_within(self, limit: Duration, since: Instant, what: &str) -> T {
        let deadline = since + limit;
        while !self.has_ended() && Instant::now() < deadline {
            time::sleep(Duration::from_millis(1));
        }
        if !self.has_ended() {
            let failure = Failure::liveness("an operation does not end")
                .expected(format!("{what} ends within {}", span(limit)))
                .observed(format!("{} was still waiting for it {}", self.name, at(sim::elapsed())))
                .hint("what wakes a waiting request when leadership is lost, and which server the clerk tries next");
            self.kv.fail(failure);
        }
        self.wait()
    }
}

/// Returns `true` if this is the name of a client, such as `C3`.
pub fn is_client(name: &str) -> bool {
    name.strip_prefix('C').is_some_and(|n| n.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Shortens long values to the part in which they differ.
fn shorten(value: &str, other: &str) -> String {
    const SHOWN: usize = 60;
    if value.len() <= SHOWN {
        return format!("{value:?}");
    }
    let same = value.bytes().zip(other.bytes()).take_while(|(a, b)| a == b).count();
    let from = value.floor_char_boundary(same.saturating_sub(SHOWN / 3));
    let shown: String = value[from..].chars().take(SHOWN).collect();
    let before = if from > 0 { "... " } else { "" };
    let after = if from + shown.len() < value.len() { " ..." } else { "" };
    format!("{before}{shown:?}{after} ({} bytes)", value.len())
}
