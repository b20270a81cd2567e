//! Simulated clients. Their operations go through the harness, so that each one is logged, has a deadline, and can be
//! omitted by shrinking.

mod deadlines;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use labdisk::ServerId;
use labrpc::ClientEnd;
use labrt::node::Node;
use labrt::sim;
use labrt::thread::{self, JoinHandle};
use labrt::time::{self, Duration, Instant};
use parking_lot::Mutex;

pub use self::deadlines::PATIENCE;
use self::deadlines::{Deadlines, Overdue, UnderWay};
use crate::choices::{LEFT_OUT, Verb};
use crate::group::Group;
use crate::report::Failure;
use crate::text::{at, span};
use crate::topic;
use crate::world::World;

/// The state of all clients in a world.
#[derive(Default)]
pub(crate) struct Clients {
    nodes: Mutex<Vec<Node>>,
    disconnected: Mutex<BTreeSet<Arc<str>>>,
    deadlines: Mutex<Deadlines>,
    /// Callbacks that look for the root cause of a client failure. They run before the failure is reported.
    checks: Mutex<Vec<Arc<dyn Fn() + Send + Sync>>>,
}

impl Clients {
    pub(crate) fn forget_checks(&self) {
        let checks = std::mem::take(&mut *self.checks.lock());
        drop(checks);
    }
}

impl World {
    /// Creates a client on a new node that can reach all servers. Clients are named `C0`, `C1`, and
    /// so on.
    pub fn client(&self) -> Client {
        self.watch_deadlines();
        let nodes = &self.shared.clients.nodes;
        let name = format!("C{}", nodes.lock().len());
        let node = Node::new(&name);
        nodes.lock().push(node.clone());
        Client {
            world: self.clone(),
            name: node.name(),
            node,
            is_new: Arc::new(AtomicBool::new(true)),
            is_confined: Arc::default(),
            done: Arc::default(),
            is_shrinkable: true,
            promise: None,
        }
    }

    /// Returns the number of clients created so far.
    pub fn clients(&self) -> usize {
        self.shared.clients.nodes.lock().len()
    }

    /// Returns the node of the client with this number, such as 0 for `C0`.
    pub fn client_node(&self, number: usize) -> Node {
        self.shared.clients.nodes.lock()[number].clone()
    }

    /// Registers a fault that the scenario is about to inject itself, and logs `what` as its description.
    ///
    /// Returns `false` if shrinking omits the fault, in which case the scenario must not inject it.
    pub fn injects(&self, fault: Verb, what: &str) -> bool {
        let happens = self.choices().fault(fault, || what.to_owned());
        if happens {
            tracing::info!(target: topic::FAULT, "{what}");
        }
        happens
    }

    /// Pauses a client's node until the caller resumes it, unless shrinking omits this fault.
    #[doc(hidden)]
    pub fn pause_client(&self, node: &Node) {
        if self.injects(Verb::PauseClient, &format!("{} is paused for a while", node.name())) {
            node.pause();
        }
    }

    /// Registers a check that [`fail`](Self::fail) runs first, to look for a root cause.
    ///
    /// For example, a client that times out is often waiting for data that was lost, which a
    /// linearizability check would reveal.
    pub fn before_failing(&self, check: impl Fn() + Send + Sync + 'static) {
        self.shared.clients.checks.lock().push(Arc::new(check));
    }

    /// Runs the checks registered with [`before_failing`](Self::before_failing). If none of them fails the run, fails
    /// it with `failure`.
    pub fn fail(&self, failure: Failure) -> ! {
        let checks = self.shared.clients.checks.lock().clone();
        for check in checks {
            check();
        }
        failure.raise()
    }

    /// Registers the servers of a new group, and cuts their links to clients that are currently disconnected.
    pub(crate) fn add_servers(&self, names: &[String]) {
        let is_taken = self.shared.servers.lock().contains(&names[0]);
        assert!(!is_taken, "there is a server {} already: each group needs its own name", names[0]);
        self.shared.servers.lock().extend_from_slice(names);
        let disconnected = self.shared.clients.disconnected.lock().clone();
        for client in disconnected {
            for server in names {
                self.set_links(&client, server, false);
            }
        }
    }

    fn set_links(&self, client: &str, server: &str, up: bool) {
        self.network().set_link(client, server, up);
        self.network().set_link(server, client, up);
    }
}

/// A simulated client, which runs on a separate node.
///
/// Create one with [`World::client`]. Wrap each request in [`operation`](Self::operation), so that
/// it is logged, has a deadline, and can be omitted by shrinking. Use [`begin`](Self::begin) to run
/// clients concurrently. Clones refer to the same client.
///
/// By default, the run fails if an operation takes longer than [`PATIENCE`]. A crash or partition
/// suspends that deadline until [`World::settle`] is called.
///
/// ```ignore
/// let client = world.client();
/// let server = client.end("S0");
/// let reply = client.operation("a read", || server.call(&Read));
/// ```
#[derive(Clone)]
pub struct Client {
    world: World,
    name: Arc<str>,
    node: Node,
    /// `true` until the client's clerk starts its first operation.
    is_new: Arc<AtomicBool>,
    /// `true` while the client is [restricted](Self::reach) to some of the servers.
    is_confined: Arc<AtomicBool>,
    done: Arc<AtomicU64>,
    /// Whether shrinking may omit this client's operations.
    is_shrinkable: bool,
    /// A timeout for each operation that applies even during faults. If `None`, the world's timeout applies.
    promise: Option<Duration>,
}

impl Client {
    /// Returns the client's name: `C0`, `C1`, ...
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the client's node.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// Returns a handle for calling the named server from this client.
    pub fn end(&self, server: &str) -> ClientEnd {
        self.world.network().client_end(&self.node, server)
    }

    /// Runs `action` on the client's node, even when called from the scenario's main task.
    pub fn run<T>(&self, action: impl FnOnce() -> T) -> T {
        self.node.run(action).expect("nobody kills a client's node")
    }

    /// Treats the next operation as the client's first, which is allowed extra time to find the leader. Call this after
    /// replacing the client's clerk.
    pub fn begin_anew(&self) {
        self.is_new.store(true, Ordering::Relaxed);
    }

    /// Prevents shrinking from omitting this client's operations. Use this if the scenario depends
    /// on them.
    #[must_use]
    pub fn unshrinkable(self) -> Client {
        Client { is_shrinkable: false, ..self }
    }

    /// Sets a timeout for each operation that applies even during faults.
    #[must_use]
    pub fn with_promise(self, promise: Duration) -> Client {
        Client { promise: Some(promise), ..self }
    }

    /// Restricts the client to the given servers within `group`. Its links to other groups are
    /// unaffected.
    pub fn reach(&self, group: &Group, servers: &[ServerId]) {
        self.is_confined.store(servers.len() < group.len(), Ordering::Relaxed);
        for server in group.servers() {
            self.world.set_links(&self.name, group.name_of(server), servers.contains(&server));
        }
    }

    /// Cuts the client's links to all servers, including servers that start later.
    pub fn disconnect(&self) {
        if self.world.choices().fault(Verb::Disconnect, || self.name.to_string()) {
            tracing::info!(target: topic::FAULT, "disconnect {}", self.name);
            self.world.shared.clients.disconnected.lock().insert(Arc::clone(&self.name));
            self.link_with_all(false);
        }
    }

    /// Restores the client's links to all servers.
    pub fn connect(&self) {
        let was_cut_off = self.world.shared.clients.disconnected.lock().remove(&self.name);
        if self.is_confined.swap(false, Ordering::Relaxed) || was_cut_off {
            tracing::info!(target: topic::FAULT, "connect {}", self.name);
        }
        self.link_with_all(true);
    }

    fn link_with_all(&self, up: bool) {
        let servers = self.world.shared.servers.lock().clone();
        for server in servers {
            self.world.set_links(&self.name, &server, up);
        }
    }

    /// Runs `action` on the client's node as one operation. `what` describes the operation in reports.
    ///
    /// The run fails if the operation misses its deadline; see [`World::settle`]. Returns `None` if
    /// shrinking omits the operation.
    pub fn operation<T>(&self, what: impl Into<String>, action: impl FnOnce() -> T) -> Option<T> {
        let what = what.into();
        let world = &self.world;
        if self.is_shrinkable {
            let Some(step) = world.choices().command(Verb::Operation) else {
                time::sleep(LEFT_OUT);
                return None;
            };
            world.choices().given(step, || format!("{what} by {}", self.name));
        } else {
            world.choices().count_fixed_command();
        }
        tracing::debug!(target: topic::CLIENT, "{} calls {what}", self.name);
        world.measures().commands.fetch_add(1, Ordering::Relaxed);
        let number = world.measures().operations.fetch_add(1, Ordering::Relaxed);

        let began = Instant::now();
        let operation = UnderWay {
            client: Arc::clone(&self.name),
            what,
            since: began,
            promise: self.promise,
            is_confined: Arc::clone(&self.is_confined),
            is_first: self.is_new.swap(false, Ordering::Relaxed),
        };
        world.shared.clients.deadlines.lock().begin(number, operation);
        let result = self.run(action);
        let overdue = world.shared.clients.deadlines.lock().end(number);
        tracing::debug!(target: topic::CLIENT, "{} gets a reply after {:?}", self.name, began.elapsed());
        if let Some(overdue) = overdue {
            world.miss_deadline(overdue);
        }
        self.done.fetch_add(1, Ordering::Relaxed);
        Some(result)
    }

    /// Spawns a task that runs `action` on the client's node, and returns a handle to the task.
    pub fn begin<T: Send + 'static>(
        &self,
        action: impl FnOnce() -> T + Send + 'static,
    ) -> Begun<T> {
        let task = thread::Builder::new().name(format!("client {}", self.name));
        let task = self.run(|| task.spawn(action));
        Begun { client: self.clone(), task: task.expect("a simulation can start a task") }
    }
}

/// A handle to a client task started by [`Client::begin`].
pub struct Begun<T> {
    client: Client,
    task: JoinHandle<T>,
}

impl<T> Begun<T> {
    /// Returns whether the task has ended.
    pub fn has_ended(&self) -> bool {
        self.task.is_finished()
    }

    /// Returns the client.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// Returns how many operations the client has completed so far.
    pub fn operations(&self) -> u64 {
        self.client.done.load(Ordering::Relaxed)
    }

    /// Waits for the task to finish and returns its result. The wait has no timeout, but each
    /// operation's deadline still applies.
    pub fn wait(self) -> T {
        self.task.join().expect("whatever goes wrong in a client's task ends the run")
    }

    /// Waits for the task to finish and returns its result. Fails the run if the task is still running at
    /// `since + limit`. `what` describes the task in the report, unless the run is [shrunk](World::is_shrunk).
    pub fn expect_done_within(self, limit: Duration, since: Instant, what: &str) -> T {
        self.expect_within(limit, since, what, "")
    }

    /// Like [`expect_done_within`](Self::expect_done_within), with a [hint](Failure::hint).
    pub fn expect_within(self, limit: Duration, since: Instant, what: &str, hint: &str) -> T {
        let deadline = since + limit;
        while !self.has_ended() && Instant::now() < deadline {
            time::sleep(Duration::from_millis(1));
        }
        if !self.has_ended() {
            let Client { world, name, is_confined, .. } = &self.client;
            let what = if world.is_shrunk() { "the client's work" } else { what };
            let failure = Failure::liveness(labrecord::ENDLESS_OPERATION)
                .about(name)
                .expected(format!("{what} ends within {}", span(limit)))
                .observed(format!("{name} was still waiting for it {}", at(sim::elapsed())))
                .hint(hint);
            world.miss_deadline(Overdue {
                failure,
                is_confined: is_confined.load(Ordering::Relaxed),
            });
        }
        self.wait()
    }
}
