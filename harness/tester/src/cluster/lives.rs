//! The lives of servers: how they are booted, crashed and restarted. A server has one life at a time.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use labrpc::ClientEnd;
use labrt::channel;
use labrt::node::Node;
use labrt::time::{self, Duration};
use raftapi::harness::Disk as _;
use raftapi::{Persister, ServerId};

use super::standing::{ServerSet, Told};
use super::{Cluster, ServiceKind, Shared};
use crate::choices::Verb;
use crate::fault::Fault;
use crate::service::Service;
use crate::system::{KvServer, RaftServer};
use crate::task;
use crate::topic;

/// How often a task checks whether it is its turn.
const TURN: Duration = Duration::from_micros(100);

/// Ensures that only one task at a time crashes or starts a server. Otherwise two tasks that restart it at
/// the same time would both begin a new life. This is not a lock of the simulation, because acquiring
/// it must not be a step of the run, unless another task holds it.
pub(super) struct Lives {
    changing: ServerSet,
    latest: parking_lot::Mutex<Vec<Option<Node>>>,
}

impl Lives {
    pub(super) fn new(servers: usize) -> Lives {
        let latest = parking_lot::Mutex::new(vec![None; servers]);
        Lives { changing: ServerSet::default(), latest }
    }

    /// Waits until no other task is crashing or starting this server, and keeps others from doing so until
    /// the result is dropped.
    fn change(&self, server: ServerId) -> Change<'_> {
        while self.changing.set(server, true) {
            time::sleep(TURN);
        }
        Change { lives: self, server }
    }

    /// Records that a new life begins on this node. The latest one must have ended.
    fn begin(&self, server: ServerId, node: &Node) {
        let latest = self.latest.lock()[server.0].replace(node.clone());
        let has_ended = latest.is_none_or(|node| !node.is_alive());
        assert!(has_ended, "{server} is started while it runs");
    }
}

/// The exclusive right to crash or start a server.
struct Change<'a> {
    lives: &'a Lives,
    server: ServerId,
}

impl Drop for Change<'_> {
    fn drop(&mut self) {
        self.lives.changing.set(self.server, false);
    }
}

/// One life of a server, from a start to the next crash.
pub struct Incarnation {
    /// The node on which it runs.
    pub node: Node,
    pub(crate) raft: Arc<dyn RaftServer>,
    /// In Lab 4, the service on its Raft.
    kv: Option<Arc<dyn KvServer>>,
}

impl Incarnation {
    fn kill(&self) {
        match &self.kv {
            Some(kv) => kv.kill(),
            None => self.raft.kill(),
        }
    }
}

impl Cluster {
    /// Crashes a server: its links go down, its tasks stop wherever they are, and what it has not saved is
    /// lost. Does nothing to a server that is down.
    pub fn crash(&self, server: ServerId) {
        let Shared { running, skipped_crashes, .. } = &*self.shared;
        if skipped_crashes.has(server) {
            return;
        }
        if running.has(server) && !self.choices().fault(Verb::Crash, || server.to_string()) {
            skipped_crashes.set(server, true);
            self.shared.servers.lock()[server.0].told = Told { up: false, connected: false };
            return;
        }
        let _turn = self.shared.lives.change(server);
        if !Fault::Crash.is_dead() {
            self.end(server);
        }
    }

    /// Crashes a server if it is up. The caller must hold its [`Change`].
    fn end(&self, server: ServerId) {
        let shared = &self.shared;
        {
            let entry = &mut shared.servers.lock()[server.0];
            entry.connected = false;
            entry.told = Told { up: false, connected: false };
        }
        // In this order the crash is a single instant for everyone else: nothing that the dying server
        // still sends leaves it, and nothing that it still saves reaches its next life.
        self.cut(server);
        shared.network.remove(&server.to_string());
        let dying = {
            let mut servers = shared.servers.lock();
            let entry = &mut servers[server.0];
            entry.persister = Arc::new(entry.persister.copy());
            entry.running.take()
        };
        let Some(dying) = dying else { return };
        shared.running.set(server, false);
        tracing::info!(target: topic::FAULT, "crash {server}");
        shared.checker.tell(|history, now| {
            history.applied.crashed(server);
            // A server that was held up may have shown a term for long without a chance to save it.
            if !self.relaxes_deadlines() {
                history.elections.crashed(server, now);
            }
            Ok(())
        });
        shared.recorder.crashes(server);
        // The API's `kill` is called, as in the Go tests, but the server is gone whatever that does.
        let _ = dying.node.run(|| dying.kill());
        dying.node.kill();
    }

    /// Only calls the API's `kill`, so the server has to end its own tasks.
    pub fn kill_by_its_api(&self, server: ServerId) {
        if let Some(running) = self.running(server) {
            tracing::info!(target: topic::TEST, "{server} is killed");
            self.recorder().killed(server);
            let _ = running.node.run(|| running.kill());
        }
    }

    /// Starts a server again from what it saved, after crashing it if it is up. It is not connected
    /// until [`connect`](Self::connect).
    pub fn restart(&self, server: ServerId) {
        self.restart_by(server, Verb::Restart);
    }

    pub(crate) fn restart_by(&self, server: ServerId, verb: Verb) {
        let never_crashed = self.shared.skipped_crashes.set(server, false);
        let is_fault = self.shared.running.has(server) && !never_crashed;
        if never_crashed || (is_fault && !self.choices().fault(verb, || server.to_string())) {
            self.shared.servers.lock()[server.0].told = Told { up: true, connected: false };
            return;
        }
        self.revive(server);
    }

    /// Starts a server again if it is down, unless another task is starting it at this moment.
    pub fn restart_if_down(&self, server: ServerId) {
        if self.shared.skipped_crashes.has(server) {
            self.restart(server);
        } else {
            self.revive_if(server, || !self.is_up(server));
        }
    }

    /// Restarts a server without recording a fault, because it has crashed already.
    pub fn revive(&self, server: ServerId) {
        self.revive_if(server, || true);
    }

    /// Restarts a server if `holds` returns `true` once no other task is crashing or starting it, and
    /// returns whether it did. Every life but the first begins here.
    pub fn revive_if(&self, server: ServerId, holds: impl FnOnce() -> bool) -> bool {
        let turn = self.shared.lives.change(server);
        if !holds() {
            return false;
        }
        self.end(server);
        tracing::info!(target: topic::FAULT, "restart {server}");
        let runs = self.boot(server);
        drop(turn);
        if runs {
            self.look(server);
        }
        true
    }

    pub(crate) fn restarts(&self) -> u64 {
        self.measures().lives.load(Ordering::Relaxed) - self.len() as u64
    }

    /// Starts a server, and returns whether it is running: a nemesis may crash it immediately. The caller
    /// must hold its [`Change`], except when the cluster starts.
    pub(super) fn boot(&self, server: ServerId) -> bool {
        let shared = &self.shared;
        let name = server.to_string();
        let node = Node::new(&name);
        shared.lives.begin(server, &node);
        let peers: Vec<ClientEnd> = self
            .servers()
            .map(|peer| shared.network.client_end(&node, &peer.to_string()))
            .collect();
        let persister = self.persister(server);
        let incarnation = node.incarnation();
        if let Some(hooks) = shared.hooks.get() {
            hooks.on_start(server, &node);
        }
        shared.recorder.started(server);
        self.measures().lives.fetch_add(1, Ordering::Relaxed);
        shared.checker.tell(|history, now| {
            history.elections.started(server, incarnation);
            match shared.setup.service {
                ServiceKind::Tester { .. } => {
                    let snapshot = persister.read_snapshot();
                    history.applied.started(server, incarnation, &snapshot, now)
                }
                ServiceKind::Kv { .. } => Ok(()),
            }
        });
        let started = node.run(|| match shared.setup.service {
            ServiceKind::Tester { snapshots } => {
                let raft = self.boot_raft(server, &node, peers, persister, snapshots);
                let service = raft.service();
                (raft, None, service)
            }
            ServiceKind::Kv { max_raft_state } => {
                let kv = (shared.setup.system.kv)(peers, server.0, persister, max_raft_state);
                let service = kv.service();
                (kv.raft(), Some(kv), service)
            }
        });
        // A server may save something when it starts, and a nemesis may crash it at that moment.
        let Ok((raft, kv, service)) = started else { return false };
        shared.recorder.runs(server, &node, Arc::clone(&raft));
        shared.network.serve(&node, service);
        {
            let entry = &mut shared.servers.lock()[server.0];
            entry.running = Some(Arc::new(Incarnation { node, raft, kv }));
            entry.told.up = true;
        }
        shared.running.set(server, true);
        shared.new.set(server, true);
        true
    }

    /// Starts a Raft with the tester's own service on it. Must be called on the server's node.
    fn boot_raft(
        &self,
        server: ServerId,
        node: &Node,
        peers: Vec<ClientEnd>,
        persister: Arc<Persister>,
        takes_snapshots: bool,
    ) -> Arc<dyn RaftServer> {
        let shared = &self.shared;
        // Unbuffered, as in the Go tests: a Raft that holds its lock while it sends blocks.
        let (apply, applies) = channel::bounded(0);
        let raft = (shared.setup.system.raft)(peers, server.0, Arc::clone(&persister), apply);
        let service = Service {
            server,
            node: node.clone(),
            tester: shared.tester.clone(),
            raft: Arc::clone(&raft),
            persister,
            checker: Arc::clone(&shared.checker),
            recorder: shared.recorder.clone(),
            stalls: Arc::clone(&shared.stalls),
            takes_snapshots,
            hooks: Arc::clone(&shared.hooks),
        };
        task::start("service", move || service.run(&applies));
        raft
    }

    /// Returns the current incarnation of a server, or `None` if it is down.
    pub fn running(&self, server: ServerId) -> Option<Arc<Incarnation>> {
        self.shared.servers.lock()[server.0].running.clone()
    }

    /// Like [`running`](Self::running), but returns `None` during a [pause](Self::pause), when a call would block.
    pub(super) fn awake(&self, server: ServerId) -> Option<Arc<Incarnation>> {
        self.running(server).filter(|_| !self.shared.paused.has(server))
    }

    /// Returns what this server has saved: its next life starts from this if it crashes now.
    pub fn persister(&self, server: ServerId) -> Arc<Persister> {
        Arc::clone(&self.shared.servers.lock()[server.0].persister)
    }

    /// Returns the node of this server, which must be up.
    pub fn node(&self, server: ServerId) -> Node {
        self.running(server).expect("the test relies on its being up").node.clone()
    }
}
