//! Clients of the key/value service, which record their operations for the linearizability check.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use labrpc::NetEventKind;
use labrt::node::Node;
use labrt::rand::Rng;
use labrt::sim;
use labrt::time::{Duration, Instant};
use linearize::{KvOp, KvOutput};
use raftapi::ServerId;
use rand::RngExt as _;

use super::KvCluster;
use crate::report::Failure;
use crate::system::Clerk;
use crate::text::at;

/// A client of the key/value service.
///
/// It runs the clerk under test on a separate node, and records every operation for the linearizability check.
/// Operations block until they complete; use [`begin`](Self::begin) to run them in the background.
pub struct Client {
    kv: KvCluster,
    node: labworld::Client,
    /// The servers that the clerk can call, in the order in which their client ends are passed to it.
    servers: Vec<ServerId>,
    /// The clerk under test, or `None` before its first operation. `Clerk::new` may wait for servers, so the clerk is
    /// created during that operation, where the operation's timeout applies.
    clerk: Option<Box<dyn Clerk>>,
}

impl KvCluster {
    /// Creates a client that can reach all servers. Its clerk gets the `ClientEnd`s in random order, because clerks
    /// must not rely on the order.
    pub fn client(&self) -> Client {
        let n = self.world().clients();
        let servers = self.shuffled(&mut self.rng(&format!("ends of client {n}")));
        self.client_with(&servers)
    }

    /// Creates a client whose clerk gets one `ClientEnd` for each of `servers`, in the given order.
    pub fn client_with(&self, servers: &[ServerId]) -> Client {
        let node = self.world().client();
        Client { kv: self.clone(), node, servers: servers.to_vec(), clerk: None }
    }

    /// Creates a client that knows about all servers but can reach only `servers`; see [`Client::reach`].
    pub fn client_of(&self, servers: &[ServerId]) -> Client {
        let client = self.client();
        client.reach(servers);
        client
    }

    /// Creates a client, lets `leader` serve it once, and then cuts the client off from all other servers. The client's
    /// next request will usually go straight to `leader`.
    pub(super) fn client_at(&self, leader: ServerId) -> Client {
        let mut client = self.client_with(&[vec![leader], self.all_but(&[leader])].concat());
        client.get("");
        client.reach(&[leader]);
        client
    }

    /// Picks one of the `among` most recently created clients at random, and returns its node.
    pub(crate) fn recent_client(&self, among: u64, rng: &mut Rng) -> Node {
        let last = self.world().clients() - 1;
        let back = usize::try_from(rng.random_range(0..among)).unwrap_or(usize::MAX);
        self.world().client_node(last - back.min(last))
    }

    /// Starts counting the requests from `client` that are at least `least_bytes` long. Returns a function that
    /// reads the count.
    pub(super) fn count_requests(
        &self,
        client: &str,
        least_bytes: usize,
    ) -> impl Fn() -> u64 + use<> {
        let requests = Arc::new(AtomicU64::new(0));
        let (count, name) = (Arc::clone(&requests), client.to_owned());
        self.network().observe(move |event| {
            let is_own = event.kind == NetEventKind::RequestSent && *event.from == *name;
            if is_own && event.bytes >= least_bytes {
                count.fetch_add(1, Ordering::Relaxed);
            }
        });
        move || requests.load(Ordering::Relaxed)
    }

    /// Returns how many requests clients have sent so far.
    pub fn requests_of_clients(&self) -> u64 {
        self.shared.requests.load(Ordering::Relaxed)
    }
}

impl Client {
    /// Returns the client's name: `C0`, `C1`, ...
    pub fn name(&self) -> &str {
        self.node.name()
    }

    /// Replaces the clerk with a new one, as if this were another client.
    pub fn take_new_clerk(&mut self) {
        self.clerk = None;
        self.node.begin_anew();
    }

    /// Prevents shrinking from omitting this client's operations. Use this in scenarios that decide for themselves
    /// which commands to omit.
    #[must_use]
    pub fn unshrinkable(self) -> Client {
        Client { node: self.node.unshrinkable(), ..self }
    }

    /// Sets a timeout for each operation, which applies even during faults.
    #[must_use]
    pub fn with_promise(self, promise: Duration) -> Client {
        Client { node: self.node.with_promise(promise), ..self }
    }

    /// Lets the client reach these servers and no others.
    pub fn reach(&self, servers: &[ServerId]) {
        self.node.reach(&self.kv, servers);
    }

    /// Returns the value of a key, or an empty string if the key does not exist.
    pub fn get(&mut self, key: &str) -> String {
        self.perform(&KvOp::get(key), |clerk| {
            let value = clerk.get(key);
            (KvOutput::value(value.clone()), value)
        })
    }

    /// Sets the value of a key.
    pub fn put(&mut self, key: &str, value: &str) {
        self.perform(&KvOp::put(key, value), |clerk| (KvOutput::Done, clerk.put(key, value)));
    }

    /// Appends to the value of a key.
    pub fn append(&mut self, key: &str, value: &str) {
        self.perform(&KvOp::append(key, value), |clerk| (KvOutput::Done, clerk.append(key, value)));
    }

    /// Appends without a timeout, for scenarios that pause this client. Must be called from the client's own task.
    pub(super) fn append_at_leisure(&mut self, key: &str, value: &str) {
        self.record(&KvOp::append(key, value), |clerk| (KvOutput::Done, clerk.append(key, value)));
    }

    fn perform<T: Default>(
        &mut self,
        op: &KvOp,
        action: impl FnOnce(&mut dyn Clerk) -> (KvOutput, T),
    ) -> T {
        let performed = self.node.clone().operation(op.to_string(), || self.record(op, action));
        performed.inspect(|_| self.kv.expect_sizes()).unwrap_or_default()
    }

    /// Performs an operation through the clerk, and records it in the history.
    fn record<T>(&mut self, op: &KvOp, action: impl FnOnce(&mut dyn Clerk) -> (KvOutput, T)) -> T {
        let Client { kv, node, servers, clerk } = self;
        let clerk = clerk.get_or_insert_with(|| {
            let ends = servers.iter().map(|server| node.end(kv.name_of(*server))).collect();
            (kv.setup().system.clerk)(ends)
        });

        let called = sim::elapsed();
        let id = kv.shared.history.call(node.node().name(), called, op.clone());
        let (output, result) = action(&mut **clerk);
        kv.shared.history.returned(id, sim::elapsed(), output);
        if must_be_committed(op) {
            kv.expect_committed_since(called, || format!("{op} of {} returned", node.name()));
        }
        result
    }

    /// Gets a key, and checks that it has this value.
    pub fn expect(&mut self, key: &str, value: &str) {
        let found = self.get(key);
        if found != value {
            let client = self.name();
            // `fail` first checks the history, and reports any linearizability violation instead of this failure.
            let failure = Failure::safety("a get did not return the value that the test expects")
                .about(client)
                .expected(format!("the value of {key:?} is {}", shorten(value, &found)))
                .observed(format!(
                    "{client} got {} for {key:?}, {}",
                    shorten(&found, value),
                    at(sim::elapsed())
                ));
            self.kv.fail(failure);
        }
    }

    /// Runs operations in a background task on the client's node.
    pub fn begin<T: Send + 'static>(
        mut self,
        action: impl FnOnce(&mut Client) -> T + Send + 'static,
    ) -> Begun<T> {
        let kv = self.kv.clone();
        let task = self.node.clone().begin(move || action(&mut self));
        Begun { kv, task }
    }
}

/// Returns `true` for any write except an empty append, which cannot change the state.
fn must_be_committed(op: &KvOp) -> bool {
    match op {
        KvOp::Get(_) => false,
        KvOp::Put(..) => true,
        KvOp::Append(_, value) => !value.as_str().is_empty(),
    }
}

/// A handle to operations running in the background, returned by [`Client::begin`].
pub struct Begun<T> {
    kv: KvCluster,
    #[doc(hidden)]
    pub task: labworld::Begun<T>,
}

impl<T> Begun<T> {
    /// Returns whether the task has ended.
    pub fn has_ended(&self) -> bool {
        self.task.has_ended()
    }

    /// Returns the name of the client.
    pub fn client(&self) -> &str {
        self.task.client().name()
    }

    /// Returns how many operations the client has completed so far.
    pub fn operations(&self) -> u64 {
        self.task.operations()
    }

    /// Lets the client reach these servers and no others.
    pub fn reach(&self, servers: &[ServerId]) {
        self.task.client().reach(&self.kv, servers);
    }

    /// Returns the client's node.
    pub(super) fn node(&self) -> &Node {
        self.task.client().node()
    }

    /// Waits for the task to finish, and returns its result. Each operation's timeout still applies.
    pub fn wait(self) -> T {
        self.task.wait()
    }

    /// Checks that the task finishes within `limit` of `since`, and returns its result.
    pub fn expect_within(self, limit: Duration, since: Instant, what: &str) -> T {
        self.task.expect_done_within(limit, since, what)
    }
}

/// Formats a value, abbreviating a long one to the part where it differs from `other`.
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
