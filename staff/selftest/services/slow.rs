//! The services make progress whenever Raft does, even if every commit takes longer than their timeouts.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use kvapi::{KvClerk, Version};
use labrpc::{ClientEnd, Conditions, DelayRange, Service};
use labrt::{node::Node, sim, thread, time::sleep};
use raft::harness::Device as _;
use raft::{Persister, Raft};
use shardkv::{Config, Controller, GroupId, ShardServer};

use super::cluster::{Cluster, Server, millis, on_seeds, within};

/// Why commits are slow. None of these causes an election.
#[derive(Debug, Clone, Copy)]
enum Slow {
    /// Milliseconds each way.
    Delay(u64),
    Link {
        bytes: usize,
        megabits: u64,
    },
    /// Milliseconds for each write.
    Disk(u64),
}

const CASES: [Slow; 9] = [
    Slow::Delay(240),
    Slow::Delay(260),
    Slow::Delay(700),
    Slow::Delay(2000),
    Slow::Link { bytes: 4_000_000, megabits: 100 },
    Slow::Link { bytes: 4_000_000, megabits: 50 },
    Slow::Link { bytes: 1_000_000, megabits: 10 },
    Slow::Disk(150),
    Slow::Disk(280),
];

impl Slow {
    /// Slows down a cluster, and returns the value to write.
    fn begin<S: Server>(self, cluster: &Cluster<S>) -> String {
        let reliable = Conditions::reliable();
        match self {
            // In steps, since a sudden gap between heartbeats would start an election.
            Slow::Delay(delay) => {
                for delay in (1..=20).map(|step| delay * step / 20) {
                    let delay = DelayRange::millis(delay, delay + 5);
                    cluster.network.set_conditions(Conditions { delay, ..reliable });
                    sleep(millis(200));
                }
            }
            Slow::Link { bytes, megabits } => {
                let per_kilobyte = Duration::from_micros(8000 / megabits);
                cluster.network.set_conditions(reliable.with_slow_links(per_kilobyte));
                return "x".repeat(bytes);
            }
            Slow::Disk(write) => {
                for disk in &cluster.disks {
                    disk.on_write(move |_| sleep(millis(write)));
                }
            }
        }
        "x".to_owned()
    }
}

fn in_each_case(scenario: fn(Slow)) {
    for (seed, slow) in (0..).zip(CASES) {
        let time_limit = Some(Duration::from_mins(5));
        let config = sim::Config { time_limit, ..sim::Config::with_seed(seed) };
        let result = sim::run(config, move || scenario(slow)).result;
        result.unwrap_or_else(|failure| panic!("{slow:?}: {failure:?}"));
    }
}

macro_rules! server {
    ($server:ty $(, $group:expr)?) => {
        impl Server for $server {
            fn start(ends: Vec<ClientEnd>, me: usize, disk: Arc<Persister>, limit: Option<usize>) -> Self {
                Self::new(ends, $($group,)? me, disk, limit)
            }

            fn service(&self) -> Service {
                self.service()
            }

            fn raft(&self) -> &Raft {
                self.raft()
            }
        }
    };
}

server!(kvrsm::KvServer);
server!(ShardServer, GroupId::FIRST);

#[test]
fn kvraft_needs_one_entry_for_a_slow_operation() {
    in_each_case(|slow| {
        let cluster: Cluster<kvraft::KvServer> = Cluster::of(3, Some(256 << 10));
        let mut clerk = cluster.clerk();
        clerk.put("k", "");
        let value = slow.begin(&cluster);
        clerk.append("k", &value);
        assert!(clerk.get("k") == value);
        sleep(millis(10_000));
        assert_eq!(cluster.server(0).raft().view().unwrap().commit_index.0, 3);
    });
}

fn put_and_get(clerk: &dyn KvClerk, value: &str) {
    let _ = clerk.put("k", value, Version::ABSENT); // `Maybe` after a retry
    assert!(clerk.get("k").unwrap().value == value);
}

fn clerk_of(cluster: &Cluster<kvrsm::KvServer>) -> kvrsm::Clerk {
    let clerk = kvrsm::Clerk::new(cluster.ends(&cluster.client_node(), &cluster.all()));
    clerk.get("");
    clerk
}

#[test]
fn kvrsm_completes_a_slow_operation_among_fast_ones() {
    in_each_case(|slow| {
        let cluster = Cluster::of(3, None);
        let [clerk, other] = [(); 2].map(|()| clerk_of(&cluster));
        let value = slow.begin(&cluster);
        let operations = thread::spawn(move || put_and_get(&clerk, &value));
        while !operations.is_finished() {
            other.get("");
            sleep(millis(50));
        }
    });
}

#[test]
fn shardkv_serves_and_moves_a_shard_of_a_slow_group() {
    in_each_case(|slow| {
        let cluster: Cluster<ShardServer> = Cluster::of(3, None);
        let (network, node, second) = (&cluster.network, Node::new("G2"), GroupId(2));
        network.serve(&Node::new("store"), kvsrv::KvServer::new().service());
        let peers = vec![network.client_end(&node, "G2")];
        let server = node.run(|| ShardServer::new(peers, second, 0, Arc::default(), None));
        network.serve(&node, server.unwrap().service());
        let dialer = network.dialer(&cluster.client_node());
        let store = Arc::new(kvsrv::Clerk::new(dialer.end("store")));
        let [controller, of_clerk] =
            [(); 2].map(|()| Controller::new(dialer.clone(), store.clone()));
        let mut config = Config::first(["S0", "S1", "S2"].map(String::from).to_vec());
        config.groups.insert(second, vec!["G2".to_owned()]);
        controller.init_config(&config);
        let clerk = shardkv::Clerk::new(dialer, of_clerk);
        clerk.get("k");

        let value = slow.begin(&cluster);
        put_and_get(&clerk, &value);
        for owner in [second, GroupId::FIRST] {
            config.num = config.num.next();
            config.owners[shardapi::Shard::of("k").0] = owner;
            controller.change_config_to(&config);
            assert!(clerk.get("k").unwrap().value == value);
        }
    });
}

#[test]
fn kvrsm_serves_many_slow_writers() {
    on_seeds(1, || {
        let cluster = Cluster::of(3, None);
        let clerks: Vec<_> = (0..50).map(|_| clerk_of(&cluster)).collect();
        let value = Slow::Link { bytes: 20_000, megabits: 2 }.begin(&cluster);
        let begin = |clerk: kvrsm::Clerk| {
            let value = value.clone();
            thread::spawn(move || put_and_get(&clerk, &value))
        };
        let writers: Vec<_> = clerks.into_iter().map(begin).collect();
        for writer in writers {
            within(millis(60_000), "a put", || writer.join().unwrap());
        }
    });
}

/// A follower answers nothing while it saves. Its clock is slow here, since it would otherwise start an election, which
/// no server can win with such a disk.
#[test]
fn kvrsm_waits_for_slow_followers_but_not_at_an_isolated_leader() {
    on_seeds(10, || {
        let cluster = Cluster::of(3, None);
        let clerk = clerk_of(&cluster);
        let (leader, is_slow) = (cluster.expect_leader(), Arc::new(AtomicBool::new(true)));
        for follower in cluster.all().into_iter().filter(|&server| server != leader) {
            let is_slow = Arc::clone(&is_slow);
            cluster.disks[follower].on_write(move |_| {
                if is_slow.load(Relaxed) {
                    let node = Node::current();
                    node.set_clock_rate(0.01);
                    sleep(millis(60));
                    node.set_clock_rate(1.0);
                }
            });
        }
        within(millis(40_000), "a put", || put_and_get(&clerk, "x"));
        for key in 0..20 {
            assert_eq!(clerk.put(&key.to_string(), "x", Version::ABSENT), Ok(()));
        }

        is_slow.store(false, Relaxed);
        cluster.partition(&[leader]);
        within(millis(12_000), "a get", || clerk.get("k"));
    });
}

#[test]
fn a_slow_put_keeps_no_later_client_at_an_isolated_leader() {
    on_seeds(3, || {
        let cluster = Cluster::of(3, None);
        let [clerk, writer] = [(); 2].map(|()| clerk_of(&cluster));
        let value = Slow::Link { bytes: 1_000_000, megabits: 10 }.begin(&cluster);
        put_and_get(&clerk, &value);
        cluster.network.set_conditions(Conditions::reliable());
        cluster.partition(&[cluster.expect_leader()]);
        sleep(millis(3000));
        within(millis(600), "a get", || clerk.get(""));
        within(millis(600), "a put", || put_and_get(&writer, &value));
    });
}

#[test]
fn rsm_waits_for_an_operation_that_is_slow_to_execute() {
    struct Sleeper;
    impl rsm::StateMachine for Sleeper {
        type Op = Duration;
        type Output = ();

        fn apply(&mut self, length: Duration) {
            sleep(length);
        }

        fn snapshot(&self) -> Vec<u8> {
            vec![0]
        }

        fn restore(&mut self, _: &[u8]) {}
    }
    on_seeds(1, || {
        let peers = vec![labrpc::Network::new().client_end(&Node::current(), "S0")];
        let rsm = rsm::Rsm::new(peers, 0, Arc::default(), None, Sleeper);
        sleep(millis(2000));
        assert_eq!(rsm.submit(millis(5000)), Ok(()));
    });
}
