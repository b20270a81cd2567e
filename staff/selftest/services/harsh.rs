//! The services in a harsh world, which the seed chooses: links that are narrow, long or lossy, large values, tasks that
//! stall, and an earlier outage.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use kvapi::KvClerk;
use labrpc::{Bandwidth, Conditions, DelayRange, NetEventKind};
use labrt::time::sleep;
use labrt::{node::Node, sim, thread};
use rand::seq::IndexedRandom as _;
use shardkv::{Config, Controller, ShardServer};

use super::cluster::{Cluster, Server, millis, on_seeds_within, within};

/// Writes a value under a key that does not exist yet, and reads it back.
pub(super) type Client = Box<dyn FnMut(&str, &str) + Send>;

pub(super) trait Harshly: Server + 'static {
    fn client(cluster: &Cluster<Self>) -> Client;
}

impl Harshly for kvraft::KvServer {
    fn client(cluster: &Cluster<Self>) -> Client {
        let mut clerk = cluster.clerk();
        Box::new(move |key, value| {
            clerk.append(key, value);
            assert!(clerk.get(key) == value, "{key} has the wrong value");
        })
    }
}

impl Harshly for kvrsm::KvServer {
    fn client(cluster: &Cluster<Self>) -> Client {
        let clerk = kvrsm::Clerk::new(cluster.ends(&cluster.client_node(), &cluster.all()));
        Box::new(move |key, value| put_and_get(&clerk, key, value))
    }
}

impl Harshly for ShardServer {
    fn client(cluster: &Cluster<Self>) -> Client {
        let node = cluster.client_node();
        let store = Node::new(&format!("store of {}", node.name()));
        cluster.network.serve(&store, kvsrv::KvServer::new().service());
        let dialer = cluster.network.dialer(&node);
        let store = Arc::new(kvsrv::Clerk::new(dialer.end(&store.name())));
        let controller = Controller::new(dialer.clone(), store);
        controller.init_config(&Config::first(["S0", "S1", "S2"].map(String::from).to_vec()));
        let clerk = shardkv::Clerk::new(dialer, controller);
        Box::new(move |key, value| put_and_get(&clerk, key, value))
    }
}

fn put_and_get(clerk: &dyn KvClerk, key: &str, value: &str) {
    let _ = clerk.put(key, value, kvapi::Version::ABSENT); // `Maybe` after a retry
    assert!(clerk.get(key).unwrap().value == value, "{key} has the wrong value");
}

fn one_of<T: Copy>(choices: &[T]) -> T {
    *choices.choose(&mut labrt::rand::rng()).unwrap()
}

/// The links between the servers, and the size of the values.
#[derive(Debug, Clone, Copy)]
struct World {
    kilobits: u64,
    delay_millis: u64,
    loss: f64,
    has_long_delays: bool,
    value_bytes: usize,
}

impl World {
    fn draw() -> World {
        loop {
            let world = World {
                kilobits: one_of(&[10, 32, 100, 1000, 4000, 100_000]),
                delay_millis: one_of(&[1, 10, 80]),
                loss: one_of(&[0.0, 0.0, 0.02]),
                has_long_delays: one_of(&[false, true]),
                value_bytes: one_of(&[10, 400, 2000, 30_000, 1_000_000]),
            };
            if world.time_for(1) <= Duration::from_secs(10) {
                return world;
            }
        }
    }

    /// How long it takes to transmit this many values.
    fn time_for(self, values: usize) -> Duration {
        millis((values * self.value_bytes) as u64 * 8 / self.kilobits)
    }

    fn begin<S: Server>(self, cluster: &Cluster<S>) {
        let delay = DelayRange::millis(self.delay_millis, self.delay_millis * 5 / 4);
        let (request_loss, reply_loss) = (self.loss, self.loss);
        let lossy = Conditions { delay, request_loss, reply_loss, ..Conditions::reliable() };
        let conditions = if self.has_long_delays { lossy.with_long_delays() } else { lossy };
        let bandwidth = Bandwidth::kilobits(self.kilobits);
        for from in ["S0", "S1", "S2"] {
            for to in ["S0", "S1", "S2"] {
                cluster.network.set_link_conditions(from, to, Some(conditions));
                cluster.network.set_link_bandwidth(from, to, Some(bandwidth));
            }
        }
    }

    /// How long a majority may take to replicate this many values. A loss costs another copy, and so does
    /// each halving of the bandwidth below the 200 kbit/s that the leader's timeout allows for.
    fn limit(self, values: usize) -> Duration {
        let copies = if self.loss > 0.0 { 4.0 } else { 1.5 };
        let copies = copies + f64::from((200 / self.kilobits + 1).ilog2());
        self.time_for(values).mul_f64(copies) + Duration::from_secs(3)
    }
}

/// Starts writing a value.
fn write<S: Harshly>(cluster: &Cluster<S>, key: &str, world: World) -> thread::JoinHandle<()> {
    let (mut client, key) = (S::client(cluster), key.to_owned());
    thread::spawn(move || client(&key, &"x".repeat(world.value_bytes)))
}

/// Cuts off the leader or a follower at a random moment of a write, or crashes both followers. Then lets the cluster
/// recover.
fn have_an_outage<S: Harshly>(cluster: &mut Cluster<S>, world: World) {
    let leader = cluster.expect_leader();
    let followers = [(leader + 1) % 3, (leader + 2) % 3];
    let writing = write(cluster, "before", world);
    sleep(millis(one_of(&[0, 1, 2]) * world.delay_millis + 2) + world.time_for(one_of(&[0, 1])));
    let length = millis(one_of(&[150, 600, 10_000, 60_000]));
    if let Some(victim) = one_of(&[Some(leader), Some(followers[0]), None]) {
        cluster.partition(&[victim]);
        sleep(length);
        cluster.heal();
    } else {
        for &follower in &followers {
            cluster.crash(follower);
        }
        sleep(length);
        for &follower in &followers {
            cluster.start(follower);
        }
    }
    // The retries of the outage leave little to replicate, but a call into it takes up to 7 s to fail.
    let limit = world.limit(4) + millis(7000);
    within(limit, &format!("recovery in {world:?}"), || writing.join().unwrap());
    let has_caught_up = |cluster: &Cluster<S>| {
        let ends = [0, 1, 2].map(|server| cluster.server(server).raft().view().unwrap().last());
        ends.iter().all(|end| *end == ends[0])
    };
    while !has_caught_up(cluster) {
        sleep(millis(100));
    }
    sleep(world.time_for(2) + millis(7000));
}

/// Isolates the leader, and returns how long it keeps a request waiting at most, once the request has arrived.
fn longest_wait_at_an_isolated_leader<S: Harshly>(cluster: &Cluster<S>, world: World) -> Duration {
    let mut client = S::client(cluster);
    client("to find the leader", "x");
    let leader = cluster.expect_leader();
    let (arrived, longest) = (AtomicU64::new(0), Arc::new(AtomicU64::new(0)));
    let (name, shared) = (format!("S{leader}"), Arc::clone(&longest));
    cluster.network.observe(move |event| {
        let now = u64::try_from(event.at.as_millis()).unwrap();
        match event.kind {
            _ if event.to != name || !event.from.starts_with('C') => {}
            NetEventKind::RequestDelivered => arrived.store(now, Relaxed),
            NetEventKind::ReplySent => _ = shared.fetch_max(now - arrived.load(Relaxed), Relaxed),
            _ => {}
        }
    });
    cluster.partition(&[leader]);
    client("after", &"x".repeat(world.value_bytes));
    millis(longest.load(Relaxed))
}

fn survives<S: Harshly>() {
    on_seeds_within(20, Duration::from_mins(15), || {
        sim::stall_tasks(|_| true);
        let world = World::draw();
        let mut cluster: Cluster<S> = Cluster::of(3, one_of(&[None, Some(100_000)]));
        cluster.expect_leader();
        world.begin(&cluster);
        have_an_outage(&mut cluster, world);

        // A follower that falls behind gets a snapshot, but the other one is enough for a commit.
        let writers: Vec<_> = (0..4).map(|n| write(&cluster, &n.to_string(), world)).collect();
        within(world.limit(writers.len()), &format!("four writes in {world:?}"), || {
            for writer in writers {
                writer.join().unwrap();
            }
        });

        let wait = longest_wait_at_an_isolated_leader(&cluster, world);
        assert!((millis(400)..millis(1100)).contains(&wait), "waited {wait:?} in {world:?}");
    });
}

/// A follower lacks ten values, as entries or as a snapshot, and the other follower is down.
fn catches_up<S: Harshly>() {
    on_seeds_within(10, Duration::from_mins(15), || {
        sim::stall_tasks(|_| true);
        let world = World::draw();
        let mut cluster: Cluster<S> = Cluster::of(3, one_of(&[None, Some(1000)]));
        let leader = cluster.expect_leader();
        let [slow, other] = [(leader + 1) % 3, (leader + 2) % 3];
        cluster.crash(slow);
        for key in 0..10 {
            write(&cluster, &key.to_string(), world).join().unwrap();
        }
        cluster.crash(other);
        world.begin(&cluster);
        cluster.start(slow);
        within(world.limit(10), &format!("catching up in {world:?}"), || {
            S::client(&cluster)("small", "x");
        });
    });
}

#[test]
fn kvraft_answers_in_a_harsh_world() {
    survives::<kvraft::KvServer>();
    catches_up::<kvraft::KvServer>();
}

#[test]
fn kvrsm_answers_in_a_harsh_world() {
    survives::<kvrsm::KvServer>();
    catches_up::<kvrsm::KvServer>();
}

#[test]
fn shardkv_answers_in_a_harsh_world() {
    survives::<ShardServer>();
    catches_up::<ShardServer>();
}
