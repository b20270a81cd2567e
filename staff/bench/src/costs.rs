//! The cost of operations. Each function returns the CPU time of `n` of them.

use std::sync::Arc;
use std::time::Duration;

use kvraft::{Clerk, KvServer};
use labgob::Bytes;
use labrpc::{ClientEnd, Network, Rpc, Service};
use labrt::node::Node;
use labrt::sim::{self, Config, Preempt};
use labrt::thread;
use labrt::time::sleep;
use serde::{Deserialize, Serialize};

use crate::cluster::{Cluster, command};
use crate::cpu_time;

const NODES: usize = 7;
const TASKS: usize = 70;

/// An empty request.
#[derive(Serialize, Deserialize)]
pub(crate) struct Ping;

impl Rpc for Ping {
    const METHOD: &'static str = "Bench.Ping";
    type Reply = ();
}

/// The arguments of `AppendEntries` (Figure 2).
#[derive(Serialize, Deserialize)]
pub(crate) struct Append {
    term: u64,
    leader: usize,
    prev: (u64, u64),
    entries: Vec<(u64, Bytes)>,
    leader_commit: u64,
}

impl Append {
    /// Creates a request with this many `entries` of 20 bytes.
    pub(crate) fn of(entries: usize) -> Append {
        let entries = vec![(3, Bytes::from(vec![7; 20])); entries];
        Append { term: 3, leader: 1, prev: (3, 1000), entries, leader_commit: 999 }
    }
}

impl Rpc for Append {
    const METHOD: &'static str = "Bench.Append";
    type Reply = (u64, bool);
}

/// Simulates `scenario` without preemption, so that every run does the same work.
pub(crate) fn simulate<T: Send + 'static>(scenario: impl FnOnce() -> T + Send + 'static) -> T {
    let config = Config { preempt: Preempt::Probability(0.0), ..Config::with_seed(1) };
    sim::run(config, scenario).result.expect("the benchmark succeeds")
}

/// Switches between `tasks` tasks that only yield.
pub(crate) fn switches(tasks: u64, n: u64) -> Duration {
    simulate(move || {
        let each = n.div_ceil(tasks);
        cpu_time(|| {
            let yielding = move || (0..each).for_each(|_| thread::yield_now());
            join((0..tasks).map(|_| thread::spawn(yielding)).collect());
        })
    })
}

fn network() -> (Network, Vec<Node>) {
    let network = Network::new();
    let nodes: Vec<_> = (0..NODES).map(|n| Node::new(&format!("S{n}"))).collect();
    for node in &nodes {
        let service = Service::new().on(|Ping| ()).on(|append: Append| (append.term, true));
        network.serve(node, service);
    }
    (network, nodes)
}

fn call<R: Rpc>(end: &ClientEnd, request: &R, n: u64) {
    for _ in 0..n {
        assert!(end.call(request).is_ok(), "nothing is lost");
    }
}

/// Calls of one task, one after the other.
pub(crate) fn calls<R: Rpc + Sync>(request: R, n: u64) -> Duration {
    simulate(move || {
        let (network, nodes) = network();
        let end = network.client_end(&nodes[0], "S1");
        cpu_time(|| call(&end, &request, n))
    })
}

/// Calls of seventy tasks on seven nodes, each of which calls the next node without entries.
pub(crate) fn concurrent_calls(n: u64) -> Duration {
    simulate(move || {
        let (network, nodes) = network();
        let client = |task: usize| {
            let node = &nodes[task % NODES];
            let end = network.client_end(node, &format!("S{}", (task + 1) % NODES));
            node.spawn(move || call(&end, &Append::of(0), n.div_ceil(TASKS as u64)))
        };
        cpu_time(|| join((0..TASKS).map(client).collect()))
    })
}

fn join(tasks: Vec<thread::JoinHandle<()>>) {
    for task in tasks {
        assert!(task.join().is_ok(), "no task is killed");
    }
}

/// Puts of each of these clients, at the same time, on three key/value servers that take snapshots.
pub(crate) fn puts(clients: u32, n: u64) -> Duration {
    simulate(move || {
        let (network, names) = (Network::new(), ["S0", "S1", "S2"]);
        let ends = |node: &Node| names.map(|to| network.client_end(node, to)).to_vec();
        for (me, node) in names.map(Node::new).iter().enumerate() {
            let server = node.run(|| KvServer::new(ends(node), me, Arc::default(), Some(10_000)));
            network.serve(node, server.expect("a new node is alive").service());
        }
        sleep(Duration::from_secs(3)); // for an election
        let client = |key: u32| {
            let mut clerk = Clerk::new(ends(&Node::current()));
            thread::spawn(move || (0..n).for_each(|_| clerk.put(&key.to_string(), "value")))
        };
        cpu_time(|| join((0..clients).map(client).collect()))
    })
}

/// Commands, one after the other, in a cluster whose servers start with a [`saved_log`].
pub(crate) fn commands(servers: usize, saved: &[u8], n: u64) -> Duration {
    let saved = saved.to_vec();
    simulate(move || {
        let cluster = Cluster::with_logs(servers, &saved);
        let leader = cluster.leader();
        let commit = |n| {
            leader.start(command(n)).expect("nothing disturbs this leader");
            sleep(Duration::from_millis(2)); // two round trips
        };
        commit(0); // and with it the saved log
        sleep(Duration::from_secs(1));
        cpu_time(|| (1..=n).for_each(commit))
    })
}

/// Returns what a single server saves after this many `commands`, all in term 1.
pub(crate) fn saved_log(commands: u64) -> Vec<u8> {
    simulate(move || {
        let cluster = Cluster::with_logs(1, &[]);
        let leader = cluster.leader();
        for n in 0..commands {
            leader.start(command(n)).expect("it is alone");
        }
        sleep(Duration::from_secs(1));
        cluster.disk(0).read_raft_state()
    })
}
