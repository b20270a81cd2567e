//! Slow saves, and crashes at an exact instant: during or after a save, or when a message is sent or arrives.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use labrpc::NetEventKind;
use labrt::node::Node;
use labrt::rand::stream;
use labrt::time::{self, Duration};
use labrt::{event, sim};
use labtester::choices::Verb;
use labtester::cluster::Cluster;
use labtester::coverage::Situation;
use labtester::fault;
use labtester::nemesis::{self, server};
use labtester::topic;
use raftapi::harness::Disk as _;
use raftapi::{ServerId, Term};
use rand::RngExt as _;

use super::{FaultInjector, Shared};
use crate::faults::environment::SLOW_SAVE;

/// Two saves belong to the same step of a server if they are at most this far apart. No message arrives this quickly.
pub(super) const ONE_STEP: Duration = Duration::from_micros(50);

/// Follow-up work that is handed to a tester task, because the code that injects a fault must not block.
pub(super) enum Order {
    Restart(ServerId),
    CutOff(ServerId, Duration),
    /// Submits a command to the leader while a server's task is paused. The command then races with that task.
    Propose,
    /// Picks a majority that includes this server. Checks that the majority still has the last applied entry on disk.
    TryDisks(ServerId),
}

/// Logs the moment at which `server` is about to crash, such as "at a save". The crash itself gets a separate log line.
fn announce(server: ServerId, met: Situation) {
    let moment = match met {
        Situation::CrashesAtSave => "at a save",
        Situation::CrashesInSave => "before a slow save is done",
        Situation::CrashesAtSend => "as it sends a message",
        Situation::CrashesAtReply | Situation::CrashesAtVote => "as its reply arrives",
        Situation::CrashesAtApply => "before its service has applied a command",
        Situation::CrashesAtInstall => "before its service has installed a snapshot",
        Situation::CrashesAtFirstApply => "right after it is the first to apply an entry",
        _ => return,
    };
    tracing::info!(target: topic::FAULT, "{server} will crash {moment}");
}

impl Shared {
    /// Crashes `server` inside this call, and restarts the server immediately. The calling task must belong to
    /// `server`.
    pub(super) fn crash_here(&self, server: ServerId, met: Situation) {
        announce(server, met);
        nemesis::crash_here(self.restart(server, met));
    }

    /// Crashes `server` at this instant, whichever task is running, and restarts it immediately.
    pub(super) fn crash_now(&self, cluster: &Cluster, server: ServerId, met: Situation) {
        announce(server, met);
        cluster.crash_now(server, self.restart(server, met));
    }

    fn try_disks_soon(&self, server: ServerId) {
        let orders = self.orders.clone();
        event::after(Duration::ZERO, move || _ = orders.send(Order::TryDisks(server)));
    }

    /// Returns the callback to run after an attempt to crash `server`. Its argument is `true` if the server did crash.
    /// The callback counts the crash for coverage, and asks a tester task to restart the server.
    fn restart(&self, server: ServerId, met: Situation) -> impl FnOnce(bool) + Send + 'static {
        let (orders, coverage) = (self.orders.clone(), Arc::clone(&self.coverage));
        move |crashed| {
            coverage.record(met, u64::from(crashed));
            let _ = orders.send(Order::Restart(server));
        }
    }
}

impl FaultInjector {
    /// Sometimes delays a server's save, and may crash the server before anything is written.
    pub(super) fn slow_the_disk(&self, server: ServerId) {
        let slow_disk = self.shared.environment.chance(Situation::SlowDisk);
        let in_save = self.shared.environment.chance(Situation::CrashesInSave);
        if slow_disk == 0.0 {
            return;
        }
        let (shared, choices) = (Arc::clone(&self.shared), Arc::clone(self.cluster.choices()));
        let fate = stream(&format!("torture/the disk of {server}"));
        let saves = AtomicU64::new(0);
        self.cluster.persister(server).before_save(move |_| {
            let mut rng = fate.at(saves.fetch_add(1, Ordering::Relaxed));
            if !shared.is_over()
                && !fault::is_dead("SlowDisk")
                && rng.random_bool(slow_disk)
                && choices.fault(Verb::Pause, || format!("a task of {server}, at a save"))
            {
                time::sleep(SLOW_SAVE.mul_f64(rng.random()));
                shared.coverage.met(Situation::SlowDisk);
                if !shared.is_over()
                    && rng.random_bool(in_save)
                    && choices.fault(Verb::Strike, || format!("{server}, in a save"))
                {
                    shared.crash_here(server, Situation::CrashesInSave);
                }
            }
        });
    }

    /// Watches for saves that make the server's persisted state smaller. Such a save may drop entries that the server
    /// has acknowledged. After such a save, the tester picks a majority that includes this server, and checks that the
    /// majority still has the last applied entry on disk.
    pub(super) fn try_disks_that_shrink(&self, server: ServerId) {
        if self.shared.environment.disk_probe_chance == 0.0 {
            return;
        }
        let (shared, fate) =
            (Arc::clone(&self.shared), stream(&format!("torture/shrinking of {server}")));
        let last = parking_lot::Mutex::new((0, 0));
        self.cluster.persister(server).on_save(move |disk| {
            let (size, snapshots) = (disk.raft_state_size(), disk.snapshots());
            let (size_before, snapshots_before) =
                std::mem::replace(&mut *last.lock(), (size, snapshots));
            // Ignore a decrease of one or two bytes, because the server may only have cleared its vote. Saves that
            // include a new snapshot routinely make the state smaller, so check only a small sample of those saves.
            let is_suspect = size + 2 < size_before
                && (snapshots == snapshots_before || fate.at(disk.saves()).random_bool(0.03));
            if is_suspect {
                shared.try_disks_soon(server);
            }
        });
    }

    pub(super) fn crash_at_saves(&self, server: ServerId) {
        let crash = self.shared.environment.chance(Situation::CrashesAtSave);
        let slow = self.shared.environment.chance(Situation::SlowSaves);
        if crash == 0.0 && slow == 0.0 {
            return;
        }
        let (shared, choices) = (Arc::clone(&self.shared), Arc::clone(self.cluster.choices()));
        let fate = stream(&format!("torture/saves of {server}"));
        self.cluster.persister(server).on_save(move |disk| {
            if shared.is_over() {
                return;
            }
            let mut rng = fate.at(disk.saves());
            let (crashes, is_slow) = (rng.random_bool(crash), rng.random_bool(slow));
            if crashes && choices.fault(Verb::Strike, || format!("{server}, at a save")) {
                shared.crash_here(server, Situation::CrashesAtSave);
            } else if is_slow && choices.fault(Verb::Pause, || format!("{server}, at a save")) {
                let node = Node::current();
                if !fault::is_dead("SlowSaves") {
                    shared.coverage.met(Situation::SlowSaves);
                    node.pause();
                }
                event::after(SLOW_SAVE.mul_f64(rng.random()), move || node.resume());
            }
        });
    }

    /// Sometimes crashes a server between two saves that it makes back to back. If disk checks are enabled, this also
    /// checks the state that the first save left on disk.
    pub(super) fn crash_between_saves(&self, server: ServerId) {
        let probability = self.shared.environment.crash_between_saves;
        if probability == 0.0 {
            return;
        }
        let (shared, choices) = (Arc::clone(&self.shared), Arc::clone(self.cluster.choices()));
        let fate = stream(&format!("torture/second saves of {server}"));
        let (last, seconds) = (parking_lot::Mutex::new(None), AtomicU64::new(0));
        self.cluster.persister(server).before_save(move |_| {
            let now = sim::elapsed();
            if shared.is_over() || last.lock().replace(now).is_none_or(|at| at + ONE_STEP < now) {
                return;
            }
            // Some solutions save twice in most steps. To limit their crashes, make each pair of back-to-back saves
            // less likely to cause a crash than the previous pair.
            let n = seconds.fetch_add(1, Ordering::Relaxed);
            let mut rng = fate.at(n);
            if rng.random_range(0..n + 6) < 6
                && rng.random_bool(probability)
                && choices.fault(Verb::Strike, || format!("{server}, between two saves"))
            {
                if shared.environment.disk_probe_chance > 0.0 {
                    shared.try_disks_soon(server);
                }
                shared.crash_here(server, Situation::CrashesAtSave);
            }
        });
    }

    pub(super) fn crash_at_messages(&self) {
        let kinds = [Situation::CrashesAtSend, Situation::CrashesAtReply, Situation::CrashesAtVote];
        if kinds.iter().all(|what| self.shared.environment.chance(*what) == 0.0) {
            return;
        }
        let (cluster, shared) = (self.cluster.downgrade(), Arc::clone(&self.shared));
        let (sends, replies) =
            (stream("torture/crash at sends"), stream("torture/crash at replies"));
        // The term in which each server last replied.
        let terms = parking_lot::Mutex::new(vec![Term(0); self.cluster.len()]);
        self.cluster.network().observe(move |event| {
            if shared.is_over() {
                return;
            }
            let (name, fate, mut met) = match event.kind {
                NetEventKind::RequestSent => (event.from, sends, Situation::CrashesAtSend),
                NetEventKind::ReplyDelivered => (event.to, replies, Situation::CrashesAtReply),
                _ => return,
            };
            let Some(victim) = server(name) else { return };
            let Some(cluster) = cluster.upgrade() else { return };
            let mut probability = shared.environment.chance(met);
            let at_vote = shared.environment.chance(Situation::CrashesAtVote);
            if met == Situation::CrashesAtReply
                && at_vote > 0.0
                && let Some((term, _)) = cluster.observe_state(victim)
                && std::mem::replace(&mut terms.lock()[victim.0], term) < term
            {
                (probability, met) = (probability.max(at_vote), Situation::CrashesAtVote);
            }
            if fate.at(event.call).random_bool(probability)
                && cluster.choices().fault(Verb::Strike, || format!("{victim}, {met:?}"))
            {
                shared.crash_now(&cluster, victim, met);
            }
        });
    }

    pub(super) fn bring_back(&self, victim: ServerId) {
        let _turn = self.shared.turn.lock();
        let connected = self.cluster.is_connected(victim);
        let is_dead =
            || self.cluster.running(victim).is_some_and(|running| !running.node.is_alive());
        if self.cluster.revive_if(victim, is_dead) && connected {
            self.cluster.connect(victim);
        }
    }
}
