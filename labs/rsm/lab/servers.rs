//! Cluster setup shared by parts 4C and 4D: starts a service on top of the student's Raft.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use labrpc::{Conditions, Service};
use labrt::guard::Guarded;
use labrun::Test;
use labtester::KvCluster;
use labtester::cluster::{Boot, ServiceKind, Setup};
use labtester::system::{KvServer, RaftServer, System};
use labworld::{Env, World};
use raft::Raft;

/// The limit on the saved Raft state in tests with snapshots, in bytes, as in the Go tests.
pub(crate) const LIMIT: usize = 1000;

pub(crate) const RELIABLE: Conditions = Conditions::reliable();

/// The unreliable network of the Go tests. It loses and delays messages, but does not duplicate them.
pub(crate) const LOSSY: Conditions = Conditions::unreliable();

/// Creates a test in the given part. `solution` names the crates under test.
#[track_caller]
pub(crate) const fn lab(
    part: &'static str,
    title: &'static str,
    solution: &'static [&'static str],
) -> Test {
    // The time limit has room for one two-minute operation, which the Go tests also allow. It also has room for a
    // thousand operations that each wait for a heartbeat.
    let test = Test::new(part, title).time_limit(Duration::from_mins(10));
    test.solution(solution).guarded().kit(&labrunner::RAFT)
}

/// The configuration of a test's cluster.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Shape {
    pub(crate) servers: usize,
    pub(crate) max_raft_state: Option<usize>,
    pub(crate) conditions: &'static Conditions,
    /// `true` if the test is named after one of MIT's Go tests, and so must be no stricter than the original.
    pub(crate) as_in_go: bool,
    /// The number of filler bytes appended to each snapshot of the 4C counter.
    pub(crate) padding: usize,
}

impl Shape {
    /// Returns the configuration for a cluster of the given size, with no snapshots and a reliable network.
    pub(crate) const fn of(servers: usize) -> Shape {
        Shape { servers, max_raft_state: None, conditions: &RELIABLE, as_in_go: false, padding: 0 }
    }

    pub(crate) const fn as_in_go(self) -> Shape {
        Shape { as_in_go: true, ..self }
    }

    pub(crate) const fn snapshots(self) -> Shape {
        Shape { max_raft_state: Some(LIMIT), ..self }
    }

    pub(crate) const fn unreliable(self) -> Shape {
        Shape { conditions: &LOSSY, ..self }
    }
}

labtester::adapt_raft!(OurRaft, Raft);

type Describe = dyn Fn(&mut dyn fmt::Write) + Send + Sync;

/// The tester's handle to a 4C or 4D server.
pub(crate) struct Server {
    raft: Raft,
    service: Box<dyn Fn() -> Service + Send + Sync>,
    describe: Box<Describe>,
    kill: Box<dyn Fn() + Send + Sync>,
    is_killed: AtomicBool,
}

impl Server {
    pub(crate) fn new(
        raft: Raft,
        service: impl Fn() -> Service + Send + Sync + 'static,
        describe: impl Fn(&mut dyn fmt::Write) + Send + Sync + 'static,
        kill: impl Fn() + Send + Sync + 'static,
    ) -> Server {
        Server {
            raft,
            service: Box::new(service),
            describe: Box::new(describe),
            kill: Box::new(kill),
            is_killed: AtomicBool::new(false),
        }
    }
}

impl KvServer for Server {
    fn service(&self) -> Service {
        (self.service)()
    }

    fn raft(&self) -> Arc<dyn RaftServer> {
        Arc::new(Guarded::of_node(|| OurRaft(self.raft.clone())))
    }

    fn describe(&self, out: &mut dyn fmt::Write) {
        (self.describe)(out);
    }

    fn kill(&self) {
        // After killing a server, the tester later crashes it, and the crash calls `kill` a second time. The lab does
        // not require `kill` to be idempotent, so only the first call reaches the solution.
        if !self.is_killed.swap(true, Ordering::Relaxed) {
            (self.kill)();
        }
    }
}

/// Starts a cluster. The sizes of the servers' saved state are checked when the scenario ends.
pub(crate) fn start(
    world: &World,
    shape: Shape,
    boot: impl Fn(Env) -> Server + Send + Sync + 'static,
) -> KvCluster {
    let Shape { servers, max_raft_state, conditions: &conditions, as_in_go, .. } = shape;
    let system = System::of_raft(|peers, me, persister, apply| {
        Arc::new(Guarded::of_node(|| OurRaft(Raft::new(peers, me, persister, apply))))
    });
    let setup = Setup { system, servers, conditions, service: ServiceKind::Kv { max_raft_state } };
    let boot = Boot::Service(Arc::new(move |env| {
        let server = boot(env);
        Arc::new(Guarded::of_node(|| server))
    }));
    world.tolerate_flaws();
    let cluster = KvCluster::of(&labrunner::start_cluster(world, "", &setup, boot));
    // A leader without a majority cannot commit entries, so it cannot compact its log. The log size limit is therefore
    // checked only when the cluster is idle.
    cluster.allow_long_logs();
    if as_in_go {
        cluster.use_limits_of_go();
    }
    let ended = cluster.clone();
    world.at_end(move || ended.finish());
    cluster
}

/// Crashes all servers, and starts them again after a second.
pub(crate) fn restart_all(cluster: &KvCluster) {
    cluster.servers().for_each(|server| cluster.crash(server));
    cluster.sleep(Duration::from_secs(1));
    cluster.servers().for_each(|server| cluster.start_again(server));
}
