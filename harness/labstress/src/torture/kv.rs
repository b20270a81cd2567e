//! The stress test of the key/value service.

use labrpc::Conditions;
use labrt::rand::seed;
use labrt::time::Duration;
use labtester::coverage::Situation;
use labtester::kv::{Begun, KvCluster};
use raftapi::harness::Disk as _;
use rand::RngExt as _;

use super::raft::{OLD_MESSAGES, announce, conclude};
use super::task_leaks;
use crate::faults::environment::{Environment, KV};
use crate::faults::injector::FaultInjector;

/// The time within which an operation must complete once a majority is up and connected, regardless of earlier faults.
const PROGRESS: Duration = Duration::from_secs(20);

/// The number of keys, which is small so that clients share them.
const KEYS: u64 = 3;

/// Runs the stress test of the key/value service.
pub fn kv(kv: &KvCluster) {
    let environment = Environment::draw(seed(), KV);
    announce(kv, &environment);
    let injector = FaultInjector::new(kv, environment.clone());
    let mut clients: Vec<Begun<()>> = Vec::new();
    if kv.time_is_free() {
        kv.disturb();
        injector.begin();
        clients = (0..environment.clients).map(|n| begin_client(kv, &injector, n)).collect();
        kv.sleep(environment.length);
    }
    injector.end();
    a_majority_serves(kv);
    kv.set_conditions(Conditions::reliable());
    kv.servers().for_each(|server| kv.restart_if_down(server));
    kv.connect_all();
    kv.settle();
    let coverage = &injector.shared.coverage;
    for client in clients {
        coverage.record(Situation::Operations, client.operations());
        client.wait();
    }
    let mut reader = kv.client();
    for key in 0..KEYS {
        reader.get(&key.to_string());
    }
    let retries = kv.requests_of_clients().saturating_sub(coverage.count(Situation::Operations));
    coverage.record(Situation::Retries, retries);
    let snapshots = kv.servers().map(|server| kv.persister(server).snapshots()).sum();
    coverage.record(Situation::SnapshotsTaken, snapshots);
    conclude(kv, &injector);
    kv.sleep(OLD_MESSAGES); // so that no request is in flight when all servers are killed
    task_leaks::expect_an_end(kv);
}

fn begin_client(kv: &KvCluster, injector: &FaultInjector, n: u64) -> Begun<()> {
    let (kv, injector) = (kv.clone(), injector.clone());
    let client = kv.client();
    let mut rng = kv.rng(&format!("torture/client {n}"));
    client.begin(move |client| {
        let Environment { commands, burst, between_bursts, clients, command_bytes, .. } =
            injector.shared.environment;
        let mut left = commands / clients;
        while left > 0 && injector.sleep(between_bursts.mul_f64(rng.random_range(0.0..2.0))) {
            for _ in 0..burst.min(left) {
                left -= 1;
                let key = rng.random_range(0..KEYS).to_string();
                let mut value = format!("{}.{left} ", client.name());
                while value.len() < command_bytes {
                    value.push('.');
                }
                match rng.random_range(0..100) {
                    0..45 => client.append(&key, &value),
                    45..55 => client.put(&key, &value),
                    _ => drop(client.get(&key)),
                }
                if rng.random_bool(0.02) {
                    client.take_new_clerk();
                }
                if injector.shared.is_over() {
                    return;
                }
            }
        }
    })
}

fn a_majority_serves(kv: &KvCluster) {
    let mut rng = kv.rng("torture/majority");
    let servers = kv.shuffled(&mut rng);
    let (majority, others) = servers.split_at(kv.quorum().needed());
    for server in others {
        if rng.random_bool(0.5) {
            kv.crash(*server);
        } else {
            kv.disconnect(*server);
        }
    }
    let mut client = kv.client_of(majority).with_promise(PROGRESS);
    for key in 0..KEYS {
        client.append(&key.to_string(), "and on ");
        client.get(&key.to_string());
    }
}
