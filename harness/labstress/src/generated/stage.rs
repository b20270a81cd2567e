//! The state that all scenes of a run share, and their common operations: partitions, restarts and writes.

use labrpc::DelayRange;
use labrt::rand::Rng;
use labrt::sim;
use labrt::time::Duration;
use labtester::Cluster;
use labtester::cluster::LinkConditions;
use labtester::expect::PROGRESS;
use raftapi::ServerId;
use rand::RngExt as _;

use super::chain::Requests;
use super::interruption::Majorities;
use super::links::{deliver_early, links};
use super::setting::{Cuts, Setting};
use crate::faults::injector::{FaultInjector, Traps};

/// A period that is longer than the election timeout of nearly every solution. If a solution's timeout is longer still,
/// a scene that waits this long for an election simply has no effect.
pub(super) const TIMEOUT: Duration = Duration::from_millis(1300);

/// The workload of a run: commands in Lab 3, client operations in Lab 4.
pub trait Load {
    /// Submits `count` commands to a server without waiting for them.
    fn give(&mut self, server: ServerId, count: u64, rng: &mut Rng);

    /// Waits up to `patience` for the most recently submitted work to complete.
    fn wait(&mut self, patience: Duration);

    /// Makes a server execute a write, and drops the reply. The client cannot retry the write until
    /// [`release`](Self::release) is called.
    fn lose_reply(&mut self, _server: ServerId, _rng: &mut Rng) {}

    /// Reconnects all waiting clients to all servers.
    fn release(&mut self) {}

    /// Submits a command to the leader and waits briefly for it. In Lab 4, also reads every key.
    fn ask(&mut self, leader: ServerId, rng: &mut Rng) {
        self.give(leader, 1, rng);
        self.wait(TIMEOUT);
    }

    /// Stops any faults that the workload itself injects.
    fn end_faults(&mut self) {}

    /// Checks that `servers` can complete new work. The caller must pass a majority, and must already have ended all
    /// faults on those servers.
    fn expect_progress(&mut self, servers: &[ServerId], rng: &mut Rng);
}

/// The cluster, the workload and the other state that all scenes of a run share.
pub(super) struct Stage {
    pub(super) cluster: Cluster,
    pub(super) injector: FaultInjector,
    pub(super) setting: Setting,
    pub(super) load: Box<dyn Load>,
    /// The guard for the links that are currently cut. A cut link loses or delays its messages. Dropping the guard
    /// restores the links.
    pub(super) cut: Option<LinkConditions>,
    /// The leaders elected so far, one per `Scene::Reign`, oldest first.
    pub(super) reigns: Vec<ServerId>,
    /// The servers that the last leader in `reigns` was able to reach.
    pub(super) informed: Vec<ServerId>,
}

impl Stage {
    pub(super) fn all(&self) -> Vec<ServerId> {
        self.cluster.servers().collect()
    }

    pub(super) fn majority(&self) -> usize {
        self.cluster.quorum().needed()
    }

    /// Returns the longest possible round-trip time, assuming that neither the request nor the reply is late.
    pub(super) fn round_trip(&self) -> Duration {
        2 * self.setting.environment.conditions.delay.max
    }

    /// Returns every server that believes it is the leader.
    pub(super) fn leaders(&self) -> Vec<ServerId> {
        self.cluster.servers().filter(|server| self.cluster.leads(*server)).collect()
    }

    /// Connects these servers to each other, and isolates each of the others.
    pub(super) fn link_only(&mut self, group: &[ServerId]) {
        self.partition(|server| if group.contains(&server) { 0 } else { 1 + server.0 });
    }

    /// Partitions the servers into two sides: `group`, and all the others.
    pub(super) fn split_off(&mut self, group: &[ServerId]) {
        self.partition(|server| usize::from(group.contains(&server)));
    }

    fn partition(&mut self, side_of: impl Fn(ServerId) -> usize) {
        if self.setting.cuts != Cuts::Hard {
            return self.cut_links(|from, to| side_of(from) != side_of(to));
        }
        self.cut = None;
        self.cluster.partition(side_of);
    }

    /// Cuts each link for which `is_cut(from, to)` is `true`, and restores all other links.
    pub(super) fn cut_links(&mut self, is_cut: impl Fn(ServerId, ServerId) -> bool) {
        self.cut_links_with(self.setting.cuts, is_cut);
    }

    pub(super) fn cut_links_with(
        &mut self,
        cuts: Cuts,
        is_cut: impl Fn(ServerId, ServerId) -> bool,
    ) {
        let links = links(&self.cluster, is_cut);
        self.cut = None; // dropping the old cut restores its links, so do that before making the new one
        self.cut = (!links.is_empty()).then(|| match cuts {
            Cuts::Slow => self.cluster.hold_back_messages_on(links, DelayRange::millis(500, 3000)),
            Cuts::Hard | Cuts::Lossy => self.cluster.lose_messages_on(links),
        });
        if self.setting.cuts == Cuts::Hard {
            self.cluster.heal();
        }
    }

    /// Immediately delivers each delayed message for which `arrives(from, to)` is `true`.
    pub(super) fn deliver_early(&self, mut arrives: impl FnMut(ServerId, ServerId) -> bool) {
        deliver_early(&self.cluster, |_, from, to| arrives(from, to));
    }

    /// Restores all links, and starts all servers.
    pub(super) fn heal(&mut self) {
        self.bring_up(&self.all());
        self.cut = None;
        self.cluster.heal();
    }

    /// Restarts any of these servers that are down.
    pub(super) fn bring_up(&self, servers: &[ServerId]) {
        for &server in servers.iter().filter(|server| !self.cluster.is_up(**server)) {
            self.cluster.bring_up(server);
        }
    }

    /// With the given probability, crashes `server` and restarts it. Does nothing if this part of the lab has no
    /// crashes. Returns whether the server was restarted.
    pub(super) fn maybe_restart(&self, server: ServerId, probability: f64, rng: &mut Rng) -> bool {
        let restarts = rng.random_bool(probability) && self.setting.part.has_crashes();
        if restarts {
            self.cluster.reboot(server);
        }
        restarts
    }

    /// Lets the cluster idle for `length`, which may be minutes. If the servers flood the network, this fails the run
    /// early, because simulating the rest of the flood would only waste time.
    pub(super) fn wait_without_load(&self, length: Duration) {
        const WINDOW: Duration = Duration::from_secs(10);
        let cluster = &self.cluster;
        let end = sim::elapsed() + length;
        // Skip the flood check during the first `WINDOW`, because the most recent commands may still be in flight.
        cluster.sleep(WINDOW.min(length));
        while sim::elapsed() + WINDOW < end {
            let since = sim::elapsed();
            cluster.sleep(WINDOW);
            cluster.expect_no_flood_since(since);
        }
        cluster.sleep(end.saturating_sub(sim::elapsed()));
    }

    /// Submits `count` commands to the leader of the servers in `among`, and waits briefly for them to commit. Does
    /// nothing if no leader is elected in time.
    pub(super) fn write(&mut self, among: &[ServerId], count: u64, rng: &mut Rng) {
        if count == 0 || among.len() < self.majority() {
            return;
        }
        let Some(leader) = self.elect(among) else { return };
        self.load.give(leader, count, rng);
        self.load.wait(TIMEOUT / 2 + 4 * self.round_trip() * u32::try_from(count).unwrap_or(0));
    }
}

impl Requests for Stage {
    fn give(&mut self, leader: ServerId, rng: &mut Rng) {
        self.load.give(leader, 1, rng);
    }

    fn visit(&mut self, server: ServerId, rng: &mut Rng) {
        if rng.random_bool(0.4) {
            self.load.give(server, 1, rng);
        }
    }

    fn promote(&mut self, server: ServerId) {
        self.force_election(server, &self.all());
    }

    fn await_leader(&self, among: &[ServerId], patience: Duration) -> Option<ServerId> {
        self.wait_for_leader(among, patience)
    }
}

impl Majorities for Stage {
    fn can_decide(&self, servers: &[ServerId]) -> bool {
        servers.len() >= self.majority()
    }

    fn protects_leaders(&self) -> bool {
        false
    }

    fn command(&mut self, leader: ServerId, rng: &mut Rng) {
        self.load.give(leader, 1, rng);
    }

    fn request(&mut self, leader: ServerId, _: &[ServerId], rng: &mut Rng) {
        self.command(leader, rng);
    }

    fn expect_commit(&mut self, majority: &[ServerId]) {
        let cluster = &self.cluster;
        if self.setting.kind.is_calm() && self.setting.part.has_commands() {
            cluster.group().split_off(majority);
            cluster.expect_agreement_on(&cluster.command(), 1, PROGRESS + cluster.repairs());
            cluster.heal();
        }
    }

    fn traps(&self) -> Option<Traps> {
        self.injector.traps(self.setting.part.trapped_wakeups())
    }
}
