//! The stories of hunts: a few seconds of light load, in which every fault is a forced choice. See
//! [`labrunner::hunt`] for how the choices are made.

use labrpc::{Conditions, DelayRange};
use labrt::channel::{self, Receiver};
use labrt::rand::{Rng, Stream};
use labrt::sim;
use labrt::time::Duration;
use labtester::cluster::{Cluster, ServiceKind, Setup};
use labtester::expect::PROGRESS;
use labtester::kv::KvCluster;
use rand::RngExt as _;

use super::explorer::Explorer;
use super::scope::Scope;
use crate::torture::injector::leaders;

/// Lets the seed choose the size of the cluster, the speed of its network, and whether the service takes snapshots.
pub fn setup(mut setup: Setup, seed: u64) -> Setup {
    let mut dice = Stream::new(seed, "hunt/setup").fixed_rng();
    setup.servers = if dice.random_bool(0.8) { 3 } else { 5 };
    if dice.random_bool(0.25) {
        setup.conditions = Conditions { delay: DelayRange::millis(1, 30), ..setup.conditions };
    }
    if let ServiceKind::Kv { max_raft_state } = &mut setup.service {
        *max_raft_state = dice.random_bool(0.5).then_some(1000);
    }
    setup
}

/// When commands are given.
#[derive(Clone)]
struct Load {
    end: Duration,
    longest_pause: Duration,
    asked: Receiver<()>,
}

impl Load {
    fn begin(cluster: &Cluster, clients: u64) -> (Load, Explorer) {
        let (mut dice, (ask, asked)) = (cluster.dice("hunt/load"), channel::unbounded());
        let end = Duration::from_millis(dice.random_range(2500..6000));
        let longest_pause = Duration::from_millis(clients * dice.random_range(400..1400));
        (Load { end, longest_pause, asked }, Explorer::begin(cluster, Scope::Hunt(ask)))
    }

    /// Waits until commands are due, and returns their number, or `None` at the end.
    fn next(&self, dice: &mut Rng) -> Option<u32> {
        let left = self.end.checked_sub(sim::elapsed())?;
        let _asked = self.asked.recv_timeout(self.longest_pause.mul_f64(dice.random()).min(left));
        Some([1, 1, 2, 3][dice.random_range(0..4)])
    }
}

/// Stops offering choices, and waits for the restarts that have begun.
fn end_faults(cluster: &Cluster, explorer: &Explorer) {
    explorer.end();
    cluster.sleep(Duration::from_millis(50));
}

/// Gives commands to every server that believes it leads. In the end a majority must agree, and then all servers.
pub fn raft(cluster: &Cluster) {
    let (load, explorer) = Load::begin(cluster, 1);
    let mut dice = cluster.dice("hunt/commands");
    while let Some(commands) = load.next(&mut dice) {
        for (_, leader) in leaders(cluster) {
            (0..commands).for_each(|_| _ = cluster.propose(leader));
        }
        if dice.random_bool(0.25) {
            explorer.bring_back(cluster);
        }
    }
    end_faults(cluster, &explorer);
    if cluster.connected().len() < cluster.len() {
        cluster.expect_agreement_on(&cluster.command(), cluster.len() - 1, PROGRESS);
        explorer.bring_back(cluster);
    }
    cluster.expect_agreement_on(&cluster.command(), cluster.len(), PROGRESS);
}

/// Lets a few clients read and write one key. In the end all operations must complete, and be linearizable.
pub fn kv(kv: &KvCluster) {
    const CLIENTS: u64 = 4;
    const KEY: &str = "k";
    let (load, explorer) = Load::begin(kv, CLIENTS / 2);
    kv.disturb();
    let begin = |n| {
        let (load, mut dice) = (load.clone(), kv.dice(&format!("hunt/client {n}")));
        kv.client().begin(move |client| {
            let mut written = 0;
            while let Some(operations) = load.next(&mut dice) {
                for _ in 0..operations {
                    written += 1;
                    // Long enough that a few writes lead to a snapshot.
                    let value = format!("{:.<80}", format!("{}.{written} ", client.name()));
                    match dice.random_range(0..10) {
                        0 => client.put(KEY, &value),
                        1..5 => client.append(KEY, &value),
                        _ => drop(client.get(KEY)),
                    }
                }
            }
        })
    };
    let clients: Vec<_> = (0..CLIENTS).map(begin).collect();
    kv.sleep(load.end / 2);
    explorer.bring_back(kv);
    kv.sleep(load.end / 2);
    end_faults(kv, &explorer);
    explorer.bring_back(kv);
    kv.settle();
    for client in clients {
        client.wait();
    }
    kv.client().get(KEY);
}
