//! Runs the scenes (scripted fault situations) of Lab 4's generated runs against the versioned key/value service of 4D.

use std::time::Duration;

use kvapi::KvClerk as _;
use kvcheck::KvClient;
use labrt::rand::Rng;
use labstress::generated::Load;
use labworld::choices::ScenarioFault;
use labworld::task::poll;
use labworld::{Begun, ServerId};
use rand::RngExt as _;
use rand::seq::IteratorRandom as _;

use crate::service::Service;

/// The maximum number of clients with an operation in progress.
const CLIENTS: usize = 6;

/// How long a clerk may need to find the one server that it can reach.
const SEARCH: Duration = Duration::from_secs(1);

/// A pool of clients that provides the workload of a generated run. The run's scenes (scripted fault situations) choose
/// which server each client talks to.
pub(crate) struct Visitors {
    service: Service,
    load: kvcheck::Load,
    all: Vec<Visitor>,
    /// The index of the client that was most recently given work.
    last: usize,
}

struct Visitor {
    client: KvClient,
    task: Option<Begun<()>>,
}

impl Visitor {
    fn is_idle(&self) -> bool {
        self.task.as_ref().is_none_or(Begun::has_ended)
    }
}

impl Visitors {
    /// Creates the pool of clients. Call this before injecting any faults, because a clerk's constructor may wait for
    /// the servers.
    pub(crate) fn new(service: &Service, load: kvcheck::Load) -> Visitors {
        let visitor = |_| Visitor { client: service.client(), task: None };
        let all = (0..CLIENTS).map(visitor).collect();
        service.disturb();
        Visitors { service: service.clone(), load, all, last: 0 }
    }

    /// Runs `action` on an idle client that can reach only `server`. Does nothing if all clients are busy.
    fn send(
        &mut self,
        server: ServerId,
        rng: &mut Rng,
        action: impl FnOnce(&KvClient) + Send + 'static,
    ) {
        let idle = self.all.iter_mut().enumerate().filter(|(_, visitor)| visitor.is_idle());
        let Some((position, visitor)) = idle.choose(rng) else { return };
        visitor.client.client().reach(self.service.group(), &[server]);
        visitor.task = Some(visitor.client.begin(action));
        self.last = position;
    }
}

impl Load for Visitors {
    fn give(&mut self, server: ServerId, count: u64, rng: &mut Rng) {
        let load = self.load.clone();
        let mut own_rng = self.service.rng(&format!("visit {}", rng.random::<u64>()));
        // Each round is a get and a put.
        let mut rounds = 0..count.div_ceil(2);
        self.send(server, rng, move |client| {
            load.run(client, &mut own_rng, || rounds.next().is_some());
        });
    }

    fn wait(&mut self, patience: Duration) {
        poll(patience + SEARCH, Duration::from_millis(10), || self.all[self.last].is_idle());
    }

    fn lose_reply(&mut self, server: ServerId, rng: &mut Rng) {
        let (found, version) = labrt::channel::bounded(1);
        let key = self.load.keys[0].clone();
        let read = key.clone();
        self.send(server, rng, move |client| {
            let _ = found.send(client.get(&read).unwrap_or_default().version);
        });
        let Ok(version) = version.recv_timeout(SEARCH) else { return };

        let (world, visitor) = (self.service.world(), &mut self.all[self.last]);
        let node = visitor.client.client();
        let what = format!("the replies of {server} to {} are lost", node.name());
        if world.injects(ScenarioFault::DEAFEN_CLIENT, &what) {
            world.network().set_link(self.service.name_of(server), node.name(), false);
        }
        visitor.task = Some(visitor.client.begin(move |client| {
            let _ = client.put(&key, "unanswered", version); // the linearizability check covers the result
        }));
        self.service.await_requests("a request arrives, but gets no reply", server, [node.name()]);
        world.sleep(Duration::from_millis(30));
        node.reach(self.service.group(), &[]);
    }

    fn release(&mut self) {
        for visitor in &self.all {
            visitor.client.client().reach(self.service.group(), &self.service.all_but(&[]));
        }
    }

    fn ask(&mut self, leader: ServerId, rng: &mut Rng) {
        let load = self.load.clone();
        self.send(leader, rng, move |client| load.read_all(client));
        self.wait(Duration::ZERO);
        self.give(leader, 1, rng);
        self.wait(Duration::ZERO);
    }

    fn expect_progress(&mut self, servers: &[ServerId], _: &mut Rng) {
        // Skip this check if `servers` is only part of the cluster. Every 4D test already ends by checking that a
        // majority can serve clients.
        if servers.len() < self.service.len() {
            return;
        }
        self.release();
        self.service.settle();
        // Pending operations must finish even though no new ones are submitted.
        self.all.iter_mut().filter_map(|visitor| visitor.task.take()).for_each(Begun::wait);
        let client = &self.all[self.last].client;
        self.load.read_all(client);
        client.overwrite(&self.load.keys[0], "after the faults");
        self.service.disturb();
    }
}
