//! A cluster of Raft servers, and the methods that act on it. Expectations are in [`crate::expect`].

mod commands;
mod conditions;
mod counts;
mod links;
mod lives;
mod looks;
mod pauses;
mod standing;

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use labrpc::{Conditions, Network};
use labrt::node::Node;
use labrt::sync::Mutex;
use labrt::time::{self, Duration};
use labrt::{rand, sim};
use raftapi::{Persister, ServerId};

pub(crate) use self::commands::LEFT_OUT;
pub use self::commands::PROMPT;
pub use self::conditions::LinkConditions;
use self::counts::Request;
pub use self::lives::Incarnation;
use self::lives::Lives;
pub use self::pauses::Pause;
use self::standing::{ServerSet, Told};
use crate::checker::{Checker, Measures};
use crate::choices::Choices;
use crate::coverage::Coverage;
use crate::inspect;
use crate::purpose::{Purpose, Purposes};
use crate::recorder::Recorder;
use crate::service::{self, Hooks, SharedHooks};
use crate::stall::Stalls;
use crate::system::System;
use crate::views::ViewChecks;
use crate::watch;

/// The network of the tests that are called unreliable. As in the Go tests, one message in ten is lost, and
/// requests take up to 26 ms. In addition, one request in twenty arrives a second time, and one in fifty
/// arrives after its caller has given up, both up to 5 s later. Real networks do that, and Raft's receivers
/// must tolerate it (Raft 5.5).
pub const UNRELIABLE: Conditions =
    Conditions::unreliable().with_duplicates(0.05).with_late_requests(0.02);

/// The setup of a cluster.
#[derive(Debug, Clone, Copy)]
pub struct Setup {
    /// The servers under test.
    pub system: System,
    /// The number of servers.
    pub servers: usize,
    /// The conditions of the network.
    pub conditions: Conditions,
    /// The service on each server's Raft.
    pub service: ServiceKind,
}

/// The service on each server's Raft.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServiceKind {
    /// The tester's own service, which checks everything that is applied.
    Tester {
        /// `true` if it takes snapshots.
        snapshots: bool,
    },
    /// The key/value service of Lab 4.
    Kv {
        /// The limit of the saved Raft state, in bytes; `None` for no limit and no snapshots.
        max_raft_state: Option<usize>,
    },
}

/// A cluster of Raft servers S0, S1, ... on a simulated network. Clones are handles to the same cluster, so
/// clients can run in tasks of their own.
///
/// A server is *up* until it is crashed, and *connected* until it is disconnected. Links are up
/// between connected servers. A restarted server is not connected until the test connects it.
///
/// When a failing run is repeated without some of its faults ([`crate::choices`]), the story must not
/// notice: [`is_up`](Self::is_up), [`connected`](Self::connected) and similar methods return what the
/// story believes. Expectations use the actual state.
#[derive(Clone)]
pub struct Cluster {
    shared: Arc<Shared>,
}

/// A handle that does not keep its cluster alive, for hooks that the cluster owns.
#[derive(Clone)]
pub struct WeakCluster(Weak<Shared>);

impl WeakCluster {
    /// Returns the cluster, unless it has been dropped.
    pub fn upgrade(&self) -> Option<Cluster> {
        self.0.upgrade().map(|shared| Cluster { shared })
    }
}

struct Shared {
    setup: Setup,
    network: Network,
    /// The names of the servers on the network.
    names: Vec<String>,
    /// `false` while the story wants messages to be lost or late.
    is_reliable: AtomicBool,
    /// `true` if a call over a dead link fails within a tenth of a second, even in Lab 3.
    fails_calls_quickly: AtomicBool,
    checker: Arc<Checker>,
    view_checks: ViewChecks,
    purposes: parking_lot::Mutex<Purposes>,
    measures: Arc<Measures>,
    /// Every request between servers so far, in order.
    requests: Arc<parking_lot::Mutex<Vec<Request>>>,
    /// Held while a server is asked for its state.
    looking: Vec<Mutex<()>>,
    stalls: Arc<Stalls>,
    /// The node on which the tester's own tasks run.
    tester: Node,
    servers: Mutex<Vec<Server>>,
    commands: AtomicU64,
    recorder: Arc<dyn Recorder>,
    choices: Arc<Choices>,
    /// The servers that are actually running.
    running: ServerSet,
    paused: ServerSet,
    /// Servers that were started, and have not sent or answered anything since.
    new: ServerSet,
    /// Servers that are down only in the story, because their crash was left out.
    skipped_crashes: ServerSet,
    lives: Lives,
    hooks: SharedHooks,
}

struct Server {
    connected: bool,
    /// What the story believes, which differs from the truth only if faults are left out.
    told: Told,
    /// The side of a partitioned network that it is on.
    side: usize,
    persister: Arc<Persister>,
    running: Option<Arc<Incarnation>>,
}

impl Cluster {
    /// Starts and connects all servers.
    pub fn start_up(
        setup: &Setup,
        measures: Arc<Measures>,
        choices: Arc<Choices>,
        recorder: Arc<dyn Recorder>,
    ) -> Cluster {
        let network = Network::new();
        if let Some(messages) = &choices.kept.messages {
            network.keep_faults(messages.iter().cloned());
        }
        if choices.record {
            let choices = Arc::clone(&choices);
            network.observe(move |event| choices.message(event));
        }
        let empty = || Server {
            connected: false,
            told: Told { up: true, connected: false },
            side: 0,
            persister: Arc::new(Persister::new()),
            running: None,
        };
        let cluster = Cluster {
            shared: Arc::new(Shared {
                setup: *setup,
                network,
                names: (0..setup.servers).map(|server| ServerId(server).to_string()).collect(),
                is_reliable: AtomicBool::new(true),
                fails_calls_quickly: AtomicBool::new(false),
                checker: Arc::new(Checker::new(setup.servers)),
                view_checks: ViewChecks::default(),
                purposes: parking_lot::Mutex::default(),
                measures,
                requests: Arc::default(),
                looking: (0..setup.servers).map(|_| Mutex::new(())).collect(),
                stalls: Arc::new(Stalls::default()),
                tester: Node::current(),
                servers: Mutex::new((0..setup.servers).map(|_| empty()).collect()),
                commands: AtomicU64::new(0),
                recorder,
                choices,
                running: ServerSet::default(),
                paused: ServerSet::default(),
                new: ServerSet::default(),
                skipped_crashes: ServerSet::default(),
                lives: Lives::new(setup.servers),
                hooks: Arc::default(),
            }),
        };
        if let ServiceKind::Kv { .. } = setup.service {
            service::observe_student_service(&cluster.shared.hooks, &cluster.shared.recorder);
        }
        cluster.recorder().watch_network(&cluster.shared.network);
        for server in cluster.servers() {
            cluster.recorder().watch_saves(server, &cluster.persister(server));
        }
        cluster.set_conditions_unseen(setup.conditions);
        let Shared { network, measures, requests, .. } = &*cluster.shared;
        let (inspect, watched) = (inspect::observer(&cluster), cluster.clone());
        let watch = watch::observer(Arc::clone(measures), move |server, also_log| {
            watched.look(server);
            watched.shared.recorder.look(server);
            if also_log {
                watched.look_at_log(server);
            }
        });
        let requests = Arc::clone(requests);
        network.observe(move |event| {
            let purpose = inspect(event);
            if let Some(request) = Request::of(event) {
                requests.lock().push(request);
            }
            watch(event, purpose);
        });
        for server in cluster.servers() {
            cluster.cut(server);
        }
        for server in cluster.servers() {
            if cluster.boot(server) {
                cluster.look(server);
            }
        }
        cluster.connect_all();
        cluster
    }

    /// Returns every server, up or not.
    pub fn servers(&self) -> impl Iterator<Item = ServerId> + use<> {
        (0..self.len()).map(ServerId)
    }

    /// Returns the number of servers.
    #[expect(clippy::len_without_is_empty, reason = "a cluster is never empty")]
    pub fn len(&self) -> usize {
        self.shared.setup.servers
    }

    /// Returns the server that comes `steps` after this one, where S0 follows the last server.
    pub fn after(&self, server: ServerId, steps: usize) -> ServerId {
        ServerId((server.0 + steps) % self.len())
    }

    /// Returns every server except these, up or not.
    pub fn all_but(&self, these: &[ServerId]) -> Vec<ServerId> {
        self.servers().filter(|server| !these.contains(server)).collect()
    }

    /// Returns the network that links servers and clients.
    pub fn network(&self) -> &Network {
        &self.shared.network
    }

    /// Returns what decides which faults and commands happen.
    pub fn choices(&self) -> &Arc<Choices> {
        &self.shared.choices
    }

    /// Adds hooks to the servers and their services. Must be called at most once.
    pub fn set_hooks(&self, hooks: Box<dyn Hooks>) {
        assert!(self.shared.hooks.set(hooks).is_ok(), "hooks can only be set once");
    }

    pub(crate) fn relaxes_deadlines(&self) -> bool {
        self.shared.hooks.get().is_some_and(|hooks| hooks.relaxes_deadlines())
    }

    pub(crate) fn view_checks(&self) -> &ViewChecks {
        &self.shared.view_checks
    }

    pub(crate) fn purposes(&self) -> parking_lot::MutexGuard<'_, Purposes> {
        self.shared.purposes.lock()
    }

    /// Returns the counters of the run.
    pub fn measures(&self) -> &Arc<Measures> {
        &self.shared.measures
    }

    /// Returns the recorder of this run.
    pub fn recorder(&self) -> &dyn Recorder {
        &*self.shared.recorder
    }

    /// Returns how the cluster was set up.
    pub fn setup(&self) -> &Setup {
        &self.shared.setup
    }

    /// Returns a handle that does not keep the cluster alive.
    pub fn downgrade(&self) -> WeakCluster {
        WeakCluster(Arc::downgrade(&self.shared))
    }

    /// Lets virtual time pass.
    pub fn sleep(&self, length: Duration) {
        time::sleep(length);
    }

    /// Returns whether time is virtual. On the wall clock, many elections and long silences take too long.
    pub fn time_is_free(&self) -> bool {
        sim::active()
    }

    /// Returns a random number generator that depends on the seed and this name.
    pub fn dice(&self, name: &str) -> rand::Rng {
        rand::stream(&format!("test/{name}")).rng()
    }

    /// Returns the checker, which has the history of the run.
    pub fn checker(&self) -> &Checker {
        &self.shared.checker
    }

    /// Ends the story: checks all logs, and counts what happened.
    pub fn finish(&self) {
        // Drops the servers' handlers, which own client ends of this network.
        for server in self.servers() {
            self.shared.network.remove(&server.to_string());
        }
        for server in self.servers() {
            self.look_at_log(server);
        }
        self.note_what_was_hidden();
        if let ServiceKind::Tester { .. } = self.shared.setup.service {
            let highest = self.checker().ask(|history| history.applied.highest());
            self.shared.measures.commands.store(highest.0, Ordering::Relaxed);
        }
        // Counts within an observation if possible, because counting must not be a step of the run.
        let count = || Arc::new(Coverage::at_the_end_of(self));
        let counted = sim::observe(count).unwrap_or_else(count);
        self.shared.measures.coverage.lock().get_or_insert(counted);
    }

    /// Reports the rules of every run that the design of the servers has kept the tester from checking.
    fn note_what_was_hidden(&self) {
        if !sim::active() || self.len() == 1 {
            return;
        }
        let has_led = !self.checker().ask(|history| history.elections.leaders().is_empty());
        if has_led && !self.purposes().knows(Purpose::Append) {
            self.not_checked(
                "that followers do not campaign: leaders called no other method than candidates do",
            );
        }
        if !self.view_checks().have_begun.load(Ordering::Relaxed) {
            self.not_checked(
                "whatever view() shows: the tester reads it only if get_state() and view() wait for no other task",
            );
        }
    }
}
