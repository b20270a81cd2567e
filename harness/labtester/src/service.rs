//! The service that the tester runs on top of Raft in Lab 3. It receives and checks the entries that a server applies,
//! and takes snapshots.
//!
//! In tests that run a student's service instead, this module observes that service's apply channel.

use std::collections::BTreeMap;
use std::sync::Arc;

use labgob::Bytes;
use labrecord::raft::titles;
use labrt::channel::Receiver;
use labrt::event;
use labrt::node::Node;
use labrt::time::Duration;
use labworld::names;
use raftapi::{ApplyMsg, EntryId, LogIndex, Persister, ServerId, Term};
use raftext::Applied;

use crate::applied::as_own_entry;
use crate::cluster::{Cluster, ServiceKind, WeakCluster};
use crate::premises::SNAPSHOT_INSTALLED;
use crate::report::Failure;
use crate::requirements::{
    APPLIED_AGAIN, APPLIED_ONCE, APPLIED_TERM, PROMPT_SAVE, Requirement, SNAPSHOT_TERM,
};
use crate::system::RaftServer;
use crate::text::{at, command as show, span};

const SNAPSHOT_INTERVAL: u64 = 10;

/// Returns `true` if `server` takes a snapshot after applying `index`.
///
/// Snapshots are staggered so that the servers' logs start at different indexes: S0 takes them after 9, 19, 29, ..., S1
/// after 6, 16, 26, ..., and S2 after 3, 13, 23, .... In the Go tests, all servers use the same indexes.
#[must_use]
pub fn takes_snapshot_at(server: ServerId, index: LogIndex) -> bool {
    (index.0 + 1 + 3 * server.0 as u64).is_multiple_of(SNAPSHOT_INTERVAL)
}

/// How long a server may take to save a snapshot to its persister after `snapshot()` has returned.
pub(crate) const SNAPSHOT_SAVED_WITHIN: Duration = Duration::from_millis(100);

/// Callbacks through which a test reacts to servers starting and to services receiving messages.
pub trait Hooks: Send + Sync {
    /// Called when a server starts on a new node.
    fn on_start(&self, _server: ServerId, _node: &Node) {}

    /// Called when the tester first sees the leader of a term, usually before its first heartbeat has arrived.
    fn on_leader(&self, _server: ServerId, _term: Term) {}

    /// Called when the tester sees a server change its term, become leader or stop being leader.
    #[doc(hidden)]
    fn on_change(&self, _server: ServerId, _state: (Term, bool)) {}

    /// Called when the service has received a message but not handled it yet. The hook runs on the server's node, and
    /// is allowed to kill that node.
    fn on_message(&self, _server: ServerId, _message: &ApplyMsg) {}

    /// Called when the checker has recorded a command as applied. In Lab 4, that is just before the service executes
    /// the command. The hook runs on the server's node, and is allowed to kill that node.
    fn on_apply(&self, _server: ServerId, _id: EntryId, _command: &Bytes) {}

    /// Returns `true` if the service takes a snapshot after this index.
    fn takes_snapshot_at(&self, server: ServerId, index: LogIndex) -> bool {
        takes_snapshot_at(server, index)
    }

    /// Returns the number of entries by which this server's snapshots lag behind its last applied entry.
    ///
    /// This simulates a service that is slow to encode snapshots. By the time Raft gets such a snapshot, it may already
    /// have installed a newer one from the leader.
    fn snapshot_lag(&self, _server: ServerId) -> u64 {
        0
    }

    /// Returns `true` if the test may pause servers or their disks, in which case deadlines do not apply.
    fn relaxes_deadlines(&self) -> bool {
        false
    }
}

/// Listens to apply channels through `labrt::sim::tap`. A run can have only one tap per message type, so all server
/// groups share this tap. It finds the group of the server that received a message, and passes the message to that
/// group's cluster.
#[derive(Default)]
struct Tap(parking_lot::Mutex<BTreeMap<String, WeakCluster>>);

impl Tap {
    fn hear(&self, message: &ApplyMsg) {
        let node = Node::current().name();
        let (group, name) = names::split(&node);
        let Some(server) = names::server(name) else { return };
        let Some(cluster) = self.0.lock().get(group).and_then(WeakCluster::upgrade) else { return };
        cluster.commits().delivered(message);
        if let ApplyMsg::Snapshot { data, .. } = message
            && !cluster.has_started_from(server, data)
        {
            cluster.witness(SNAPSHOT_INSTALLED);
        }
        cluster.recorder().delivered(message);
        let Some(hooks) = cluster.hooks() else { return };
        hooks.on_message(server, message);
        if let ApplyMsg::Command { index, term, command } = message {
            let id = EntryId { term: *term, index: *index };
            hooks.on_apply(server, id, &Bytes::from(command.clone()));
        }
    }
}

/// Forwards every message that a student's service receives from Raft to the recorder and the hooks. The tester has no
/// access to the service's apply channel, so it uses a simulator tap to see the messages.
pub(crate) fn observe_student_service(cluster: &Cluster) {
    // The simulation owns the `Tap`, and the world stores only a weak reference to the `Tap`. A strong reference would
    // create a cycle, because the test's hooks own the world.
    let tap = cluster.world().singleton(|| {
        let tap = Arc::new(Tap::default());
        let weak = Arc::downgrade(&tap);
        // A service may be built on the Lab 6 Raft, whose apply channel has a different message type.
        let extended = Arc::clone(&tap);
        labrt::sim::tap(move |applied: &Applied| {
            if let Applied::Message(message) = applied {
                extended.hear(message);
            }
        });
        labrt::sim::tap(move |message: &ApplyMsg| tap.hear(message));
        Arc::new(weak)
    });
    // Outside a simulation, `sim::tap` does nothing, so the tap has already been dropped.
    if let Some(tap) = tap.upgrade() {
        tap.0.lock().insert(cluster.name().to_owned(), cluster.downgrade());
    }
}

/// The service of one incarnation of one server.
pub(crate) struct Service {
    pub(crate) cluster: Cluster,
    pub(crate) server: ServerId,
    pub(crate) node: Node,
    /// The node on which the tester's own tasks run.
    pub(crate) tester: Node,
    pub(crate) raft: Arc<dyn RaftServer>,
    pub(crate) persister: Arc<Persister>,
}

impl Service {
    /// Handles applied messages until the server stops. This runs as a task on the server's node, so a crash kills it,
    /// and a crashed server applies nothing further.
    pub(crate) fn run(&self, applies: &Receiver<ApplyMsg>) {
        while let Ok(message) = applies.recv() {
            self.cluster.stalls().wait(self.server);
            if let Some(hooks) = self.cluster.hooks() {
                hooks.on_message(self.server, &message);
            }
            match message {
                ApplyMsg::Command { index, term, command } => {
                    self.command(EntryId { term, index }, &Bytes::from(command));
                }
                ApplyMsg::Snapshot { index, term, data } => {
                    self.install(EntryId { term, index }, &data);
                }
            }
        }
    }

    fn takes_snapshots(&self) -> bool {
        self.cluster.setup().service == ServiceKind::Tester { snapshots: true }
    }

    fn command(&self, mut id: EntryId, command: &Bytes) {
        let (server, incarnation) = (self.server, self.node.incarnation());
        tracing::debug!(target: "apply", "{id} {}", show(command));
        self.cluster.recorder().applied(server, id, command);
        self.cluster.checker().tell_all(|history, now| {
            if let Some(term) = history.applied.true_term(id, command) {
                // All no-ops look alike, so this may be a new one in place of one that was lost. Warn only if sure.
                let is_silent =
                    as_own_entry(command).is_some() && !self.cluster.world().enforces(APPLIED_TERM);
                id = if is_silent {
                    EntryId { term, ..id }
                } else {
                    self.with_term(id, term, APPLIED_TERM, now)
                };
            }
            let applied = &mut history.applied;
            match applied.command(server, incarnation, id, command, now) {
                Ok(()) => {}
                // If the service takes snapshots, every violation is fatal. Without snapshots, the Go tests tolerate
                // two violations: applying a command twice, and not reapplying the log after a restart. The two arms
                // after this one handle those violations.
                Err(failure) if self.takes_snapshots() => return Err(failure),
                Err(failure) if applied.is_repeated(server, id, command) => {
                    self.cluster.world().report_violation(APPLIED_ONCE, failure)?;
                }
                Err(_) if applied.resume_at(server, id.index) => {
                    self.cluster
                        .world()
                        .report_violation(APPLIED_AGAIN, resumed(server, id.index, now))?;
                    applied.command(server, incarnation, id, command, now)?;
                }
                Err(failure) => return Err(failure),
            }
            self.cluster.checker().majorities.lock().on_applied(id, now)
        });
        let hooks = self.cluster.hooks();
        if let Some(hooks) = hooks {
            hooks.on_apply(server, id, command);
        }
        let now = hooks.map_or_else(
            || takes_snapshot_at(server, id.index),
            |hooks| hooks.takes_snapshot_at(server, id.index),
        );
        let lag = hooks.map_or(0, |hooks| hooks.snapshot_lag(server));
        if self.takes_snapshots() && now && lag < id.index.0 {
            self.take_snapshot(LogIndex(id.index.0 - lag));
        }
    }

    fn install(&self, id: EntryId, data: &[u8]) {
        let (server, incarnation) = (self.server, self.node.incarnation());
        tracing::debug!(target: "apply", "snapshot up to {id}");
        self.cluster.recorder().installed(server, id);
        if !self.takes_snapshots() {
            Failure::safety("a snapshot was applied before any was taken")
                .servers([server])
                .index(id.index)
                .expected("no snapshot is delivered before the first call of snapshot() (Raft 7)")
                .observed(format!("{server} delivered a snapshot up to {id}"))
                .hint("when ApplyMsg::Snapshot is sent")
                .always()
                .raise();
        }
        self.cluster.checker().tell_all(|history, now| {
            let term = history.applied.term_at(id.index).filter(|term| *term != id.term);
            let id = term.map_or(id, |term| self.with_term(id, term, SNAPSHOT_TERM, now));
            history.applied.installed(server, incarnation, id, data, now)
        });
    }

    /// Handles an entry that was delivered with the wrong term. `term` is the correct one.
    ///
    /// If the run enforces `requirement`, returns `id` unchanged, so that the caller's check of the entry fails.
    /// Otherwise, records a warning and returns `id` with its term corrected.
    #[cold]
    fn with_term(
        &self,
        id: EntryId,
        term: Term,
        requirement: Requirement,
        now: Duration,
    ) -> EntryId {
        let failure = Failure::safety("a message on the apply channel has the wrong term")
            .observed(format!(
                "{} delivered {id} {}, but that entry has term {term}",
                self.server,
                at(now)
            ));
        self.cluster
            .world()
            .report_violation(requirement, failure)
            .map_or(id, |()| EntryId { term, ..id })
    }

    /// Takes a snapshot. As in the Go tests, this runs in the task that receives from the apply channel. Running there
    /// exposes a bug: a Raft that holds its lock while sending on the apply channel.
    fn take_snapshot(&self, index: LogIndex) {
        let snapshot = self.cluster.checker().tell(|history, _| {
            history.applied.note_snapshot(self.server, index);
            let is_known = index <= history.applied.highest();
            Ok(is_known.then(|| history.applied.snapshot_at(index)))
        });
        // The snapshot is built from the entries that the checker has recorded. It is `None` if the server crashed
        // before the entry at `index` was recorded.
        let Some(snapshot) = snapshot else { return };
        let is_empty = snapshot.is_empty();
        self.cluster.recorder().snapshot(self.server, index);
        self.raft.snapshot(index, snapshot);

        if is_empty || self.cluster.relaxes_deadlines() {
            return;
        }
        // The server has discarded its log up to the snapshot, and may crash at any time. Check that it saves the
        // snapshot soon, even if nothing else triggers a save.
        let (server, node, tester) = (self.server, self.node.clone(), self.tester.clone());
        let (persister, cluster) = (Arc::clone(&self.persister), self.cluster.downgrade());
        event::after(SNAPSHOT_SAVED_WITHIN, move || {
            tester.spawn(move || {
                if node.is_alive()
                    && let Some(cluster) = cluster.upgrade()
                {
                    let checker = cluster.checker();
                    let bytes = persister.read_snapshot();
                    let saved =
                        checker.tell(|history, now| history.applied.saved(server, &bytes, now));
                    if saved < index {
                        cluster.falls_short(PROMPT_SAVE, not_saved(server, index, saved));
                    }
                }
            });
        });
    }
}

impl Cluster {
    /// Calls `snapshot` on a server's Raft, as if its service had only just finished encoding a snapshot up to `index`.
    /// Does nothing unless the server is running and has applied `index`.
    #[doc(hidden)]
    pub fn take_snapshot(&self, server: ServerId, index: LogIndex) {
        let Some(running) = self.running(server) else { return };
        let snapshot = self.checker().ask(|history| {
            let has_applied = history.applied.progress(server) >= Some(index);
            has_applied.then(|| history.applied.snapshot_at(index))
        });
        let Some(snapshot) = snapshot else { return };
        let (cluster, raft) = (self.clone(), Arc::clone(&running.raft));
        // Use a separate task, because the call may wait for messages that the scenario has not delivered yet.
        drop(running.node.spawn(move || {
            cluster.recorder().snapshot(server, index);
            raft.snapshot(index, snapshot);
        }));
    }
}

fn resumed(server: ServerId, index: LogIndex, now: Duration) -> Failure {
    Failure::safety("a restarted server does not apply its log again")
        .servers([server])
        .index(index)
        .expected(
            "a service loses its state in a crash, so its server applies the log from the \
             beginning (Figure 2: lastApplied is volatile)",
        )
        .observed(format!("after its restart, {server} first applied {index}, {}", at(now)))
        .hint("that lastApplied begins at 0 after a restart without a snapshot")
}

fn not_saved(server: ServerId, index: LogIndex, saved: LogIndex) -> Failure {
    let holds = if saved.0 == 0 { "no snapshot".to_owned() } else { format!("one up to {saved}") };
    Failure::safety(titles::SNAPSHOT_NOT_SAVED)
        .servers([server])
        .index(index)
        .expected(format!(
            "the snapshot and the shortened log are in the persister within {} (Raft 7)",
            span(SNAPSHOT_SAVED_WITHIN)
        ))
        .observed(format!(
            "{server} was given a snapshot up to {index}; {} its persister holds {holds}",
            at(labrt::sim::elapsed())
        ))
        .hint("that snapshot() saves the snapshot together with the shortened log")
}
