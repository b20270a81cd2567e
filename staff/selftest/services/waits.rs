//! No wait remembers an old fault: after any faults and a calm minute, a cluster reacts as quickly as a fresh one.

use std::sync::Arc;

use labrpc::{ClientEnd, Conditions, DelayRange, Service};
use labrt::rand::{random, random_range};
use labrt::{channel, thread, time::sleep};
use raft::{Persister, Raft};

use super::cluster::{Cluster, Server, millis, on_seeds, within};
use super::harsh::{Client, Harshly};

/// A Raft without a service.
impl Server for Raft {
    fn start(ends: Vec<ClientEnd>, me: usize, disk: Arc<Persister>, _: Option<usize>) -> Self {
        let (apply, applied) = channel::unbounded();
        thread::spawn(move || applied.iter().count());
        Raft::new(ends, me, disk, apply)
    }

    fn service(&self) -> Service {
        self.service()
    }

    fn raft(&self) -> &Raft {
        self
    }
}

impl Harshly for Raft {
    fn client(cluster: &Cluster<Raft>) -> Client {
        let leader = cluster.server(cluster.expect_leader()).clone();
        Box::new(move |_, value| {
            let Ok(entry) = leader.start(value.into()) else { return };
            // A crashed server never commits.
            let is_committed =
                |_| (sleep(millis(5)), leader.view().unwrap().commit_index >= entry.index).1;
            (0..2000).any(is_committed);
        })
    }
}

/// Returns a function that writes a small value, through a client that already knows the leader.
fn writer<S: Harshly>(cluster: &Cluster<S>) -> impl FnMut() + Send + use<S> {
    let mut client = S::client(cluster);
    let mut write = move || client(&random::<u64>().to_string(), "x");
    write();
    write
}

fn set_delay<S: Server>(cluster: &Cluster<S>, server: usize, delay: Option<(u64, bool)>) {
    for other in cluster.all() {
        let slow = |(delay, _)| Conditions {
            delay: DelayRange::millis(delay, delay),
            ..Conditions::reliable()
        };
        let (server, other) = (format!("S{server}"), format!("S{other}"));
        cluster.network.set_link_conditions(&other, &server, delay.map(slow));
        let both_ways = delay.filter(|&(_, both_ways)| both_ways);
        cluster.network.set_link_conditions(&server, &other, both_ways.map(slow));
    }
}

fn inject_fault<S: Harshly>(cluster: &mut Cluster<S>) {
    let clients: Vec<_> = (0..random_range(1..8)).map(|_| writer(cluster)).collect();
    let (leader, length) = (cluster.expect_leader(), random_range(50..1 << random_range(9..15)));
    let victim = if random::<bool>() { leader } else { random_range(0..3) };
    match random_range(0..4) {
        0 => cluster.partition(&[victim]),
        1 => cluster.crash(victim),
        kind => set_delay(cluster, victim, Some((length, kind == 2))),
    }
    let calls: Vec<_> = clients.into_iter().map(thread::spawn).collect();
    sleep(millis(length));
    cluster.heal();
    set_delay(cluster, victim, None);
    if cluster.servers[victim].is_none() {
        cluster.start(victim);
    }
    for call in calls {
        call.join().unwrap();
    }
}

/// Fails unless a command survives a short outage of the leader almost without delay.
fn check_outage<S: Server>(cluster: &Cluster<S>, leader: usize, client: impl FnMut() + Send) {
    sleep(millis(random_range(200..300)));
    cluster.partition(&[leader]);
    thread::scope(|tasks| {
        tasks.spawn(|| within(millis(250), "an operation", client));
        sleep(millis(50));
        cluster.heal();
    });
}

fn check<S: Harshly>(fails_over: bool) {
    let mut cluster: Cluster<S> = Cluster::of(3, None);
    cluster.network.set_conditions(Conditions::reliable().with_long_delays());
    (0..random_range(0..5)).for_each(|_| inject_fault(&mut cluster));
    let (mut client, is_idle) = (writer(&cluster), random::<bool>());
    for _ in 0..60 {
        sleep(millis(1000));
        if !is_idle {
            client();
        }
    }
    let (mut client, leader) = (writer(&cluster), cluster.expect_leader());
    check_outage(&cluster, leader, &mut client);
    if fails_over {
        // Calls that hang are the worst case: nothing tells them from slow followers.
        set_delay(&cluster, leader, Some((120_000, true)));
        within(millis(2000), "leaving an isolated leader", client);
    }
}

#[test]
fn raft_forgets_faults() {
    on_seeds(20, || check::<Raft>(false));
}

#[test]
fn kvraft_forgets_faults() {
    on_seeds(20, || check::<kvraft::KvServer>(true));
}

#[test]
fn kvrsm_forgets_faults() {
    on_seeds(20, || check::<kvrsm::KvServer>(true));
}

#[test]
fn shardkv_forgets_faults() {
    on_seeds(20, || check::<shardkv::ShardServer>(true));
}

#[test]
fn a_small_put_survives_an_outage_during_a_rolling_restart() {
    on_seeds(20, || {
        let mut cluster: Cluster<kvrsm::KvServer> = Cluster::of(3, None);
        cluster.network.set_conditions(Conditions::reliable().with_long_delays());
        let (mut client, leader) = (writer(&cluster), cluster.expect_leader());
        cluster.crash((leader + 1) % 3);
        client();
        sleep(millis(random_range(1000..20_000)));
        cluster.start((leader + 1) % 3);
        sleep(millis(200));
        cluster.crash((leader + 2) % 3);
        check_outage(&cluster, leader, &mut client);
    });
}
