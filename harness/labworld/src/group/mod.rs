//! Groups of servers that run the same program, and fault injection for them.

mod conditions;
pub mod driver;
mod incarnations;
mod links;
mod nemesis;
mod observers;
mod pauses;
mod standing;

use std::sync::Arc;
use std::sync::atomic::Ordering;

pub use labdisk::{Env, Running};
use labdisk::{Persister, ServerId};
use labrt::node::Node;
use labrt::rand::Rng;
use labrt::sync::Mutex;
use rand::seq::SliceRandom as _;

pub use self::conditions::LinkConditions;
use self::incarnations::{Incarnation, Incarnations};
pub use self::nemesis::{Nemesis, crash_here};
pub(crate) use self::observers::Observers;
pub use self::pauses::Pause;
use self::standing::Belief;
pub use self::standing::ServerSet;
use crate::report::Failure;
use crate::world::World;

/// The code that a group's servers run. It is implemented for closures that take an [`Env`] and
/// return a [`Running`] server.
pub trait Program: Send + Sync + 'static {
    /// Starts a server. This runs on the server's node, so a crash kills any tasks that it spawns.
    fn boot(&self, env: Env) -> Arc<dyn Running>;
}

impl<F: Fn(Env) -> Arc<dyn Running> + Send + Sync + 'static> Program for F {
    fn boot(&self, env: Env) -> Arc<dyn Running> {
        self(env)
    }
}

/// Callbacks for server and link events in a group. Every method does nothing by default.
#[expect(unused_variables, reason = "the names are documentation")]
pub trait Monitor: Send + Sync {
    /// Called before a server starts, with the node and disk that it will use.
    fn starts(&self, server: ServerId, node: &Node, persister: &Persister) {}
    /// Called after a server has started, before it receives requests.
    fn runs(&self, server: ServerId, running: &Arc<dyn Running>) {}
    /// Called once a start or restart is complete. From then on, the server can be crashed.
    fn is_up(&self, server: ServerId) {}
    /// Called during a crash, after the server is cut off from the network and its disk, and before
    /// its tasks stop.
    fn crashes(&self, server: ServerId) {}
    /// Called before `Group::kill_by_its_api` invokes a server's `kill` method. It is not called for a crash.
    fn killed(&self, server: ServerId) {}
    /// Called before a server is paused.
    fn paused(&self, server: ServerId) {}
    /// Called before a paused server resumes.
    fn resumed(&self, server: ServerId) {}
    /// Called before a link goes up or down.
    fn link(&self, from: ServerId, to: ServerId, up: bool) {}
}

impl Monitor for () {}

/// A set of servers that run the same program, with methods for injecting faults.
///
/// Create one with [`World::start_group`]. Clones refer to the same group, so several tasks can
/// inject faults.
///
/// - A server is *up* until it is crashed, and *connected* until it is disconnected or crashed.
/// - Two servers can communicate if both are connected and no partition separates them.
/// - A restarted server stays disconnected until the test connects it.
/// - By default, clients can reach every server that is up, even a disconnected one.
///
/// ```ignore
/// let server = ServerId(0);
/// group.crash(server);
/// group.restart(server);
/// assert!(group.is_up(server) && !group.is_connected(server));
/// group.connect(server);
///
/// let pause = group.pause(server); // lasts until the guard is dropped
/// group.world().sleep(Duration::from_secs(1));
/// drop(pause);
/// ```
///
/// # Shrinking
///
/// Shrinking reruns a scenario with some faults omitted (see [`crate::choices`]). To keep the
/// scenario on the same path, [`is_up`](Self::is_up), [`connected`](Self::connected) and similar
/// methods answer as if every fault had been injected. Checks should use methods that return the
/// actual state, such as [`reachable`](Self::reachable). A failure's text should mention faults only through
/// [`circumstances`](Self::circumstances).
#[derive(Clone)]
pub struct Group {
    shared: Arc<Shared>,
}

struct Shared {
    world: World,
    name: String,
    /// The names of the servers on the network.
    names: Vec<String>,
    program: Arc<dyn Program>,
    monitor: Arc<dyn Monitor>,
    servers: Mutex<Vec<Server>>,
    /// The servers that are actually running.
    running: ServerSet,
    paused: ServerSet,
    /// Servers that the scenario believes are down, but that are still running because shrinking omitted the crash.
    skipped_crashes: ServerSet,
    /// For each sender, the receivers whose link has a [`LinkConditions`] fault.
    faulty_links: Vec<ServerSet>,
    incarnations: Incarnations,
}

struct Server {
    connected: bool,
    /// `false` until the server is first connected.
    was_connected: bool,
    /// The server's state as the scenario sees it. This differs from the actual state only if shrinking omits faults.
    belief: Belief,
    /// The server's side of the current partition.
    side: usize,
    persister: Arc<Persister>,
    incarnation: Option<Incarnation>,
}

/// # Servers and their names
impl Group {
    /// Creates a group whose servers do not run until [`start`](Self::start) is called.
    ///
    /// This is for protocol-specific testers that supply a custom [`Monitor`]. Scenarios should use
    /// [`World::start_group`].
    pub fn new(
        world: &World,
        name: &str,
        servers: usize,
        program: Box<dyn Program>,
        monitor: Arc<dyn Monitor>,
    ) -> Group {
        assert!((1..=ServerSet::MOST).contains(&servers), "a group has 1 to 64 servers");
        assert!(
            !name.contains(['.', ' ', '>']),
            "a group cannot be called {name:?}: remove any '.', ' ' or '>'"
        );
        let dot = if name.is_empty() { "" } else { "." };
        let names: Vec<String> = (0..servers).map(|n| format!("{name}{dot}S{n}")).collect();
        world.add_servers(&names);
        world.measures().servers.fetch_add(servers, Ordering::Relaxed);

        let empty = || Server {
            connected: false,
            was_connected: false,
            belief: Belief { up: true, connected: false },
            side: 0,
            persister: world.add_disk(Persister::new()),
            incarnation: None,
        };
        let shared = Shared {
            world: world.clone(),
            name: name.to_owned(),
            names,
            program: program.into(),
            monitor,
            servers: Mutex::new((0..servers).map(|_| empty()).collect()),
            running: ServerSet::default(),
            paused: ServerSet::default(),
            skipped_crashes: ServerSet::default(),
            faulty_links: (0..servers).map(|_| ServerSet::default()).collect(),
            incarnations: Incarnations::new(servers),
        };
        Group { shared: Arc::new(shared) }
    }

    /// Starts and connects all servers of a [`new`](Self::new) group.
    pub fn start(&self) {
        for server in self.servers() {
            self.cut(server);
        }
        for server in self.servers() {
            if self.boot(server) {
                self.shared.monitor.is_up(server);
            }
        }
        self.connect_all();
    }

    /// Removes the servers' RPC handlers from the network. The handlers hold `ClientEnd`s, which refer back to the
    /// network, and this reference cycle would otherwise leak both the handlers and the network.
    #[doc(hidden)]
    pub fn leave_network(&self) {
        for name in &self.shared.names {
            self.world().network().remove(name);
        }
    }

    /// Returns the world that this group belongs to.
    #[inline]
    pub fn world(&self) -> &World {
        &self.shared.world
    }

    /// Returns the name of this group, which may be empty.
    pub fn name(&self) -> &str {
        &self.shared.name
    }

    /// Returns the name of a server on the network.
    pub fn name_of(&self, server: ServerId) -> &str {
        &self.shared.names[server.0]
    }

    /// Returns every server, up or not.
    pub fn servers(&self) -> impl Iterator<Item = ServerId> + use<> {
        (0..self.len()).map(ServerId)
    }

    /// Returns the number of servers.
    #[expect(clippy::len_without_is_empty, reason = "a group is never empty")]
    #[inline]
    pub fn len(&self) -> usize {
        self.shared.names.len()
    }

    /// Returns the server `steps` positions after `server`, wrapping around to S0.
    pub fn after(&self, server: ServerId, steps: usize) -> ServerId {
        ServerId((server.0 + steps) % self.len())
    }

    /// Returns every server except these, up or not.
    pub fn all_but(&self, these: &[ServerId]) -> Vec<ServerId> {
        self.servers().filter(|server| !these.contains(server)).collect()
    }

    /// Returns every server, in random order.
    #[doc(hidden)]
    pub fn shuffled(&self, rng: &mut Rng) -> Vec<ServerId> {
        let mut servers = self.all_but(&[]);
        servers.shuffle(rng);
        servers
    }

    /// Returns a function that attributes a failure to this group. It leaves the failure unchanged if the group has no
    /// name.
    #[doc(hidden)]
    pub fn accuser(&self) -> impl Fn(Failure) -> Failure + Send + Sync + use<> {
        let world = self.world().clone();
        let name = self.name().to_owned();
        move |mut failure| {
            if !name.is_empty() {
                world.blame(&name);
                failure.observed = format!("in group {name}: {}", failure.observed);
            }
            failure
        }
    }
}
