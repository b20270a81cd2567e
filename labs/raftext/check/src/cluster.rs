//! Starts a cluster of Lab 6 servers, holds the state that the checks share, and provides the basic
//! ways to call a server or wait for it.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use labrecord::model::Operation;
use labrpc::{Conditions, NetEventKind};
use labrt::channel::Sender;
use labrt::dying::run_owned;
use labrt::node::Node;
use labrt::sync::{Condvar, Mutex};
use labrt::time::{self, Duration, Instant};
use labrt::{event, sim};
use labtester::cluster::{Boot, PROMPT, ServiceKind, Setup, WeakCluster};
use labtester::service::Hooks;
use labtester::system::System;
use labtester::text::{at, span};
use labtester::{Cluster, Extension, Failure, Quorum, task, topic};
use labworld::token::{Hold, Token};
use labworld::{Env, World};
use raftapi::{ApplyMsg, EntryId, LogIndex, Persister, ServerId, Term};
use raftext::{Configuration, Options};

use crate::configurations::Configurations;
use crate::ending::Asked;
use crate::round_trips::RoundTrips;
use crate::server::{self, ExtendedRaft, Start};
use crate::tenure::{self, Tenure};
use crate::traffic::{Counts, Traffic};
use crate::transfers::Transfer;
use crate::{explanations, tracks};

/// The longest election timeout that a solution may use. Scenarios wait in multiples of this.
pub const TIMEOUT: Duration = Duration::from_millis(1300);

/// After a server sends a request, `wait_for` rechecks its condition this much later. This time is shorter than any
/// message delay, so the scenario can act before the request arrives.
const AFTER_A_REQUEST: Duration = Duration::from_micros(30);

/// How often `wait_for` rechecks its condition while no server sends a request.
const LOOK: Duration = Duration::from_millis(100);

/// A cluster's initial settings.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Plan {
    pub(crate) servers: usize,
    /// The number of servers that are voters initially, or `None` if all of them are.
    pub(crate) voters: Option<usize>,
    pub(crate) max_clock_ratio: Option<f64>,
    pub(crate) snapshots: Snapshots,
}

/// The policy that decides when each server's service takes a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Snapshots {
    Never,
    Every(u64),
    /// Hooks on the cluster decide when to take snapshots. In a hunt, the fuzzer installs those hooks. Otherwise the
    /// background fault injector does.
    ByFaults,
}

/// A cluster of servers created with `Raft::with_options`.
///
/// It dereferences to [`Cluster`] for the Lab 3 operations, and adds methods for leadership
/// transfers, reads and membership changes. Methods named `expect_*` fail the run if their check
/// does not hold. Clones are handles to the same cluster. See the [crate documentation](crate) for
/// an example.
#[derive(Clone)]
pub struct ExtCluster {
    cluster: Cluster,
    shared: Arc<Shared>,
}

/// State shared with the cluster's callbacks. It does not keep the cluster alive.
pub(crate) struct Shared {
    options: Options,
    cluster: OnceLock<WeakCluster>,
    /// The latest incarnation of each server.
    incarnations: parking_lot::Mutex<Vec<Option<Incarnation>>>,
    /// The events that the Lab 6 checks have recorded. This lock is invisible to the scheduler, so it must never be
    /// held across a simulation step.
    pub(crate) history: Arc<parking_lot::Mutex<History>>,
    relaxes_deadlines: AtomicBool,
    requests: Requests,
    traffic: Traffic,
    pub(crate) round_trips: parking_lot::Mutex<RoundTrips>,
}

/// One incarnation of a server.
#[derive(Clone)]
pub(crate) struct Incarnation {
    pub(crate) node: Node,
    pub(crate) raft: Arc<dyn ExtendedRaft>,
}

/// The history that the Lab 6 checks need, in addition to what the Lab 3 checker records.
pub(crate) struct History {
    pub(crate) configurations: Configurations,
    pub(crate) transfers: Vec<Transfer>,
    /// The highest term in which the tester has requested a leadership transfer, even if the request was refused.
    /// Term 0 means that no transfer was requested.
    pub(crate) last_transfer_term: Term,
    /// Each leader's current period of leadership. A server is listed if it was leader when the tester last saw it.
    pub(crate) tenures: BTreeMap<ServerId, Tenure>,
    /// The calls of `read_index` that have returned an index. Empty unless the run is recorded.
    pub(crate) reads: Vec<Operation>,
    pub(crate) asked: Asked,
    /// `true` once a server has refused to change several voters at once. The tester then requests one change at a
    /// time.
    pub(crate) takes_single_steps: bool,
    /// `true` if leaders must complete a membership change unprompted. By default, the tester submits occasional
    /// commands while it waits for a change; see `withhold_commands`.
    pub(crate) withholds_commands: bool,
}

/// Wakes the tasks in `wait_for` whenever a server sends a request, because a change in a server's state usually first
/// becomes visible as a request.
#[derive(Default)]
struct Requests {
    waiting: AtomicUsize,
    /// `true` while a wakeup is scheduled.
    is_due: AtomicBool,
    lock: Mutex<()>,
    sent: Condvar,
}

/// A guard for a repeating action. Dropping it stops the action.
#[must_use = "it ends when it is dropped"]
pub struct Repeated {
    _goes_on: Hold,
}

impl Deref for ExtCluster {
    type Target = Cluster;

    fn deref(&self) -> &Cluster {
        &self.cluster
    }
}

impl ExtCluster {
    pub(crate) fn start_in(world: &World, system: System, start: Start, plan: Plan) -> ExtCluster {
        let mut options = Options::new(plan.voters.unwrap_or(plan.servers));
        options.max_clock_ratio = plan.max_clock_ratio;
        let history = History {
            reads: Vec::new(),
            configurations: Configurations::new(plan.servers, options.initial.clone()),
            transfers: Vec::new(),
            last_transfer_term: Term(0),
            tenures: BTreeMap::new(),
            asked: Asked::default(),
            takes_single_steps: false,
            withholds_commands: false,
        };
        let shared = Arc::new(Shared {
            options,
            cluster: OnceLock::new(),
            incarnations: parking_lot::Mutex::new(vec![None; plan.servers]),
            history: Arc::new(parking_lot::Mutex::new(history)),
            relaxes_deadlines: AtomicBool::new(false),
            requests: Requests::default(),
            traffic: Traffic::new(plan.servers),
            round_trips: parking_lot::Mutex::new(RoundTrips::new(plan.servers)),
        });

        let setup = Setup {
            system,
            servers: plan.servers,
            conditions: Conditions::reliable(),
            service: ServiceKind::Tester { snapshots: plan.snapshots != Snapshots::Never },
        };
        let booting = Arc::clone(&shared);
        let boot = Boot::Raft(Arc::new(move |env, apply| booting.boot(start, env, apply)));
        let cluster =
            ExtCluster { cluster: labrunner::start_cluster(world, "", &setup, boot), shared };
        cluster.prepare(plan);
        cluster
    }

    fn prepare(&self, plan: Plan) {
        self.world().set_long_delays(false);
        self.shared.cluster.get_or_init(|| self.downgrade());
        self.allow(Extension::PreVote);
        self.allow(Extension::OtherEntries);
        if plan.voters.is_some_and(|voters| voters < plan.servers) {
            self.allow(Extension::Membership);
            set_members(self, &self.shared.options.initial);
        }
        if plan.snapshots != Snapshots::ByFaults {
            let shared = Arc::clone(&self.shared);
            self.set_hooks(Box::new(ScenarioHooks { shared, snapshots: plan.snapshots }));
        }

        let shared = Arc::clone(&self.shared);
        self.checker().explain_with(move |failure| explanations::add_changes(&shared, failure));
        let shared = Arc::clone(&self.shared);
        self.network().observe(move |event| {
            shared.traffic.record(event);
            if matches!(event.kind, NetEventKind::RequestSent | NetEventKind::ReplyDelivered) {
                shared.round_trips.lock().record(event);
            }
            if event.kind == NetEventKind::RequestSent {
                shared.wake_soon();
            }
        });
        if self.world().is_recorded() {
            tracks::record(self, &self.shared);
        }
    }

    pub(crate) fn history(&self) -> parking_lot::MutexGuard<'_, History> {
        self.shared.history.lock()
    }

    pub(crate) fn traffic(&self, server: ServerId) -> Counts {
        self.shared.traffic.of(server)
    }

    /// Returns the highest index that any server has applied.
    pub fn highest_applied(&self) -> LogIndex {
        self.checker().ask(|history| history.applied.highest())
    }

    /// Returns the maximum ratio between the rates of any two clocks, or `None` if leases are not allowed.
    pub(crate) fn clock_ratio(&self) -> Option<f64> {
        self.shared.options.max_clock_ratio
    }

    /// Returns a server's current incarnation, or `None` if it is down.
    pub(crate) fn incarnation(&self, server: ServerId) -> Option<Incarnation> {
        let node = self.node_if_up(server)?;
        self.shared.latest_incarnation(server).filter(|incarnation| incarnation.node == node)
    }

    /// Disables the timing checks, for scenarios that pause servers or change their clocks.
    pub fn relax_deadlines(&self) {
        self.shared.relaxes_deadlines.store(true, Ordering::Relaxed);
    }

    /// Calls `method` on a server. Returns `None` if the server is down or paused, or crashes during the call.
    ///
    /// Fails the run if `method` does not return promptly, unless the scenario has called `relax_deadlines`.
    pub(crate) fn call<T: 'static>(
        &self,
        server: ServerId,
        name: &str,
        method: impl FnOnce(&dyn ExtendedRaft) -> T + 'static,
    ) -> Option<T> {
        let incarnation = self.incarnation(server).filter(|_| !self.is_paused(server))?;
        let began = sim::elapsed();
        let answer = run_owned(&incarnation.node, move || method(&*incarnation.raft)).ok()?;
        let took = sim::elapsed().saturating_sub(began);
        if took > PROMPT && !self.relaxes_deadlines() {
            Failure::liveness(&format!("{name}() blocked"))
                .servers([server])
                .expected(format!("{name}() returns immediately, within {}", span(PROMPT)))
                .observed(format!(
                    "on {server} it took {}, and returned {}",
                    span(took),
                    at(sim::elapsed())
                ))
                .hint(
                    "that the method only starts the work, without waiting for another server \
                     or for the service",
                )
                .raise();
        }
        // Discard the answer if the server began to crash during the call: after `kill`, Raft may return anything.
        self.is_running(server).then_some(answer)
    }

    /// Waits up to `patience` for `found` to return a value. `found` is called right after any
    /// server sends a request, so a scenario can act before the request arrives.
    pub fn wait_for<T>(
        &self,
        patience: Duration,
        mut found: impl FnMut() -> Option<T>,
    ) -> Option<T> {
        let deadline = Instant::now() + patience;
        let requests = &self.shared.requests;
        loop {
            let result = found();
            if result.is_some() || Instant::now() >= deadline {
                return result;
            }
            requests.waiting.fetch_add(1, Ordering::Relaxed);
            requests
                .sent
                .wait_until(&mut requests.lock.lock(), deadline.min(Instant::now() + LOOK));
            requests.waiting.fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// Calls `action` immediately and then after each `interval`, in a separate task.
    pub(crate) fn repeat(
        &self,
        name: &str,
        interval: Duration,
        action: impl Fn(&ExtCluster) + Send + 'static,
    ) -> Repeated {
        let goes_on = Token::default();
        let repeated = Repeated { _goes_on: goes_on.hold() };
        let cluster = self.clone();
        task::start(name, move || {
            while goes_on.is_held() {
                action(&cluster);
                time::sleep(interval);
            }
        });
        repeated
    }

    /// Checks that every server that was elected during the run could have been a voter at the time. This includes
    /// leaders that the scenario never observed.
    pub(crate) fn check_all_leaders(&self) {
        for (term, leader, since) in self.checker().ask(|history| history.elections.leaders()) {
            self.check_is_voter(leader, term, since);
        }
    }
}

impl Shared {
    fn boot(
        self: &Arc<Self>,
        start: Start,
        env: Env,
        apply: Sender<ApplyMsg>,
    ) -> Arc<dyn ExtendedRaft> {
        let Env { me, node, peers, persister, .. } = env;
        let (shared, disk) = (Arc::clone(self), Arc::clone(&persister));
        let deliver = move |id, configuration: &Configuration| {
            if !shared.has_crashed(me, &disk) {
                shared.deliver(me, id, configuration);
            }
        };
        let start = |entries| start(peers, me.0, persister, entries, self.options.clone());
        let raft = server::with_entries(start, apply, deliver);
        let earlier =
            self.incarnations.lock()[me.0].replace(Incarnation { node, raft: Arc::clone(&raft) });
        drop(earlier); // outside the lock, because a destructor may yield to another task
        raft
    }

    pub(crate) fn latest_incarnation(&self, server: ServerId) -> Option<Incarnation> {
        self.incarnations.lock()[server.0].clone()
    }

    pub(crate) fn cluster(&self) -> Option<Cluster> {
        self.cluster.get()?.upgrade()
    }

    /// Returns `true` if the incarnation that uses `disk` has crashed.
    ///
    /// A crashed incarnation keeps running until its `kill` returns. If it is the only voter, it can still commit
    /// entries during that time. The next incarnation will not have those entries. The tester must therefore ignore any
    /// configuration that a crashed incarnation delivers.
    fn has_crashed(&self, server: ServerId, disk: &Arc<Persister>) -> bool {
        let is_replaced = || Some(!Arc::ptr_eq(&self.cluster()?.persister(server), disk));
        sim::observe(is_replaced).flatten().unwrap_or(false)
    }

    /// Checks a configuration that a server has delivered as committed. If no server has delivered it before, updates
    /// the cluster's membership to match.
    fn deliver(&self, server: ServerId, id: EntryId, configuration: &Configuration) {
        let Some(cluster) = self.cluster() else { return };
        let checked =
            self.history.lock().configurations.deliver(server, id, configuration, sim::elapsed());
        match checked {
            Ok(true) => {
                tracing::info!(target: topic::TEST, "{server} is the first to deliver {id}: {configuration}");
                set_members(&cluster, configuration);
            }
            Ok(false) => {}
            Err(failure) => {
                // The leader of the entry's term created the entry, so name that leader in the report too.
                let leaders =
                    sim::observe(|| cluster.checker().ask(|history| history.elections.leaders()));
                let leader = leaders.into_iter().flatten().find(|(term, ..)| *term == id.term);
                let servers = leader.map(|(_, leader, _)| leader).into_iter().chain([server]);
                failure.servers(servers).always().raise()
            }
        }
    }

    fn wake_soon(self: &Arc<Self>) {
        let requests = &self.requests;
        if requests.waiting.load(Ordering::Relaxed) == 0
            || requests.is_due.swap(true, Ordering::Relaxed)
        {
            return;
        }
        let shared = Arc::clone(self);
        event::after(AFTER_A_REQUEST, move || {
            shared.requests.is_due.store(false, Ordering::Relaxed);
            shared.requests.sent.notify_all();
        });
    }
}

fn set_members(cluster: &Cluster, configuration: &Configuration) {
    let quorum = Quorum::of(configuration.voters.iter().map(|voter| voter.0));
    cluster.set_members(quorum, &Vec::from_iter(configuration.members()));
}

struct ScenarioHooks {
    shared: Arc<Shared>,
    snapshots: Snapshots,
}

impl Hooks for ScenarioHooks {
    fn on_change(&self, server: ServerId, state: (Term, bool)) {
        tenure::on_change(&self.shared, server, state);
    }

    fn takes_snapshot_at(&self, _server: ServerId, index: LogIndex) -> bool {
        matches!(self.snapshots, Snapshots::Every(entries) if index.0.is_multiple_of(entries))
    }

    fn relaxes_deadlines(&self) -> bool {
        self.shared.relaxes_deadlines.load(Ordering::Relaxed)
    }
}
