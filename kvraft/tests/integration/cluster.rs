//! Clusters of a service on a simulated network.

use std::{
    num::NonZeroU64,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use kvraft::{Clerk, KvServer};
use labrpc::{ClientEnd, Network, Service};
// Not `std`'s clock, since the self-tests include this file with the real `std`.
use labrt::{
    node::Node,
    sim::{self, Config},
    time::{Instant, sleep},
};
use raft::harness::Disk as _;
use raft::{Persister, Raft};

/// Runs a scenario on 50 seeds, or as many as `LAB_RUNS` says.
pub(crate) fn on_many_seeds(scenario: fn()) {
    on_seeds(50, scenario);
}

/// Runs a scenario on `count` seeds, or as many as `LAB_RUNS` says.
pub(crate) fn on_seeds(count: u64, scenario: fn()) {
    on_seeds_within(count, Duration::from_mins(5), scenario);
}

/// Like [`on_seeds`], with another limit on the virtual time of a run.
pub(crate) fn on_seeds_within(count: u64, limit: Duration, scenario: fn()) {
    let runs = std::env::var("LAB_RUNS").ok().filter(|runs| !runs.is_empty());
    let seeds = runs.map_or(count, |runs| {
        runs.parse::<NonZeroU64>().expect("LAB_RUNS is a number of seeds, 1 or more").get()
    });
    for seed in 0..seeds {
        let config = Config { time_limit: Some(limit), ..Config::with_seed(seed) };
        if let Err(failure) = sim::run(config, scenario).result {
            panic!("seed {seed}: {failure:?}");
        }
    }
}

pub(crate) fn millis(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

/// A server of any service.
pub(crate) trait Server: Sized {
    fn start(
        ends: Vec<ClientEnd>,
        me: usize,
        disk: Arc<Persister>,
        max_raft_state: Option<usize>,
    ) -> Self;
    fn service(&self) -> Service;
    fn raft(&self) -> &Raft;
}

impl Server for KvServer {
    fn start(
        ends: Vec<ClientEnd>,
        me: usize,
        disk: Arc<Persister>,
        max_raft_state: Option<usize>,
    ) -> KvServer {
        KvServer::new(ends, me, disk, max_raft_state)
    }

    fn service(&self) -> Service {
        KvServer::service(self)
    }

    fn raft(&self) -> &Raft {
        KvServer::raft(self)
    }
}

/// Servers `S0`, `S1`, ... and clients `C0`, `C1`, ... on one network.
pub(crate) struct Cluster<S> {
    pub(crate) network: Network,
    pub(crate) disks: Vec<Arc<Persister>>,
    pub(crate) servers: Vec<Option<(Node, S)>>,
    max_raft_state: Option<usize>,
    clients: AtomicUsize,
}

impl<S: Server> Cluster<S> {
    pub(crate) fn of(servers: usize, max_raft_state: Option<usize>) -> Cluster<S> {
        let mut cluster = Cluster {
            network: Network::new(),
            disks: (0..servers).map(|_| Arc::new(Persister::new())).collect(),
            servers: (0..servers).map(|_| None).collect(),
            max_raft_state,
            clients: AtomicUsize::new(0),
        };
        for server in 0..servers {
            cluster.start(server);
        }
        cluster
    }

    pub(crate) fn all(&self) -> Vec<usize> {
        (0..self.servers.len()).collect()
    }

    pub(crate) fn start(&mut self, me: usize) {
        let node = Node::new(&format!("S{me}"));
        let (ends, disk) = (self.ends(&node, &self.all()), Arc::clone(&self.disks[me]));
        let server = node.run(|| S::start(ends, me, disk, self.max_raft_state)).expect("alive");
        self.network.serve(&node, server.service());
        self.servers[me] = Some((node, server));
    }

    pub(crate) fn crash(&mut self, me: usize) {
        self.network.remove(&format!("S{me}"));
        self.disks[me] = Arc::new(self.disks[me].copy());
        let (node, _) = self.servers[me].take().expect("a running server");
        node.kill();
    }

    /// Creates client ends from a node to these servers.
    pub(crate) fn ends(&self, from: &Node, to: &[usize]) -> Vec<ClientEnd> {
        to.iter().map(|server| self.network.client_end(from, &format!("S{server}"))).collect()
    }

    /// Creates a node for a client.
    pub(crate) fn client_node(&self) -> Node {
        let number = self.clients.fetch_add(1, Ordering::Relaxed);
        Node::new(&format!("C{number}"))
    }

    pub(crate) fn server(&self, server: usize) -> &S {
        &self.servers[server].as_ref().expect("a running server").1
    }

    /// Partitions these servers from the others. Clients still reach all of them.
    pub(crate) fn partition(&self, group: &[usize]) {
        for a in self.all() {
            for b in self.all() {
                let together = group.contains(&a) == group.contains(&b);
                self.network.set_link(&format!("S{a}"), &format!("S{b}"), together);
            }
        }
    }

    pub(crate) fn heal(&self) {
        self.partition(&[]);
    }

    /// Waits until a server leads the latest term that any of them knows.
    pub(crate) fn expect_leader(&self) -> usize {
        for _ in 0..500 {
            let states = self.all().into_iter().map(|server| {
                let (term, leads) = self.server(server).raft().get_state();
                (term, leads, server)
            });
            if let Some((_, true, leader)) = states.max() {
                return leader;
            }
            sleep(millis(10));
        }
        panic!("no leader within 5 s");
    }
}

impl Cluster<KvServer> {
    pub(crate) fn clerk(&self) -> Clerk {
        let node = self.client_node();
        node.run(|| Clerk::new(self.ends(&node, &self.all()))).expect("alive")
    }
}

/// Runs `action`, and fails if it takes longer than `limit`.
#[track_caller]
pub(crate) fn within<T>(limit: Duration, what: &str, action: impl FnOnce() -> T) -> T {
    let begin = Instant::now();
    let result = action();
    assert!(begin.elapsed() <= limit, "{what} took {:?}, not {limit:?}", begin.elapsed());
    result
}
