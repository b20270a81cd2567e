//! The key/value service under test, and its clients.

use std::fmt::Write;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use kvapi::{KvClerk as _, Version};
use kvcheck::{Clients, GuardedClerk, KvClient, Load, ODD_STRINGS};
use kvrsm::{Clerk, KvServer};
use labrt::guard::as_solution;
use labrt::rand::Rng;
use labrt::sim;
use labtester::KvCluster;
use labtester::kv::Workload;
use labworld::{Begun, Client, Env, ServerId, World};
use parking_lot::Mutex;
use rand::RngExt as _;

use crate::evidence;
use crate::premises::RESTART_FROM_SNAPSHOT;
use crate::servers::{self, LIMIT, Server, Shape};

/// The longest time that a client pauses between operations in a generated run. Half of the pauses have zero length, so
/// operations come in bursts.
pub(crate) const LONGEST_PAUSE: Duration = Duration::from_millis(200);

/// A cluster running the service, together with its clients' history. It dereferences to the cluster.
#[derive(Clone)]
pub(crate) struct Service {
    cluster: KvCluster,
    clients: Clients,
    /// When each server was last started.
    starts: Arc<Mutex<Vec<Duration>>>,
}

impl Deref for Service {
    type Target = KvCluster;

    fn deref(&self) -> &KvCluster {
        &self.cluster
    }
}

impl Service {
    /// Runs a scenario on a new cluster, followed by the checks that end every 4D test.
    ///
    /// All servers restart before those checks, so new clients can read only what is in logs and snapshots.
    pub(crate) fn play(world: &World, shape: Shape, scenario: impl FnOnce(&Service)) {
        let service = Service::start(world, shape);
        scenario(&service);
        let history = service.clients.history();
        let starts = service.starts.lock().clone();
        evidence::witness(&service, history.operations(), &starts);

        servers::restart_all(&service);
        // Read back the oldest key, because it is the most likely to survive only in a snapshot.
        let first_put = history.operations().iter().find(|operation| operation.op.put.is_some());
        service.expect_any_majority_to_serve(first_put.map_or("", |put| &put.op.key));
    }

    pub(crate) fn start(world: &World, shape: Shape) -> Service {
        let starts = Arc::new(Mutex::new(vec![Duration::ZERO; shape.servers]));
        let (shared_starts, shared_world) = (Arc::clone(&starts), world.clone());
        let boot = move |Env { me, peers, persister, .. }| {
            shared_starts.lock()[me.0] = sim::elapsed();
            if persister.snapshot_size() > 0 {
                shared_world.witness(RESTART_FROM_SNAPSHOT);
            }
            let limit = shape.max_raft_state;
            let server = Arc::new(as_solution(|| KvServer::new(peers, me.0, persister, limit)));
            let killed = Arc::clone(&server);
            let raft = as_solution(|| server.raft().clone());
            let shown = Arc::clone(&server);
            let describe = move |out: &mut dyn Write| labtester::describe!(&*shown, out);
            let service = move || as_solution(|| server.service());
            Server::new(raft, service, describe, move || as_solution(|| killed.kill()))
        };

        // Create the clients before the cluster, because end-of-run checks run in the order in which they are
        // registered. A wrong answer to a client is then reported in preference to an exceeded size limit.
        let clients = Clients::new(world);
        let cluster = servers::start(world, shape, boot);
        let checked = cluster.clone();
        clients.on_acknowledged(move |put| {
            let success = || format!("{} of {} returned Ok", put.op, put.client);
            checked.expect_committed_since(put.called.time, success);
        });
        if shape.as_in_go {
            clients.accept_any_maybe();
        }
        Service { cluster, clients, starts }
    }

    /// Checks that any majority can serve clients, by disconnecting one minority after another.
    ///
    /// Each time, two clients put to one key with the same version. One of them also reads `old_key`, a key that the
    /// scenario wrote earlier. The linearizability check validates the results.
    fn expect_any_majority_to_serve(&self, old_key: &str) {
        const KEY: &str = "the last key";
        // Some tests let the clerk return `Maybe` for a put that was sent only once. This method runs at the end of
        // every test, so it must accept such a `Maybe` too.
        self.clients.accept_any_maybe();
        let [winner, loser] = [(); 2].map(|()| self.client().with(Client::unshrinkable));
        self.expect_no_indispensable_server(|present, value| {
            winner.client().reach(self.group(), present);
            loser.client().reach(self.group(), present);
            let version = winner.get(KEY).unwrap_or_default().version;
            let _ = winner.put(KEY, value, version);
            let _ = loser.put(KEY, "too late", version);
            loser.get(KEY);
            winner.get(old_key);
        });
    }

    /// Writes twice as much data as the log size limit allows, under keys that no client writes afterwards. The servers
    /// must therefore take snapshots and depend on them, even if the scenario completes very few operations.
    pub(crate) fn fill_logs(&self) {
        let client = self.client();
        for key in ["cold", "ballast"] {
            let _ = client.put(key, &".".repeat(LIMIT), Version::ABSENT);
            // Replace the long value with a short one, to keep later snapshots small.
            let _ = client.put(key, key, Version(1));
        }
    }

    /// Creates a client. Its clerk gets the servers in random order, since it must not rely on the order.
    pub(crate) fn client(&self) -> KvClient {
        let servers =
            self.shuffled(&mut self.rng(&format!("ends of client {}", self.world().clients())));
        self.client_with(&servers)
    }

    /// Creates a client whose clerk gets these servers, in this order.
    pub(crate) fn client_with(&self, servers: &[ServerId]) -> KvClient {
        self.clients.client(|client| {
            let ends = servers.iter().map(|&server| client.end(self.name_of(server))).collect();
            GuardedClerk::new(|| Clerk::new(ends))
        })
    }

    /// Creates a client that knows all servers, but can reach only `servers`.
    pub(crate) fn client_of(&self, servers: &[ServerId]) -> KvClient {
        let client = self.client();
        client.client().reach(self.group(), servers);
        client
    }

    /// Writes a set of keys that no client overwrites later, and returns a `Load` that lists those keys.
    ///
    /// The values are unusual strings. Some runs also write large values, which make the service's state many times
    /// larger than the log size limit.
    pub(crate) fn stock(&self) -> Load {
        let mut values = ODD_STRINGS.map(str::to_owned).to_vec();
        let rng = &mut self.rng("stock");
        if rng.random_bool(0.25) {
            values.resize_with(rng.random_range(20..40), || ".".repeat(LIMIT));
        }
        let client = self.client();
        let keys: Vec<String> = (0..values.len()).map(|n| format!("stock {n}")).collect();
        for (key, value) in keys.iter().zip(values) {
            let _ = client.put(key, &value, Version::ABSENT); // the linearizability check covers the result
        }
        Load { keys, ..Load::on_keys(0) }
    }

    /// Returns a workload whose clients all run `load`. Half of them use only the load's first key, so they conflict.
    pub(crate) fn contending_clients(&self, load: Load) -> ContendingClients {
        ContendingClients { service: self.clone(), load }
    }
}

/// A workload in which each client reads a key, and then puts a new value using the version that it read.
pub(crate) struct ContendingClients {
    service: Service,
    load: Load,
}

impl Workload for ContendingClients {
    type Worker = Begun<()>;

    fn start(
        &mut self,
        _: &KvCluster,
        number: u64,
        stop: Arc<AtomicBool>,
        mut rng: Rng,
    ) -> Begun<()> {
        let mut load = self.load.clone();
        // If all clients used many keys, they would rarely conflict. Odd-numbered clients therefore use only one key.
        if number % 2 == 1 {
            load.keys.truncate(1);
        }
        let goes_on = move || !stop.load(Ordering::Relaxed);
        self.service.client().begin(move |client| load.run(client, &mut rng, goes_on))
    }

    fn finish(&mut self, _: &KvCluster, workers: Vec<Begun<()>>) {
        workers.into_iter().for_each(Begun::wait);
        self.load.read_all(&self.service.client());
        self.service.clients.expect_linearizable();
    }
}
