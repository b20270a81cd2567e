//! Collects the events of one group of servers on a *tape* while a run is being recorded.

use std::sync::Arc;

use labdisk::harness::Disk as _;
use labdisk::{Persister, ServerId};
use labrecord::model::{Check, Event, EventKind, Run, micros};
use labrpc::{NetEvent, NetEventKind};
use labrt::node::{LiveTask, Node};
use labrt::sim;
use parking_lot::{Mutex, MutexGuard};

use super::Addition;
use super::calls::Calls;
use super::window::Window;
use crate::group::{Group, Monitor};

/// The recording of one group. Clones are handles to the same tape.
#[derive(Clone)]
pub struct Tape(Arc<Shared>);

#[derive(Default)]
struct Shared {
    group: String,
    window: Arc<Window>,
    run: Mutex<Run>,
    calls: Mutex<Calls>,
    /// The node of each server's latest incarnation.
    nodes: Mutex<Vec<Option<Node>>>,
    last_looks: Mutex<Vec<Box<dyn FnOnce() + Send>>>,
    additions: Mutex<Vec<Addition>>,
}

impl Tape {
    pub(super) fn new(group: &str, window: Arc<Window>) -> Tape {
        let run = Mutex::new(Run { version: Run::VERSION, ..Run::default() });
        Tape(Arc::new(Shared { group: group.to_owned(), window, run, ..Shared::default() }))
    }

    pub(super) fn window(&self) -> &Arc<Window> {
        &self.0.window
    }

    /// Returns `true` from the start of full recording until the recording is full. At other times, messages and
    /// frequent events such as saves and log lines are dropped.
    #[doc(hidden)]
    pub fn is_recording(&self) -> bool {
        let first_step = self.0.window.first_step;
        (first_step == 0 || labrt::budget::steps() >= Some(first_step)) && !self.0.window.is_full()
    }

    pub(super) fn set_servers(&self, servers: usize) {
        *self.0.nodes.lock() = vec![None; servers];
        let mut run = self.run();
        run.servers = servers;
        run.peers = (0..servers).map(|server| ServerId(server).to_string()).collect();
    }

    /// Returns the name of the group.
    pub fn group(&self) -> &str {
        &self.0.group
    }

    /// Locks and returns the recording so far. Do not call into a server while holding the guard.
    pub fn run(&self) -> MutexGuard<'_, Run> {
        self.0.run.lock()
    }

    /// Records an event on a server.
    pub fn add(&self, server: ServerId, what: EventKind) {
        self.add_of_task(Some(server), None, what);
    }

    /// Records an event. `server` and `task` say where the event happened, if that is known.
    pub fn add_of_task(&self, server: Option<ServerId>, task: Option<String>, what: EventKind) {
        let is_frequent = matches!(
            what,
            EventKind::Log { .. }
                | EventKind::Saved { .. }
                | EventKind::Applied { .. }
                | EventKind::Command { .. }
        );
        if is_frequent && !self.is_recording() || self.0.window.is_full() {
            return;
        }
        self.0.window.count();
        let server = server.map(|server| server.0);
        self.run().events.push(Event { at: micros(sim::elapsed()), server, task, what });
    }

    /// Records a network event.
    pub fn add_message(&self, event: &NetEvent<'_>) {
        // If recording starts partway through the run, the network captures message contents only after the first event
        // of the recording. That first event therefore has no contents. Skip it if it is the sending of a request.
        let is_blank = self.0.window.first_step > 0
            && event.kind == NetEventKind::RequestSent
            && event.content.is_none();
        if self.is_recording() && !is_blank {
            if event.kind == NetEventKind::RequestSent {
                self.0.window.count();
            }
            self.0.calls.lock().enter(event, &mut self.run());
        }
    }

    /// Records that a server runs on this node.
    pub fn add_node(&self, server: ServerId, node: &Node) {
        self.0.nodes.lock()[server.0] = Some(node.clone());
    }

    /// Starts recording a group's messages and saves.
    pub(crate) fn watch(&self, group: &Group) {
        let tape = self.clone();
        group.observe_messages(move |event| tape.add_message(event));
        for server in group.servers() {
            let tape = self.clone();
            // `group.persister` takes the group's lock, which could change the schedule. Only recorded runs make this
            // call, so wrap it in `observe` to keep recorded and unrecorded runs identical.
            let persister = sim::observe(|| group.persister(server)).expect("the group is new");
            persister.on_save(move |disk| {
                let (bytes, snapshot) = (disk.raft_state_size(), disk.snapshot_size());
                tape.add(server, EventKind::Saved { bytes, snapshot, same: false, disk: None });
            });
        }
    }

    /// Records that the test is waiting for `what`, until the returned guard is dropped.
    pub fn check(&self, what: &str) -> Checking {
        let checks = &mut self.run().checks;
        let from = micros(sim::elapsed());
        checks.push(Check { from, to: u64::MAX, what: what.to_owned(), ok: true });
        Checking { tape: self.clone(), index: checks.len() - 1 }
    }

    /// Registers a callback that runs at the very end of the run, even if the run fails.
    pub fn before_end(&self, look: impl FnOnce() + Send + 'static) {
        self.0.last_looks.lock().push(Box::new(look));
    }

    /// Registers a callback that runs after the run has ended, outside the simulation.
    pub fn after_end(&self, add: impl FnOnce(&mut Run) + Send + 'static) {
        self.0.additions.lock().push(Box::new(add));
    }

    /// Runs the `before_end` callbacks, and returns the servers' live tasks. Must be called at the end of the run.
    pub fn stop(&self) -> Vec<LiveTask> {
        let tasks = self.0.nodes.lock().iter().flatten().flat_map(Node::tasks).collect();
        let looks = std::mem::take(&mut *self.0.last_looks.lock());
        for look in looks {
            look();
        }
        tasks
    }

    pub(super) fn finish(&self, complete: impl FnOnce(&mut Run)) -> Run {
        let mut run = std::mem::take(&mut *self.run());
        complete(&mut run);
        let additions = std::mem::take(&mut *self.0.additions.lock());
        for add in additions {
            add(&mut run);
        }
        run
    }
}

impl Monitor for Tape {
    fn starts(&self, server: ServerId, node: &Node, _: &Persister) {
        self.add_node(server, node);
        self.add(server, EventKind::Started);
    }

    fn crashes(&self, server: ServerId) {
        self.add(server, EventKind::Crashed);
    }

    fn killed(&self, server: ServerId) {
        self.add(server, EventKind::Killed);
    }

    fn paused(&self, server: ServerId) {
        self.add(server, EventKind::Paused);
    }

    fn resumed(&self, server: ServerId) {
        self.add(server, EventKind::Resumed);
    }

    fn link(&self, from: ServerId, to: ServerId, up: bool) {
        self.add(from, EventKind::Link { to: to.0, up });
    }
}

/// A guard that marks the end of a check in the timeline when it is dropped.
#[must_use = "a check ends when this is dropped"]
pub struct Checking {
    tape: Tape,
    index: usize,
}

impl Drop for Checking {
    fn drop(&mut self) {
        let check = &mut self.tape.run().checks[self.index];
        check.to = micros(sim::elapsed());
        // A check fails by panicking, so it has failed if this guard is dropped during unwinding.
        check.ok = !std::thread::panicking();
    }
}
