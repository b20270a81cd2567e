//! The key/value service under test, and its clients.

use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use kvapi::{KvClerk as _, Version};
use kvcheck::{Clients, KvClient, Load, ODD_STRINGS};
use kvrsm::{Clerk, KvServer};
use labrt::rand::Rng;
use labtester::KvCluster;
use labtester::kv::Workload;
use labworld::{Begun, Env, ServerId, World};
use rand::RngExt as _;
use rand::seq::SliceRandom as _;

use crate::servers::{self, LIMIT, Server, Shape};

/// The longest pause of a client in a campaign. Half of its pauses are zero, so operations come in bursts.
pub(crate) const LONGEST_PAUSE: Duration = Duration::from_millis(200);

/// A cluster of the service, to which it dereferences, and the history of its clients.
#[derive(Clone)]
pub(crate) struct Service {
    cluster: KvCluster,
    clients: Clients,
}

impl Deref for Service {
    type Target = KvCluster;

    fn deref(&self) -> &KvCluster {
        &self.cluster
    }
}

impl Service {
    pub(crate) fn start(world: &World, shape: Shape) -> Service {
        let boot = move |Env { me, peers, persister, .. }| {
            let server = Arc::new(KvServer::new(peers, me.0, persister, shape.max_raft_state));
            let killed = Arc::clone(&server);
            Server {
                raft: server.raft().clone(),
                service: Box::new(move || server.service()),
                kill: Box::new(move || killed.kill()),
            }
        };
        // The history comes first, so that a wrong answer is reported before a size is.
        let clients = Clients::new(world);
        Service { cluster: servers::start(world, shape, boot), clients }
    }

    /// Creates a client. Its clerk gets the servers in random order, since it must not rely on one.
    pub(crate) fn client(&self) -> KvClient {
        let mut servers: Vec<ServerId> = self.servers().collect();
        servers.shuffle(&mut self.dice(&format!("ends of client {}", self.world().clients())));
        self.client_with(&servers)
    }

    /// Creates a client whose clerk gets these servers, in this order.
    pub(crate) fn client_with(&self, servers: &[ServerId]) -> KvClient {
        self.clients.client(|client| {
            Clerk::new(servers.iter().map(|&server| client.end(self.name_of(server))).collect())
        })
    }

    /// Creates a client that knows all servers, and reaches only these.
    pub(crate) fn client_of(&self, servers: &[ServerId]) -> KvClient {
        let client = self.client();
        client.client().reach(self.group(), servers);
        client
    }

    /// Writes keys that no client touches afterwards, and returns them. Their values are odd, and in
    /// some runs make the state many times as large as the limit of the log.
    pub(crate) fn stock(&self) -> Load {
        let mut values = ODD_STRINGS.map(str::to_owned).to_vec();
        let dice = &mut self.dice("stock");
        if dice.random_bool(0.25) {
            values.resize_with(dice.random_range(20..40), || ".".repeat(LIMIT));
        }
        let client = self.client();
        let keys: Vec<String> = (0..values.len()).map(|n| format!("stock {n}")).collect();
        for (key, value) in keys.iter().zip(values) {
            let _ = client.put(key, &value, Version::ABSENT); // the history's check judges the result
        }
        Load { keys, ..Load::on_keys(0) }
    }

    /// Returns the workload in which every other client runs `load`, and the rest race for its first key.
    pub(crate) fn racers(&self, load: Load) -> Racers {
        Racers { service: self.clone(), load }
    }
}

/// Clients that read keys, and put new values at the versions that they read.
pub(crate) struct Racers {
    service: Service,
    load: Load,
}

impl Workload for Racers {
    type Worker = Begun<()>;

    fn start(
        &mut self,
        _: &KvCluster,
        number: u64,
        stop: Arc<AtomicBool>,
        mut dice: Rng,
    ) -> Begun<()> {
        let mut load = self.load.clone();
        // With many keys, clients would hardly ever meet.
        if number % 2 == 1 {
            load.keys.truncate(1);
        }
        let goes_on = move || !stop.load(Ordering::Relaxed);
        self.service.client().begin(move |client| load.run(client, &mut dice, goes_on))
    }

    fn finish(&mut self, _: &KvCluster, workers: Vec<Begun<()>>) {
        workers.into_iter().for_each(Begun::wait);
        self.load.read_all(&self.service.client());
        self.service.clients.expect_linearizable();
    }
}
