//! A cluster of any service on the student's Raft.

use std::sync::Arc;
use std::time::Duration;

use labrpc::{Conditions, Service};
use labrun::Test;
use labtester::KvCluster;
use labtester::cluster::{Boot, ServiceKind, Setup};
use labtester::system::{KvServer, RaftServer, System};
use labworld::{Env, World};
use raft::Raft;

/// The limit on the saved Raft state in tests with snapshots, in bytes, as in the Go tests.
pub(crate) const LIMIT: usize = 1000;

pub(crate) const RELIABLE: Conditions = Conditions::reliable();

/// Creates a test of this part. `solution` names the crates under test.
#[track_caller]
pub(crate) const fn lab(
    part: &'static str,
    title: &'static str,
    solution: &'static [&'static str],
) -> Test {
    // Long enough for an operation that takes two minutes, which the Go tests allow.
    let test = Test::new(part, title).time_limit(Duration::from_mins(5));
    test.solution(solution).kit(&labrunner::RAFT)
}

/// What a cluster looks like.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Shape {
    pub(crate) servers: usize,
    pub(crate) max_raft_state: Option<usize>,
    pub(crate) conditions: &'static Conditions,
}

impl Shape {
    /// Returns the shape of `servers` servers without snapshots, on a reliable network.
    pub(crate) const fn of(servers: usize) -> Shape {
        Shape { servers, max_raft_state: None, conditions: &RELIABLE }
    }

    pub(crate) const fn snapshots(self) -> Shape {
        Shape { max_raft_state: Some(LIMIT), ..self }
    }

    pub(crate) const fn unreliable(self) -> Shape {
        Shape { conditions: &labworld::UNRELIABLE, ..self }
    }
}

labtester::adapt_raft!(OurRaft, Raft);

/// A server of either part, as the tester sees it.
pub(crate) struct Server {
    pub(crate) raft: Raft,
    pub(crate) service: Box<dyn Fn() -> Service + Send + Sync>,
    pub(crate) kill: Box<dyn Fn() + Send + Sync>,
}

impl KvServer for Server {
    fn service(&self) -> Service {
        (self.service)()
    }

    fn raft(&self) -> Arc<dyn RaftServer> {
        Arc::new(OurRaft(self.raft.clone()))
    }

    fn kill(&self) {
        (self.kill)();
    }
}

/// Starts a cluster. The sizes of what its servers have saved are checked when the story ends.
pub(crate) fn start(
    world: &World,
    shape: Shape,
    boot: impl Fn(Env) -> Server + Send + Sync + 'static,
) -> KvCluster {
    let Shape { servers, max_raft_state, conditions: &conditions } = shape;
    let system = System::of_raft(|peers, me, persister, apply| {
        Arc::new(OurRaft(Raft::new(peers, me, persister, apply)))
    });
    let setup = Setup { system, servers, conditions, service: ServiceKind::Kv { max_raft_state } };
    let boot = Boot::Service(Arc::new(move |env| Arc::new(boot(env))));
    let cluster = KvCluster::of(&labrunner::start_cluster(world, "", &setup, boot));
    // A leader without a majority cannot take snapshots, so the log is limited only at rest.
    cluster.allow_long_logs();
    let ended = cluster.clone();
    world.at_end(move || ended.finish());
    cluster
}
