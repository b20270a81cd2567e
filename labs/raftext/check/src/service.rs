//! A key/value service that the tester runs on top of the Raft under test, to check that reads are linearizable. Writes
//! go through the log, and reads use `read_index`.
//!
//! A server's state consists of the commands that it has applied. Clients call the servers directly rather than over
//! the network, so they are affected only by faults between servers.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use labgob::Bytes;
use labrt::rand::Rng;
use labrt::sim;
use labrt::time::{Duration, Instant};
use labtester::expect::AGREEMENT;
use labtester::fault::Phase;
use labtester::kv::check_linearizable;
use labworld::task::poll;
use linearize::{Budget, KvOp, KvOutput, Recorder};
use raftapi::{LogIndex, ServerId};
use rand::RngExt as _;

use crate::leaders::HEARTBEAT;
use crate::premises::CLIENTS_SERVED;
use crate::{ExtCluster, TIMEOUT};

/// A handle to the clients of the tester's key/value service. They keep running until they are
/// [stopped and checked](Self::expect_linearizable).
#[must_use = "their history has to be checked"]
pub struct Clients {
    phase: Phase,
    history: Recorder,
    /// Whether any get has returned a value that a put wrote.
    are_served: Arc<AtomicBool>,
}

impl Clients {
    /// Stops the clients and checks that their history is linearizable.
    ///
    /// A history without replies proves nothing, so this first waits up to 10 s for a client to
    /// [read a written value](CLIENTS_SERVED).
    pub fn expect_linearizable(self) {
        poll(AGREEMENT, HEARTBEAT / 6, || self.are_served.load(Ordering::Relaxed));
        self.phase.end();
        check_linearizable(&self.history.history(), Budget::default());
    }
}

impl ExtCluster {
    /// Starts `count` clients, each of which pauses for at most `pause` between its operations.
    pub fn start_clients(&self, count: usize, pause: Duration) -> Clients {
        let clients = Clients {
            phase: Phase::default(),
            history: Recorder::default(),
            are_served: Arc::default(),
        };
        self.recorder().watch_clients(&clients.history);
        // Use keys that no earlier clients have written.
        let suffix = self.highest_applied().0;
        let keys = [format!("x{suffix}"), format!("y{suffix}")];
        for number in 0..count {
            let name = format!("C{number}");
            let client = Client {
                cluster: self.clone(),
                phase: clients.phase.clone(),
                history: clients.history.clone(),
                are_served: Arc::clone(&clients.are_served),
                rng: self.rng(&name),
                name: name.clone(),
                keys: keys.clone(),
            };
            clients.phase.start(&name, move || client.run(pause));
        }
        clients
    }

    /// Waits until a server has applied `index`. Returns `false` if this takes longer than `patience`.
    pub fn wait_until_applied(
        &self,
        server: ServerId,
        index: LogIndex,
        patience: Duration,
    ) -> bool {
        let deadline = Instant::now() + patience;
        self.checker()
            .wait_until(deadline, |history| history.applied.progress(server) >= Some(index))
    }

    /// Returns a key's current value on a server, or `None` if the server has not yet applied `index`. A key that was
    /// never written has an empty value.
    fn value_at(&self, server: ServerId, index: LogIndex, key: &str) -> Option<String> {
        let prefix = format!("{key}=");
        self.checker().ask(|history| {
            let applied = &history.applied;
            let last = applied.progress(server).filter(|last| *last >= index)?;
            let mut commands = (1..=last.0).rev().filter_map(|index| applied.at(LogIndex(index)));
            let value = commands.find_map(|command| command.strip_prefix(prefix.as_bytes()));
            Some(String::from_utf8_lossy(value.unwrap_or_default()).into_owned())
        })
    }
}

struct Client {
    cluster: ExtCluster,
    phase: Phase,
    history: Recorder,
    are_served: Arc<AtomicBool>,
    rng: Rng,
    name: String,
    keys: [String; 2],
}

impl Client {
    fn run(mut self, pause: Duration) {
        while self.phase.sleep(pause.mul_f64(self.rng.random())) {
            let key = &*self.keys[self.rng.random_range(0..self.keys.len())].clone();
            let writes = self.rng.random_bool(0.4);
            let value = String::from_utf8_lossy(&self.cluster.command()).into_owned();
            let op = if writes { KvOp::put(key, value.as_str()) } else { KvOp::get(key) };
            let call = self.history.call(self.name.as_str(), sim::elapsed(), op);

            // Retry until the operation succeeds. If the clients are stopped first, its outcome stays unknown.
            while !self.phase.is_over() {
                let output = if writes { self.try_put(key, &value) } else { self.try_get(key) };
                if let Some(output) = output {
                    self.history.returned(call, sim::elapsed(), output);
                    break;
                }
                self.phase.sleep(HEARTBEAT / 3);
            }
        }
    }

    /// Makes one attempt at a put. `None` means one of two things. Either the clients have been stopped, or the attempt
    /// can no longer take effect and a retry is safe.
    fn try_put(&mut self, key: &str, value: &str) -> Option<KvOutput> {
        let cluster = &self.cluster;
        let (_, leader) = *cluster.leaders().last()?;
        let command = Bytes::from(format!("{key}={value}").into_bytes());
        let incarnation = cluster.incarnation(leader)?;
        let Some(id) = cluster.start(leader, &command) else {
            // A server that crashed during `start` may still have accepted the command, so a retry could apply it
            // twice. After a crash, therefore, wait until the clients are stopped instead of retrying. `is_running`
            // alone could miss the crash, because the node dies before the cluster notices.
            let has_crashed = !incarnation.node.is_alive() || !cluster.is_running(leader);
            while has_crashed && self.phase.sleep(TIMEOUT) {}
            return None;
        };
        while !self.phase.is_over() {
            let is_decided = cluster.checker().wait_until(Instant::now() + HEARTBEAT, |history| {
                let highest = history.applied.highest();
                highest >= id.index || history.applied.term_at(highest) > Some(id.term)
            });
            if is_decided {
                let term = cluster.checker().ask(|history| history.applied.term_at(id.index));
                return (term == Some(id.term)).then_some(KvOutput::Done);
            }
        }
        None
    }

    fn try_get(&mut self, key: &str) -> Option<KvOutput> {
        let cluster = &self.cluster;
        let anybody = ServerId(self.rng.random_range(0..cluster.len()));
        // Several servers may believe that they are the leader. The one with the lowest term is the most likely to
        // return a stale read index, so ask that server half of the time.
        let leader = cluster.leaders().first().map(|(_, leader)| *leader);
        let server = leader.filter(|_| self.rng.random_bool(0.5)).unwrap_or(anybody);
        let index = cluster.read_within(server, TIMEOUT).ok()??;
        cluster.wait_until_applied(server, index, HEARTBEAT);
        let value = cluster.value_at(server, index, key)?;
        if !value.is_empty() {
            self.are_served.store(true, Ordering::Relaxed);
            cluster.witness(CLIENTS_SERVED);
        }
        Some(KvOutput::value(value.as_str()))
    }
}
