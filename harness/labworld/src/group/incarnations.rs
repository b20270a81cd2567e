//! Starting, crashing and restarting servers. Each start creates a new incarnation, and a server has at most one
//! incarnation at a time.

use std::any::Any;
use std::mem::{self, DropGuard};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use labdisk::harness::Disk as _;
use labdisk::{Persister, ServerId};
use labrpc::Service;
use labrt::dying::{drop_after_crash, drop_after_test, run_owned};
use labrt::event;
use labrt::node::Node;
use labrt::time::{self, Duration};

use super::standing::{Belief, ServerSet};
use super::{Env, Group, Running, Shared};
use crate::choices::Verb;
use crate::fault;
use crate::topic;

/// The polling interval of a task that is waiting for its turn to crash or start a server.
const TURN: Duration = Duration::from_micros(100);

/// How long a crash waits for the server's `kill` method before it stops the server's tasks. The wait is limited
/// because a `kill` that joins those tasks could take seconds, or never return.
const KILL_GRACE: Duration = Duration::from_millis(1);

/// Ensures that only one task at a time crashes or starts a server. Otherwise, two concurrent restarts would each
/// create an incarnation.
///
/// This is not a simulated lock, because acquiring it must not affect scheduling unless it is contended.
pub(super) struct Incarnations {
    changing: ServerSet,
    latest: parking_lot::Mutex<Vec<Option<Node>>>,
    /// The servers whose latest incarnation the group has not ended. Its node may have been killed all the same.
    unended: ServerSet,
    begun: AtomicU64,
    /// Crashed incarnations to whose server object the scenario still has a reference.
    crashed: parking_lot::Mutex<Vec<Incarnation>>,
}

impl Incarnations {
    pub(super) fn new(servers: usize) -> Incarnations {
        let latest = parking_lot::Mutex::new(vec![None; servers]);
        let (changing, unended, begun, crashed) = Default::default();
        Incarnations { changing, latest, unended, begun, crashed }
    }

    /// Waits until no other task is crashing or starting this server, and excludes other tasks until the returned guard
    /// is dropped.
    fn change(&self, server: ServerId) -> impl Drop {
        while self.changing.set(server, true) {
            time::sleep(TURN);
        }
        DropGuard::new(&self.changing, move |changing| _ = changing.set(server, false))
    }

    /// Records that a new incarnation starts on this node. The previous incarnation must have ended.
    fn begin(&self, server: ServerId, node: &Node) {
        let latest = self.latest.lock()[server.0].replace(node.clone());
        let has_ended = latest.is_none_or(|node| !node.is_alive());
        assert!(has_ended, "{server} is started while it runs; crash it first");
        self.unended.set(server, true);
        self.begun.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns `true` if the server's node was killed, even during startup, and no crash or restart has followed.
    pub(super) fn has_died(&self, server: ServerId) -> bool {
        self.unended.has(server)
            && self.latest.lock()[server.0].as_ref().is_some_and(|node| !node.is_alive())
    }

    /// Drops a crashed server's object once no one else refers to it. If the scenario dropped the last reference, the
    /// destructor would run as live code, and find the server's tasks gone.
    fn bury(&self, incarnation: Incarnation) {
        let mut crashed = self.crashed.lock();
        crashed.push(incarnation);
        let unused: Vec<_> =
            crashed.extract_if(.., |old| Arc::strong_count(&old.running) == 1).collect();
        drop(crashed);
        for Incarnation { node, running, .. } in unused {
            drop_after_crash(&node, running);
        }
    }
}

impl Drop for Shared {
    fn drop(&mut self) {
        let (servers, crashed) = (self.servers.get_mut(), self.incarnations.crashed.get_mut());
        drop_after_test((mem::take(servers), mem::take(crashed)));
    }
}

/// One incarnation of a server, from a start to the next crash.
#[derive(Clone)]
pub(super) struct Incarnation {
    node: Node,
    running: Arc<dyn Running>,
    /// The server's RPC handlers. A crash removes the handlers from the network before it cuts the server off from its
    /// disk. This extra reference keeps their destructors from running between those two steps.
    service: Service,
}

impl Incarnation {
    fn call_kill(&self) {
        // An error only means that the node is already dead.
        let running = Arc::clone(&self.running);
        let _ = run_owned(&self.node, move || running.kill());
    }
}

/// # Crashes and restarts
impl Group {
    /// Crashes a server: its links go down, its tasks stop wherever they are, and its unsaved state
    /// is lost. A server that is already down is unaffected.
    ///
    /// Client deadlines are suspended until [`World::settle`](crate::World::settle).
    pub fn crash(&self, server: ServerId) {
        self.world().disturb();
        let Shared { running, skipped_crashes, .. } = &*self.shared;
        if skipped_crashes.has(server) {
            return;
        }
        if running.has(server)
            && !self.world().choices().fault(Verb::Crash, || self.name_of(server).to_owned())
        {
            skipped_crashes.set(server, true);
            self.shared.servers.lock()[server.0].belief = Belief { up: false, connected: false };
            return;
        }
        let _turn = self.shared.incarnations.change(server);
        if !fault::is_dead("Crash") {
            self.end(server);
        }
    }

    /// Crashes a server if it is up. The caller must hold the server's [`Change`] guard.
    fn end(&self, server: ServerId) {
        let shared = &self.shared;
        shared.incarnations.unended.set(server, false);
        {
            let entry = &mut shared.servers.lock()[server.0];
            entry.connected = false;
            entry.belief = Belief { up: false, connected: false };
        }
        // Cutting off the network and the disk first makes the crash look instantaneous. Nothing that the dying server
        // sends from here on is delivered, and nothing that it saves reaches the next incarnation.
        self.cut(server);
        shared.world.network().remove(self.name_of(server));
        let dying = {
            let mut servers = shared.servers.lock();
            let entry = &mut servers[server.0];
            entry.persister = shared.world.add_disk(entry.persister.copy());
            entry.incarnation.take()
        };
        let Some(mut dying) = dying else { return };
        drop_after_crash(&dying.node, mem::take(&mut dying.service));
        shared.running.set(server, false);
        tracing::info!(target: topic::FAULT, "crash {}", self.name_of(server));
        shared.monitor.crashes(server);
        let node = dying.node.clone();
        event::after(KILL_GRACE, move || node.kill());
        dying.call_kill();
        dying.node.kill();
        shared.incarnations.bury(dying);
    }

    /// Calls the server's [`kill`](Running::kill) method without crashing the server. Does nothing if the server is
    /// down.
    ///
    /// Unlike [`crash`](Self::crash), this does not stop the server's tasks, so the server has to stop them itself.
    pub fn kill_by_its_api(&self, server: ServerId) {
        let incarnation = self.shared.servers.lock()[server.0].incarnation.clone();
        if let Some(incarnation) = incarnation {
            tracing::info!(target: topic::TEST, "{} is killed", self.name_of(server));
            self.shared.monitor.killed(server);
            incarnation.call_kill();
        }
    }

    /// Restarts a server from its saved state, crashing it first if it is up. It stays disconnected
    /// until you call [`connect`](Self::connect).
    pub fn restart(&self, server: ServerId) {
        self.restart_as(server, Verb::Restart);
    }

    /// Like [`restart`](Self::restart), but `verb` specifies the kind of fault. The restart counts as a fault only if
    /// the server is up. Shrinking may omit that fault.
    pub(super) fn restart_as(&self, server: ServerId, verb: Verb) {
        let never_crashed = self.shared.skipped_crashes.set(server, false);
        let is_fault = self.shared.running.has(server) && !never_crashed;
        if never_crashed
            || (is_fault && !self.world().choices().fault(verb, || self.name_of(server).to_owned()))
        {
            self.shared.servers.lock()[server.0].belief = Belief { up: true, connected: false };
            return;
        }
        self.revive(server);
    }

    /// Restarts a server if it is down and no other task is already restarting it.
    pub fn restart_if_down(&self, server: ServerId) {
        if self.shared.skipped_crashes.has(server) {
            self.restart(server);
        } else {
            self.revive_if(server, || !self.is_up(server));
        }
    }

    /// [Restarts](Self::restart) a server from its saved state, and connects it. If the server is up, it is crashed
    /// first.
    pub fn reboot(&self, server: ServerId) {
        self.restart(server);
        self.connect(server);
    }

    /// Restarts a server if it is down, and connects it. Unlike [`reboot`](Self::reboot), this does not crash a server
    /// that is up.
    pub fn bring_up(&self, server: ServerId) {
        self.restart_if_down(server);
        self.connect(server);
    }

    /// Like [`restart`](Self::restart), but does not count as a fault, so shrinking never omits it. Use this when the
    /// server's node was killed by a fault that has already been counted.
    #[doc(hidden)]
    pub fn revive(&self, server: ServerId) {
        self.revive_if(server, || true);
    }

    /// Waits until no other task is crashing or starting the server, then restarts it if `holds` returns `true`.
    /// Returns `true` if the server was restarted. All restarts go through this method.
    #[doc(hidden)]
    pub fn revive_if(&self, server: ServerId, holds: impl FnOnce() -> bool) -> bool {
        let turn = self.shared.incarnations.change(server);
        if !holds() {
            return false;
        }
        self.end(server);
        tracing::info!(target: topic::FAULT, "restart {}", self.name_of(server));
        let runs = self.boot(server);
        drop(turn);
        if runs {
            self.shared.monitor.is_up(server);
        }
        true
    }

    /// Returns `true` if a server has called [`exit`](labrt::node::exit). Such a server no longer
    /// responds, but counts as up until it is crashed or restarted.
    pub fn has_exited(&self, server: ServerId) -> bool {
        self.node_if_up(server).is_some_and(|node| !node.is_alive())
    }

    /// Returns the total number of restarts in this group.
    pub fn restarts(&self) -> u64 {
        self.shared.incarnations.begun.load(Ordering::Relaxed) - self.len() as u64
    }

    /// Starts a server. Returns `false` if a `Nemesis` crashed it again during startup. The caller must hold the
    /// server's [`Change`] guard, except when the group first starts.
    pub(super) fn boot(&self, server: ServerId) -> bool {
        let shared = &self.shared;
        let network = shared.world.network();
        let node = Node::new(self.name_of(server));
        shared.incarnations.begin(server, &node);
        let peers = shared.names.iter().map(|peer| network.client_end(&node, peer)).collect();
        let persister = self.persister(server);
        shared.world.measures().lives.fetch_add(1, Ordering::Relaxed);
        shared.monitor.starts(server, &node, &persister);

        let (program, env) =
            (Arc::clone(&shared.program), Env { me: server, node: node.clone(), peers, persister });
        let started = run_owned(&node, move || {
            let running = program.boot(env);
            let service = running.service();
            (running, service)
        });
        // Startup can be cut short: if the server saves its state while it starts, a `Nemesis` may crash it there.
        let Ok((running, service)) = started else { return false };

        shared.monitor.runs(server, &running);
        network.serve(&node, service.clone());
        {
            let entry = &mut shared.servers.lock()[server.0];
            entry.incarnation = Some(Incarnation { node, running, service });
            entry.belief.up = true;
        }
        shared.running.set(server, true);
        true
    }

    /// Returns the server object that the [`Program`](super::Program) created, or `None` if the
    /// server is down. Panics if the object is not a `T`.
    #[inline]
    pub fn running<T: Running>(&self, server: ServerId) -> Option<Arc<T>> {
        let running: Arc<dyn Any + Send + Sync> =
            self.shared.servers.lock()[server.0].incarnation.as_ref()?.running.clone();
        Some(
            running
                .downcast()
                .expect("wrong type `T`: check that the program starts servers of this type"),
        )
    }

    /// Returns the server's disk, which holds the state that it would restart from if it crashed
    /// now.
    pub fn persister(&self, server: ServerId) -> Arc<Persister> {
        Arc::clone(&self.shared.servers.lock()[server.0].persister)
    }

    /// Returns every server's [`persister`](Self::persister), all taken at the same instant.
    pub fn persisters(&self) -> Vec<Arc<Persister>> {
        self.shared.servers.lock().iter().map(|server| Arc::clone(&server.persister)).collect()
    }

    /// Returns the server's node. Panics if the server is down.
    pub fn node(&self, server: ServerId) -> Node {
        self.node_if_up(server).expect("the server is down, but the test relies on its being up")
    }

    /// Returns the server's node, or `None` if the server is down.
    pub fn node_if_up(&self, server: ServerId) -> Option<Node> {
        Some(self.shared.servers.lock()[server.0].incarnation.as_ref()?.node.clone())
    }
}
