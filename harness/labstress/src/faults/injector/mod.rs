//! Injects server and link faults during the first phase of a stress test or generated run, and then repairs
//! everything.

mod conflicts;
mod crashes;
mod gaps;
mod half_steps;
mod hooks;
mod links;
mod pauses;
mod servers;
mod snapshots;
mod stragglers;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64};

use labrpc::Conditions;
use labrt::channel::{self, Receiver, Sender};
use labrt::rand::Rng;
use labrt::sync::Mutex;
use labrt::time::Duration;
use labtester::cluster::{Cluster, Incarnation, ServiceKind};
use labtester::coverage::{Coverage, Situation};
use labtester::fault::Phase;
use labtester::task;
use labworld::group::ServerSet;
use labworld::group::driver::Driver;
use labworld::token::{Hold, Token};
use raftapi::{ServerId, Term};

use self::crashes::Order;
use self::gaps::OpenTrap;
pub use self::gaps::Traps;
pub(crate) use self::gaps::{StoppedTasks, Trap};
use self::half_steps::Past;
use self::hooks::ApplyFaults;
pub(crate) use self::pauses::{LONGEST_PAUSE, PauseFaults};
pub(crate) use self::stragglers::Lateness;
use self::stragglers::Stragglers;
use super::durability::suspects::Suspects;
use super::durability::try_disks_again;
use super::effects::Effects;
use super::environment::{Environment, Every};

/// Situations that cannot be counted in the Raft stress test, which has no key/value clients.
const NOT_OVER_RAFT: [Situation; 3] =
    [Situation::Operations, Situation::Retries, Situation::SlowApplies];

/// Situations that cannot be counted in the key/value stress test. To count them, the tester must run the service or
/// submit the commands. In this test, the service is the student's, and clients submit the commands.
const NOT_OVER_THE_SERVICE: [Situation; 4] =
    [Situation::Stalls, Situation::CallsBack, Situation::CommandsTaken, Situation::CommandsLost];

/// Situations that are not counted if the injector was created by `without_effects`. Counting some of them requires
/// observing every message. The rest can be counted only by a stress test's scenario.
const EFFECTS: [Situation; 13] = [
    Situation::ConflictsOfOne,
    Situation::ConflictsOfFew,
    Situation::ConflictsOfMany,
    Situation::Partitions,
    Situation::LeadersCutOff,
    Situation::LeadersCutOffAtApply,
    Situation::OneWay,
    Situation::Flaps,
    Situation::Pauses,
    Situation::CommandsTaken,
    Situation::CommandsLost,
    Situation::Operations,
    Situation::Retries,
];

/// Injects the faults of an [`Environment`] into a cluster. Clones share its state.
#[derive(Clone)]
pub(crate) struct FaultInjector {
    pub(crate) cluster: Cluster,
    pub(crate) shared: Arc<Shared>,
    driver: Driver,
}

/// Keeps the tester from calling a paused server. `Raft::start` must return immediately, which it cannot do while the
/// server is paused.
#[derive(Default)]
struct Gate {
    is_closed: bool,
    /// Tracks whether the tester is calling the server. Each call holds this token until it returns.
    calls: Token,
}

/// The state that all faults share. It does not keep the cluster alive.
pub(crate) struct Shared {
    pub(crate) environment: Environment,
    pub(crate) coverage: Arc<Coverage>,
    effects: Arc<Effects>,
    /// `true` once any server has exposed its log through `Raft::view`. Log conflicts can be counted only in that case.
    pub(crate) logs_are_shown: AtomicBool,
    /// While this token is held, the tester's services take no snapshots.
    pub(crate) no_snapshots: Token,
    phase: Phase,
    /// Held while crashing, starting or pausing a server, so that these happen one at a time.
    turn: Mutex<()>,
    gates: parking_lot::Mutex<Vec<Gate>>,
    orders: Sender<Order>,
    /// A one-slot channel that signals elections. It holds a message if a leader has been elected since the last
    /// receive.
    elections: (Sender<()>, Receiver<()>),
    /// One token per server. While it is held, that server's service is stalled.
    holds: Vec<Token>,
    /// The servers whose clock drift shrinking has removed.
    accurate: ServerSet,
    trap: parking_lot::Mutex<Option<OpenTrap>>,
    past: parking_lot::Mutex<Past>,
    pub(crate) suspects: Arc<Suspects>,
}

impl Shared {
    pub(crate) fn is_over(&self) -> bool {
        self.phase.is_over()
    }

    /// Registers a call to a server, so that the server is not paused until the returned guard is dropped. Returns
    /// `None` if the server is already paused.
    pub(crate) fn enter(&self, server: ServerId) -> Option<Hold> {
        let gate = &self.gates.lock()[server.0];
        (!gate.is_closed).then(|| gate.calls.hold())
    }
}

impl FaultInjector {
    /// Creates an injector. Faults that are triggered by a service's `Hooks`, such as a crash when a command is
    /// applied, are active immediately. All other faults start when [`begin`](Self::begin) is called.
    pub(crate) fn new(cluster: &Cluster, environment: Environment) -> FaultInjector {
        let injector = FaultInjector::idle(cluster, environment);
        injector.shared.effects.watch(cluster);
        injector.watch();
        // Only the scenes of generated runs create this situation.
        injector.shared.coverage.cannot_count(&[Situation::CrashesComingBack]);
        injector
    }

    /// Like [`new`](Self::new), but does not observe the network's messages. The situations in `EFFECTS` are left out
    /// of the coverage counts.
    pub(crate) fn without_effects(cluster: &Cluster, environment: Environment) -> FaultInjector {
        let injector = FaultInjector::idle(cluster, environment);
        injector.shared.coverage.cannot_count(&EFFECTS);
        injector
    }

    fn idle(cluster: &Cluster, environment: Environment) -> FaultInjector {
        let coverage = Arc::new(match cluster.setup().service {
            ServiceKind::Tester { .. } => Coverage::of_all_but(&NOT_OVER_RAFT),
            ServiceKind::Kv { .. } => Coverage::of_all_but(&NOT_OVER_THE_SERVICE),
        });
        cluster.set_coverage(&coverage);
        let (orders, next_order) = channel::unbounded();
        let shared = Arc::new(Shared {
            gates: parking_lot::Mutex::new(cluster.servers().map(|_| Gate::default()).collect()),
            environment,
            effects: Effects::new(Arc::clone(&coverage)),
            coverage,
            logs_are_shown: AtomicBool::new(false),
            no_snapshots: Token::default(),
            phase: Phase::default(),
            turn: Mutex::new(()),
            orders,
            trap: parking_lot::Mutex::default(),
            past: parking_lot::Mutex::default(),
            suspects: Arc::default(),
            elections: channel::bounded(1),
            accurate: ServerSet::default(),
            holds: cluster.servers().map(|_| Token::default()).collect(),
        });
        let watched = cluster.clone();
        let driver = Driver::new(cluster, &shared.phase, move || newest_leader(&watched));
        let injector = FaultInjector { cluster: cluster.clone(), shared, driver };
        let restarting = injector.clone();
        task::start("torture: restarts", move || {
            for order in next_order {
                match order {
                    Order::Restart(server) => restarting.bring_back(server),
                    Order::CutOff(server, length) => restarting.cut_off(server, length),
                    Order::Propose => restarting.propose(),
                    Order::TryDisks(server) => {
                        try_disks_again(&restarting.cluster, &restarting.shared.coverage, server);
                    }
                }
            }
        });
        cluster.set_hooks(Box::new(ApplyFaults {
            cluster: cluster.downgrade(),
            shared: Arc::clone(&injector.shared),
            highest: AtomicU64::new(0),
            stragglers: Stragglers::new(injector.shared.environment.lateness),
        }));
        injector
    }

    pub(crate) fn begin(&self) {
        type Inject = fn(&FaultInjector, Every, &mut Rng);
        let Environment { recurring, conditions, lateness, .. } = &self.shared.environment;
        self.cluster.set_conditions(*conditions);
        labrpc::harness::await_late_requests(self.cluster.network(), lateness.is_awaited);
        for server in self.cluster.servers() {
            self.drift(server);
            self.slow_the_disk(server);
            self.crash_at_saves(server);
            self.crash_between_saves(server);
            self.try_disks_that_shrink(server);
        }
        self.crash_at_messages();
        self.stop_at_gaps();
        self.slow_the_snapshots();
        let start = |name: &str, what: Situation, inject: Inject| {
            if let Some(every) = recurring.get(&what).copied() {
                self.start(name, move |injector, rng| inject(injector, every, rng));
            }
        };
        for n in 0..self.cluster.quorum().needed() - 1 {
            start(&format!("crashes {n}"), Situation::CrashesAnyTime, FaultInjector::crash);
        }
        start("partitions", Situation::Partitions, FaultInjector::part);
        start("one-way links", Situation::OneWay, FaultInjector::one_way);
        start("flapping links", Situation::Flaps, FaultInjector::flap);
        start("pauses", Situation::Pauses, FaultInjector::pause);
        start("stalls", Situation::Stalls, FaultInjector::stall);
    }

    /// Starts a task that belongs to the fault phase. `run` should inject faults until the phase is over.
    pub(crate) fn start(
        &self,
        name: &str,
        run: impl FnOnce(&FaultInjector, &mut Rng) + Send + 'static,
    ) {
        let (injector, mut rng) = (self.clone(), self.cluster.rng(&format!("torture/{name}")));
        let task = move || run(&injector, &mut rng);
        self.shared.phase.start(&format!("torture: {name}"), task);
    }

    /// Ends the fault phase. Afterwards, all links work, clocks are accurate, and all servers are up and connected.
    /// Messages that are already delayed still arrive late.
    pub(crate) fn end(&self) {
        self.shared.phase.end();
        let _turn = self.shared.turn.lock();
        let cluster = &self.cluster;
        cluster.heal();
        cluster.set_conditions(Conditions::reliable());
        for server in cluster.servers() {
            self.shared.gates.lock()[server.0].is_closed = false;
            match cluster.running(server).as_deref() {
                Some(Incarnation { node, .. }) if node.is_alive() => {
                    node.set_clock_rate(1.0);
                    node.resume();
                }
                _ => cluster.revive(server),
            }
            cluster.bring_up(server);
        }
    }

    /// Sleeps for `length`, or until the fault phase is over. Returns `false` if the phase is over.
    pub(crate) fn sleep(&self, length: Duration) -> bool {
        self.shared.phase.sleep(length)
    }

    /// Waits up to `patience` for a leader to be elected, and returns `None` on timeout. Does not wait if a leader has
    /// been elected since the previous call to this method.
    pub(crate) fn wait_for_an_election(&self, patience: Duration) -> Option<()> {
        self.shared.elections.1.recv_timeout(patience).ok()
    }

    /// Submits a command to every server that believes it is the leader. Does nothing in key/value tests.
    ///
    /// A task may be paused while it is inside a server's code, so a separate task submits the commands.
    fn propose(&self) {
        let is_raft = matches!(self.cluster.setup().service, ServiceKind::Tester { .. });
        if is_raft && !self.shared.is_over() {
            self.start("a competing command", |injector, _| {
                let cluster = &injector.cluster;
                for leader in cluster.servers().filter(|server| cluster.leads(*server)) {
                    cluster.propose(leader);
                }
            });
        }
    }
}

/// Returns the term and ID of every server that believes it is the leader. This has no side effects on the run.
pub(crate) fn leaders(cluster: &Cluster) -> Vec<(Term, ServerId)> {
    let leads = |server| {
        let (term, leads) = cluster.observe_state(server)?;
        leads.then_some((term, server))
    };
    cluster.servers().filter_map(leads).collect()
}

fn newest_leader(cluster: &Cluster) -> Option<ServerId> {
    leaders(cluster).into_iter().max().map(|(_, leader)| leader)
}
