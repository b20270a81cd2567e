//! A cluster of Raft servers, and the methods that act on it. Expectations are in [`crate::expect`].

mod commands;
mod counts;
mod forwarded;
mod incarnations;
mod looks;
mod members;

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use labgob::Bytes;
use labrpc::Conditions;
use labrt::node::Node;
use labrt::sim;
use labrt::sync::Mutex;
use labrt::time::Duration;
pub use labworld::UNRELIABLE;
pub use labworld::group::{LinkConditions, Pause};
use labworld::group::{Nemesis, ServerSet};
use labworld::token::{Hold, Token};
use labworld::{Group, Measures, Requirement, World};
use raftapi::ServerId;

pub use self::commands::PROMPT;
use self::counts::Request;
use self::incarnations::Owner;
pub use self::incarnations::{Boot, BootRaft, BootService, Incarnation};
use self::looks::Look;
use self::members::Members;
use crate::answers::Replies;
use crate::attempts::Attempts;
use crate::checker::Checker;
use crate::choices::{Choices, Verb};
use crate::commits::Commits;
use crate::coverage::Coverage;
use crate::fault;
use crate::following::Following;
use crate::purpose::{Purpose, Purposes};
use crate::recorder::Recorder;
use crate::report::Failure;
use crate::service::{self, Hooks};
pub use crate::stall::Stall;
use crate::stall::Stalls;
use crate::system::System;
use crate::views::ViewChecks;
use crate::{inspect, topic, watch};

/// The configuration of a cluster.
#[derive(Debug, Clone, Copy)]
pub struct Setup {
    /// The servers under test.
    pub system: System,
    /// The number of servers.
    pub servers: usize,
    /// The initial network conditions.
    pub conditions: Conditions,
    /// The service that runs on top of each Raft server.
    pub service: ServiceKind,
}

/// The service that runs on top of each Raft server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServiceKind {
    /// The tester's own service, which checks everything that is applied.
    Tester {
        /// `true` if the service takes snapshots.
        snapshots: bool,
    },
    /// A service under test, such as the key/value service of Lab 4.
    Kv {
        /// The size limit for the saved Raft state, in bytes. `None` means no limit and no snapshots.
        max_raft_state: Option<usize>,
    },
}

/// A cluster of Raft servers, named S0, S1, and so on.
///
/// A scenario uses the cluster to submit commands, inject faults and check the results. `Cluster` dereferences to a
/// [`Group`], which provides faults such as crashes and partitions. See the [crate documentation](crate) for an
/// example.
///
/// - Raft's safety rules are checked throughout the run, whatever the scenario does.
/// - An `expect_*` method ends the run with a failure report if its expectation is not met.
/// - Clones are handles to the same cluster, so clients can run in separate tasks.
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
    group: Group,
    setup: Setup,
    boot: Boot,
    /// The latest incarnation of each server. The group has it too, but behind a simulated lock, which is too slow for
    /// every observation.
    incarnations: parking_lot::Mutex<Vec<Weak<Incarnation>>>,
    checker: Checker,
    members: parking_lot::Mutex<Members>,
    view_checks: ViewChecks,
    attempts: Attempts,
    commits: Arc<Commits>,
    purposes: parking_lot::Mutex<Purposes>,
    replies: Replies,
    /// The scenario's own coverage counters, if it has any.
    coverage: parking_lot::Mutex<Option<Arc<Coverage>>>,
    /// Every request between servers so far, in order.
    requests: Arc<parking_lot::Mutex<Vec<Request>>>,
    /// One lock per server, held while the tester queries that server. Each lock guards its server's last result.
    looking: Vec<Mutex<Look>>,
    stalls: Arc<Stalls>,
    /// The node on which the tester's own tasks run.
    tester: Node,
    commands: AtomicU64,
    recorder: Arc<dyn Recorder>,
    /// Servers that have not sent any request or reply since they started.
    new: ServerSet,
    hooks: OnceLock<Box<dyn Hooks>>,
    relaxed: Token,
    /// The snapshot that each server last started from.
    first_snapshots: parking_lot::Mutex<BTreeMap<ServerId, Bytes>>,
    /// The times at which a crash left the cluster with no running server.
    outages: parking_lot::Mutex<Vec<Duration>>,
    following: parking_lot::Mutex<Following>,
}

impl Deref for Cluster {
    type Target = Group;

    #[inline]
    fn deref(&self) -> &Group {
        &self.shared.group
    }
}

impl Cluster {
    /// Starts and connects a named cluster in an existing world; see [`World::start_group`]. If the setup specifies
    /// unreliable network conditions, they apply to the whole world.
    pub fn start_in(
        world: &World,
        name: &str,
        setup: &Setup,
        boot: Boot,
        recorder: Arc<dyn Recorder>,
    ) -> Cluster {
        let shared = Arc::new_cyclic(|weak| {
            let owner = || Owner(WeakCluster(Weak::clone(weak)));
            let group =
                Group::new(world, name, setup.servers, Box::new(owner()), Arc::new(owner()));
            Shared {
                checker: Checker::of(&group),
                group,
                setup: *setup,
                boot,
                incarnations: parking_lot::Mutex::new(
                    (0..setup.servers).map(|_| Weak::new()).collect(),
                ),
                members: parking_lot::Mutex::new(Members::all(setup.servers)),
                view_checks: ViewChecks::default(),
                relaxed: Token::default(),
                attempts: Attempts::default(),
                commits: Arc::default(),
                purposes: parking_lot::Mutex::default(),
                replies: Replies::default(),
                coverage: parking_lot::Mutex::default(),
                requests: Arc::default(),
                looking: (0..setup.servers).map(|_| Mutex::default()).collect(),
                stalls: Arc::new(Stalls::default()),
                tester: Node::current(),
                commands: AtomicU64::new(0),
                recorder,
                new: ServerSet::default(),
                hooks: OnceLock::new(),
                first_snapshots: parking_lot::Mutex::default(),
                outages: parking_lot::Mutex::default(),
                following: parking_lot::Mutex::new(Following::new(setup.servers)),
            }
        });
        let cluster = Cluster { shared };

        match setup.service {
            // Make calls over a broken link take seconds to fail, but only with the tester's own service. Such delays
            // would be unfair to a student's service, whose clerks may call the servers one at a time.
            ServiceKind::Tester { .. } => world.set_long_delays(true),
            ServiceKind::Kv { .. } => {
                service::observe_student_service(&cluster);
                cluster.shared.commits.watch_saves(&cluster);
            }
        }
        cluster.recorder().watch_group(&cluster);
        for server in cluster.servers() {
            cluster.recorder().watch_saves(server, &cluster.persister(server));
        }
        if setup.conditions != Conditions::reliable() {
            world.begin_with(setup.conditions);
        }
        cluster.watch_messages();
        cluster.group().start();
        cluster
    }

    /// Checks and counts every message. If a message may have changed a server's state, queries that server soon after.
    fn watch_messages(&self) {
        let inspect = inspect::observer(self);
        let watch = watch::observer(self);
        let requests = Arc::clone(&self.shared.requests);
        self.observe_messages(move |event| {
            let purpose = inspect(event);
            if let Some(request) = Request::of(event) {
                requests.lock().push(request);
            }
            watch(event, purpose);
        });
    }

    /// Returns the group that consists of this cluster's servers.
    #[inline]
    pub fn group(&self) -> &Group {
        &self.shared.group
    }

    /// Like [`set_conditions`](Self::set_conditions), but calls over a broken link now fail within 100 ms. Use it in
    /// scenarios that would otherwise be unfair to a server that waits for each call before making the next.
    pub fn set_conditions_without_long_delays(&self, conditions: Conditions) {
        self.world().set_long_delays(false);
        self.set_conditions(conditions);
    }

    /// Stops this server's service from receiving from its apply channel, until the returned guard is dropped.
    pub fn stall_service(&self, server: ServerId) -> Stall {
        let name = self.name_of(server);
        let happens = self.choices().fault(Verb::Stall, || format!("the service of {name}"));
        if happens {
            tracing::info!(target: topic::FAULT, "the service of {name} stalls");
        }
        Stalls::begin(&self.shared.stalls, server, happens && !fault::is_dead("Stall"))
    }

    /// Crashes a server, with the given probability, just after it replies to a `method` request. The server restarts
    /// and reconnects immediately.
    ///
    /// If `method` is an RPC name from the handout, it matches any RPC with the same [purpose](crate::purpose),
    /// regardless of what the solution calls that RPC.
    pub fn crash_after_replies(&self, method: &'static str, probability: f64) -> Nemesis {
        let cluster = self.downgrade();
        self.crash_after_replies_to(method, probability, move |reply| {
            let Some(cluster) = cluster.upgrade() else { return false };
            cluster.purpose(reply.method).usual_name().unwrap_or(reply.method) == method
        })
    }

    /// Makes a violation of the given requirement fail this run. Call it at the start of the scenario.
    ///
    /// Without this call, a graded test only prints a warning. See [`requirements`](crate::requirements) for a list.
    pub fn enforce(&self, requirement: Requirement) {
        self.world().enforce(requirement);
    }

    /// Reports a violated requirement, as a failure if the run enforces it and as a warning otherwise.
    pub(crate) fn falls_short(&self, requirement: Requirement, failure: Failure) {
        if let Err(failure) = self.world().report_violation(requirement, failure) {
            self.checker().violated(failure)
        }
    }

    /// Adds hooks to the servers and their services. Must be called at most once.
    pub fn set_hooks(&self, hooks: Box<dyn Hooks>) {
        assert!(self.shared.hooks.set(hooks).is_ok(), "hooks can only be set once");
    }

    /// Returns `true` if deadlines are relaxed because the test may pause servers or their disks.
    pub fn relaxes_deadlines(&self) -> bool {
        self.shared.relaxed.is_held() || self.hooks().is_some_and(Hooks::relaxes_deadlines)
    }

    /// Relaxes the deadlines until the guard is dropped.
    #[doc(hidden)]
    pub fn relax_deadlines(&self) -> Hold {
        self.shared.relaxed.hold()
    }

    pub(crate) fn hooks(&self) -> Option<&dyn Hooks> {
        self.shared.hooks.get().map(Box::as_ref)
    }

    pub(crate) fn replies(&self) -> &Replies {
        &self.shared.replies
    }

    pub(crate) fn stalls(&self) -> &Stalls {
        &self.shared.stalls
    }

    pub(crate) fn view_checks(&self) -> &ViewChecks {
        &self.shared.view_checks
    }

    pub(crate) fn attempts(&self) -> &Attempts {
        &self.shared.attempts
    }

    pub(crate) fn following(&self) -> parking_lot::MutexGuard<'_, Following> {
        self.shared.following.lock()
    }

    /// Tells the tester that a server's clock has jumped. The tester then allows that server to start an election even
    /// if it has just heard from its leader.
    #[doc(hidden)]
    pub fn note_clock_jump(&self, server: ServerId) {
        self.following().forget_answer(server);
    }

    pub(crate) fn commits(&self) -> &Commits {
        &self.shared.commits
    }

    pub(crate) fn purposes(&self) -> parking_lot::MutexGuard<'_, Purposes> {
        self.shared.purposes.lock()
    }

    /// Returns the [`Choices`] that decide which faults and commands occur.
    pub fn choices(&self) -> &Arc<Choices> {
        self.world().choices()
    }

    /// Returns the run's measurements.
    pub fn measures(&self) -> &Arc<Measures> {
        self.world().measures()
    }

    /// Sets the cluster's coverage counters, which are reported even if the run fails.
    #[doc(hidden)]
    pub fn set_coverage(&self, coverage: &Arc<Coverage>) {
        *self.shared.coverage.lock() = Some(Arc::clone(coverage));
        self.measures().include(coverage.clone());
    }

    /// Returns the run's recorder.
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

    /// Returns the checker, which holds the history of the run.
    pub fn checker(&self) -> &Checker {
        &self.shared.checker
    }

    /// Checks all logs and updates the run's counters. Called at the end of the scenario.
    pub fn finish(&self) {
        self.leave_network();
        for server in self.servers() {
            self.look_at_log(server);
        }
        self.note_what_was_hidden();
        self.witness_history();
        if let ServiceKind::Tester { .. } = self.shared.setup.service {
            let highest = self.checker().ask(|history| history.applied.highest());
            self.measures().commands.store(highest.0, Ordering::Relaxed);
        }
        // Compute the coverage inside `sim::observe` if possible, so that doing so does not affect scheduling.
        let count = || Arc::new(Coverage::at_the_end_of(self));
        let counted = sim::observe(count).unwrap_or_else(count);
        let own = self.shared.coverage.lock().clone();
        self.measures().include(own.unwrap_or(counted));
    }

    /// Reports which of the standard checks were skipped because the servers' design does not allow them.
    fn note_what_was_hidden(&self) {
        if !sim::active() || self.len() == 1 {
            return;
        }
        // If no leader was ever elected, the servers may have sent no messages at all. In that case, the solution's
        // design is not the reason that checks were skipped, so report nothing.
        if self.checker().ask(|history| history.elections.leaders().is_empty()) {
            return;
        }
        // The run may have ended before the tester had time to work out which RPC carries heartbeats. That is not
        // caused by the solution's design, so do not report it. Neither is the confusion that a paused task causes by
        // sending the first heartbeat after its server has been deposed.
        let is_undecided = self.purposes().has_pending();
        let is_undecided = is_undecided || self.relaxes_deadlines();
        if !is_undecided && !self.purposes().knows(Purpose::Append) {
            self.not_checked(
                "that followers start no needless elections: the tester could not tell which RPC \
                 carries heartbeats",
            );
        }
        if !self.view_checks().have_begun.load(Ordering::Relaxed) {
            self.not_checked(
                "the state in view(): the tester can read it only if get_state() and view() never \
                 wait for another task",
            );
        }
    }
}
