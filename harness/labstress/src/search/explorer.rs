//! Injects the faults of a search or a hunt into a run.
//!
//! At each event, such as a message or a save, the explorer *offers choices*: it lists the faults that could be
//! injected there. If the run is set up to force one of them at that event, the explorer injects it.

use std::sync::Arc;

use labgob::Bytes;
use labrpc::{Decision, MessageKind, NetEvent, NetEventKind, Outgoing};
use labrt::channel::{self, Sender};
use labrt::node::Node;
use labrt::rand::stream;
use labrt::sim::{self, Gap};
use labrt::time::{self, Duration};
use labtester::cluster::{Cluster, WeakCluster};
use labtester::coverage::Coverage;
use labtester::forced::{Choice, LATE, Point, Position, Trigger};
use labtester::nemesis::{self, server};
use labtester::service::Hooks;
use labtester::{Purpose, task, topic};
use parking_lot::Mutex;
use raftapi::harness::Disk as _;
use raftapi::{EntryId, LogIndex, Persister, ServerId};

use super::scope::{self, Scope};
use super::shape;
use super::state::{Message, RunState, Sent, Server, hash_of};
use crate::faults::durability::try_disks;

/// The cluster counts as quiet after this long without a new message, disk change or applied entry.
const QUIET: Duration = Duration::from_millis(250);

/// The longest wait for the cluster to become quiet. Timing out is not a failure, because the scenario checks at its
/// end that the cluster has recovered.
const PATIENCE: Duration = Duration::from_secs(8);

/// How long a preempted task sleeps: several round trips on a fast network.
const PREEMPTED: Duration = Duration::from_millis(3);

#[derive(Clone)]
pub(super) struct Explorer {
    scope: Scope,
    cluster: WeakCluster,
    run: Arc<Mutex<RunState>>,
    /// The channel to the task that restarts servers. Each message holds a crashed server and the choice that caused
    /// the crash (`Crash` or `Restart`).
    crashed: Sender<(ServerId, Choice)>,
}

impl Explorer {
    /// Creates an explorer and hooks it into `cluster`. From then on, faults can be forced at the cluster's events.
    pub(super) fn begin(cluster: &Cluster, scope: Scope) -> Explorer {
        cluster.fail_on_views();
        let (crashed, next) = channel::unbounded();
        let run =
            RunState { servers: vec![Server::default(); cluster.len()], ..RunState::default() };
        let explorer = Explorer {
            scope,
            cluster: cluster.downgrade(),
            run: Arc::new(Mutex::new(run)),
            crashed,
        };
        let (acting, on) = (explorer.clone(), cluster.clone());
        task::start("search", move || {
            for (victim, choice) in next {
                acting.follow_up(&on, victim, choice);
            }
        });
        let judge = explorer.clone();
        cluster.network().intercept(move |message| judge.sends(message));
        let watcher = explorer.clone();
        cluster.network().observe(move |event| watcher.sees(event));
        for server in cluster.servers() {
            let saver = explorer.clone();
            cluster.persister(server).on_save(move |disk| saver.saves(server, disk));
        }
        if !matches!(explorer.scope, Scope::Search { preempts: false }) {
            let preempting = explorer.clone();
            sim::at_gaps(crate::PREEMPTED_SOURCES, move |gap| preempting.is_at(gap));
        }
        cluster.set_hooks(Box::new(explorer.clone()));
        explorer
    }

    /// Stops forcing faults. Servers whose incoming requests were being dropped (`Choice::Deafen`) receive them again.
    pub(super) fn end(&self) {
        let mut run = self.run.lock();
        run.over = true;
        run.servers.iter_mut().for_each(|server| server.deaf = None);
    }

    /// Returns the time of the last forced choice, or the end of the last outage if that is later.
    pub(super) fn disturbed_until(&self) -> Duration {
        let run = self.run.lock();
        run.outages.end().unwrap_or_default().max(run.forced_at)
    }

    pub(super) fn gives(&self) {
        self.run.lock().given += 1;
    }

    /// Waits until there is a leader and the cluster is quiet, or until [`PATIENCE`] has elapsed.
    pub(super) fn quiet(&self, cluster: &Cluster) {
        const LOOK: Duration = Duration::from_millis(50);
        let deadline = sim::elapsed() + PATIENCE;
        while sim::elapsed() < deadline {
            time::sleep(LOOK);
            let is_quiet = {
                let run = self.run.lock();
                run.last_change_at + QUIET <= sim::elapsed()
                    && run.servers.iter().all(|server| server.deaf.is_none())
            };
            if is_quiet && cluster.leader_now().is_some() {
                return;
            }
        }
    }

    pub(super) fn bring_back(&self, cluster: &Cluster) {
        let down = self.run.lock().down.take();
        if let Some(server) = down {
            cluster.revive(server);
            cluster.connect(server);
        }
    }

    /// Completes a forced crash. For `Restart`, the victim restarts immediately. For `Crash`, it stays down, and any
    /// server that was already down restarts instead.
    fn follow_up(&self, cluster: &Cluster, victim: ServerId, choice: Choice) {
        if choice == Choice::Restart {
            cluster.revive(victim);
            cluster.connect(victim);
            return;
        }
        cluster.crash(victim);
        self.bring_back(cluster);
        self.run.lock().down = Some(victim);
    }

    /// Decides what happens to a message that is about to be sent. Between servers, a fault can be forced only on a
    /// *new* message, not on a repeat of the previous one (see `RunState::record_message`).
    fn sends(&self, message: &Outgoing<'_>) -> Decision {
        let Outgoing { kind, method, bytes, .. } = *message;
        let (Some(from), Some(to)) = (server(message.from), server(message.to)) else {
            return self.sends_for_client(message);
        };
        let purpose = self.cluster.upgrade().map(|cluster| cluster.purpose(method));
        let sent = Sent { from, to, kind, method, hash: hash_of(bytes) };

        let mut run = self.run.lock();
        run.leaving = None;
        if run.over {
            return Decision::Default;
        }
        // `Choice::Deafen` drops all requests to a server, so that the server times out. Stop dropping them once the
        // server starts an election.
        if kind == MessageKind::Request && purpose == Some(Purpose::Vote) {
            run.servers[from.0].deaf = None;
        }
        let is_new = run.record_message(&sent) && run.down != Some(to);
        let blocked = run.blocking_fault(&sent, sim::elapsed());
        if !is_new {
            return blocked.unwrap_or(Decision::Default);
        }

        let what = Trigger::Message { kind, method, from, to };
        // Offer no choice for a message that an earlier choice already blocks.
        if let Some(decision) = blocked {
            if let Some(cluster) = self.cluster.upgrade().filter(|_| self.scope.is_hunt()) {
                self.scope.observe(&cluster, what, &mut run);
            }
            if decision != Decision::Lost {
                run.track_in_flight(&sent, decision);
            }
            return decision;
        }
        drop(run);

        let decision = decide(what, self.offer(what));
        self.run.lock().track_in_flight(&sent, decision);
        decision
    }

    /// Like [`sends`](Self::sends), but for a message between a client and a server. Offers a choice only if that
    /// server is a leader.
    fn sends_for_client(&self, message: &Outgoing<'_>) -> Decision {
        let leads = |server: &ServerId| self.run.lock().servers[server.0].leads;
        let Some(server) = server(message.from).or(server(message.to)).filter(leads) else {
            return Decision::Default;
        };
        let what = Trigger::Client { kind: message.kind, server };
        decide(what, self.offer(what))
    }

    /// Tracks the messages that are in flight, except for repeats of earlier ones. When a tracked reply is delivered,
    /// a fault can be forced on the server that sent it.
    fn sees(&self, event: &NetEvent<'_>) {
        let message = {
            let mut run = self.run.lock();
            match event.kind {
                NetEventKind::RequestDuplicated
                | NetEventKind::RequestLate
                | NetEventKind::ReplyLate => return,
                NetEventKind::RequestSent | NetEventKind::ReplySent => {
                    if let Some(message) = run.leaving.take() {
                        run.flying.insert(event.call, message);
                    }
                    return;
                }
                _ => run.flying.remove(&event.call),
            }
        };
        let Some(message) = message else { return };
        if let NetEventKind::RequestDelivered | NetEventKind::ReplyDelivered = event.kind {
            self.run.lock().servers[message.to.0].received = Some(message);
        }
        if event.kind == NetEventKind::ReplyDelivered
            && let (Some(caller), Some(replier)) = (server(event.from), server(event.to))
        {
            let what = Trigger::Answered { server: replier, caller, method: event.method };
            if let Some(choice @ (Choice::Crash | Choice::Restart)) = self.offer(what) {
                self.crash_now(replier, choice);
            }
        }
    }

    /// Offers a choice if a save has changed the contents of a server's disk. Runs in the task that made the save.
    fn saves(&self, server: ServerId, disk: &Persister) {
        if self.run.lock().over {
            return;
        }
        let hash = hash_of(&disk.read_raft_state()) ^ hash_of(&disk.read_snapshot()).rotate_left(1);
        let times = {
            let server = &mut self.run.lock().servers[server.0];
            if server.disk == hash {
                return;
            }
            server.disk = hash;
            server.changes += 1;
            server.changes
        };
        if let Some(choice @ (Choice::Crash | Choice::Restart)) =
            self.offer(Trigger::Saved { server, times })
        {
            self.crash_here(server, choice);
        }
    }

    /// Called when the running task is between two critical sections. Offers a choice that preempts the task at this
    /// point. The choice is offered only if the server's state could change while the task is preempted.
    fn is_at(&self, gap: Gap) {
        let mut run = self.run.lock();
        if run.over || run.last_change_at + PREEMPTED < sim::elapsed() {
            return;
        }
        let Some(server) = server(&Node::current().name()) else { return };
        let is_pending = |message: &Message| {
            (message.to, message.kind, message.is_late) == (server, MessageKind::Request, false)
        };
        let matters = self.scope.is_hunt() || run.flying.values().any(is_pending);
        if matters && !run.gaps.contains(&(server, gap)) {
            run.gaps.push((server, gap));
            drop(run);
            if self.offer(Trigger::Gap { server, gap }).is_some() {
                time::sleep(PREEMPTED);
            }
        }
    }

    /// Lists the faults (choices) that are possible at an event. If this run forces one of them at the event, returns
    /// that fault.
    ///
    /// If that fault affects the running task or the current message, the caller must inject it. This method injects
    /// all other faults itself.
    fn offer(&self, what: Trigger) -> Option<Choice> {
        let cluster = self.cluster.upgrade()?;
        let mut run = self.run.lock();
        if run.over {
            return None;
        }
        self.scope.observe(&cluster, what, &mut run);
        let at = sim::elapsed();
        run.outages.expire(at);
        run.points += 1;
        if !matches!(what, Trigger::Gap { .. }) {
            run.last_change_at = at;
            run.gaps.clear();
        }
        let choices = self.scope.choices(what, &run);
        let chosen = cluster.choices().forced(run.points).filter(|choice| choices.contains(choice));
        let state = if self.scope.is_hunt() { run.outline(what) } else { run.exact(what) };
        if let Some(choice) = chosen.filter(|choice| *choice != Choice::CheckDisks) {
            run.forced_at = at;
            run.outages.choose(choice, what, at);
        }
        let RunState { servers, shape, .. } = &mut *run;
        let shape = *shape.get_or_insert_with(|| shape::of(servers));
        match (chosen, what) {
            (Some(Choice::Deafen), Trigger::Message { to, .. }) => servers[to.0].deaf = Some(at),
            (Some(Choice::Propose), _) => self.scope.propose(),
            _ => {}
        }
        drop(run);
        let point = Point { at, what, choices, chosen, state, shape };
        if chosen.is_some() {
            tracing::info!(target: topic::FAULT, "{point}");
        }
        cluster.choices().met(point);
        chosen
    }

    /// Crashes `victim` at the point of this call. The running task must belong to `victim`.
    fn crash_here(&self, victim: ServerId, choice: Choice) {
        self.forget(victim);
        let crashed = self.crashed.clone();
        nemesis::crash_here(move |_| {
            let _ = crashed.send((victim, choice));
        });
    }

    /// Crashes a server at this instant, whichever task is running.
    fn crash_now(&self, victim: ServerId, choice: Choice) {
        let Some(cluster) = self.cluster.upgrade() else { return };
        let explorer = self.clone();
        cluster.crash_now(victim, move |_| {
            explorer.forget(victim);
            let _ = explorer.crashed.send((victim, choice));
        });
    }

    fn forget(&self, victim: ServerId) {
        let run = &mut *self.run.lock();
        let Server { disk, changes, log, .. } = std::mem::take(&mut run.servers[victim.0]);
        run.servers[victim.0] = Server { disk, changes, log, ..Server::default() };
        run.shape = None;
    }
}

impl Hooks for Explorer {
    fn on_apply(&self, server: ServerId, id: EntryId, command: &Bytes) {
        self.run.lock().servers[server.0].applied = id;
        let what =
            Trigger::Applied { server, id: Position { epoch: id.term.0, index: id.index.0 } };
        match self.offer(what) {
            Some(choice @ (Choice::Crash | Choice::Restart)) => self.crash_here(server, choice),
            Some(Choice::Stall) => time::sleep(scope::lag(what)),
            Some(Choice::CheckDisks) => {
                let Some(cluster) = self.cluster.upgrade() else { return };
                try_disks(&cluster, &Coverage::of(&[]), server, id, command, stream("hunt/disks"));
            }
            None if self.scope.is_hunt() && !self.run.lock().over => {
                scope::execute(server, id.index);
            }
            _ => {}
        }
    }

    fn takes_snapshot_at(&self, server: ServerId, index: LogIndex) -> bool {
        index.0.is_multiple_of(scope::snapshot_interval(server))
    }
}

fn decide(message: Trigger, chosen: Option<Choice>) -> Decision {
    match chosen {
        Some(Choice::Lose | Choice::Deafen | Choice::Cut) => Decision::Lost,
        Some(Choice::Delay) => Decision::Late(LATE),
        Some(Choice::Hold) => Decision::Late(scope::outage(message)),
        Some(Choice::Lag) => Decision::Late(scope::lag(message)),
        _ => Decision::Default,
    }
}
