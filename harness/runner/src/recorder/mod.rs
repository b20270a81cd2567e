//! Records a run for the timeline: the messages on the network, the state of the servers, what they saved,
//! applied and logged, and what the test did to them.
//!
//! A run that fails is repeated with a recorder, by [`record`]; nothing is recorded in the runs before.
//! A recorded run has the same trace as one that is not recorded.

mod disks;
mod history;
mod lines;
mod messages;
mod repetition;
mod restarts;
mod service;
mod views;

use std::any::Any;
use std::panic::Location;
use std::sync::Arc;

use labgob::Bytes;
use labrpc::Network;
use labrt::node::{LiveTask, Node};
use labrt::sim;
use labtester::Recorder;
use labtester::system::RaftServer;
use labtester::task::is_testers;
use labtester::text::command as show;
use parking_lot::Mutex;
use raftapi::harness::Disk as _;
use raftapi::{ApplyMsg, EntryId, LogIndex, Persister, RaftView, ServerId};
use timeline::Run;
use timeline::model::{Awaited, Check, Elected, Event, EventKind, Waiting, micros};

use disks::Saves;
use messages::Calls;
pub(crate) use repetition::{Failed, Subject, record};
use service::Deliveries;
use views::Views;

/// Records a run on a tape.
struct TapeRecorder(Arc<Tape>);

struct Tape {
    run: Mutex<Run>,
    calls: Mutex<Calls>,
    views: Mutex<Views>,
    /// The latest incarnation of each server.
    nodes: Mutex<Vec<Option<Node>>>,
    saves: Mutex<Saves>,
    deliveries: Mutex<Deliveries>,
    history: Mutex<Option<linearize::Recorder>>,
}

impl Recorder for TapeRecorder {
    fn watch_network(&self, network: &Network) {
        network.show_contents();
        let tape = Arc::clone(&self.0);
        network.observe(move |event| tape.message(event));
    }

    fn watch_saves(&self, server: ServerId, persister: &Persister) {
        let tape = Arc::clone(&self.0);
        persister.on_save(move |persister| tape.saved(server, persister));
    }

    fn watch_clients(&self, history: &linearize::Recorder) {
        *self.0.history.lock() = Some(history.clone());
    }

    fn started(&self, server: ServerId) {
        self.0.views.lock().seen[server.0] = RaftView::default();
        self.0.deliveries.lock().started(server);
        self.0.saves.lock().started(server, micros(sim::elapsed()));
        self.0.add(server, EventKind::Started);
    }

    fn runs(&self, server: ServerId, node: &Node, raft: Arc<dyn RaftServer>) {
        self.0.nodes.lock()[server.0] = Some(node.clone());
        self.0.views.lock().rafts[server.0] = Some(raft);
        self.look(server);
    }

    fn crashes(&self, server: ServerId) {
        self.look(server);
        let raft = self.0.views.lock().rafts[server.0].take();
        drop(raft);
        self.0.add(server, EventKind::Crashed);
    }

    fn killed(&self, server: ServerId) {
        self.0.add(server, EventKind::Killed);
    }

    fn paused(&self, server: ServerId) {
        self.0.add(server, EventKind::Paused);
    }

    fn resumed(&self, server: ServerId) {
        self.0.add(server, EventKind::Resumed);
    }

    fn look(&self, server: ServerId) {
        self.0.look(server);
    }

    fn link(&self, from: ServerId, to: ServerId, up: bool) {
        self.0.add(from, EventKind::Link { to: to.0, up });
    }

    fn applied(&self, server: ServerId, id: EntryId, command: &Bytes) {
        self.look(server);
        let (index, term) = (id.index.0, id.term.0);
        self.0.add(server, EventKind::Applied { index, term, command: show(command) });
    }

    fn installed(&self, server: ServerId, id: EntryId) {
        self.look(server);
        self.0.add(server, EventKind::Installed { index: id.index.0, term: id.term.0 });
    }

    fn delivered(&self, message: &ApplyMsg) {
        let Some(server) = labtester::nemesis::server(&Node::current().name()) else { return };
        let event = self.0.deliveries.lock().add(server, message);
        if let Some(event) = event {
            self.look(server);
            self.0.add(server, event);
        }
    }

    fn snapshot(&self, server: ServerId, index: LogIndex) {
        self.0.add(server, EventKind::Snapshot { index: index.0 });
    }

    fn command(&self, server: ServerId, id: EntryId, command: &Bytes) {
        self.look(server);
        let (index, term) = (id.index.0, id.term.0);
        self.0.add(server, EventKind::Command { index, term, command: show(command) });
    }

    fn refused(&self, server: ServerId) {
        let Some(raft) = self.0.views.lock().rafts[server.0].clone() else { return };
        if sim::observe(|| raft.get_state()).is_some_and(|(_, leads)| leads) {
            self.look(server);
            self.0.add(server, EventKind::Refused);
        }
    }

    fn check(&self, what: &str) -> Box<dyn Any> {
        let checks = &mut self.0.run.lock().checks;
        let from = micros(sim::elapsed());
        checks.push(Check { from, to: u64::MAX, what: what.to_owned(), ok: true });
        Box::new(Checking { tape: Arc::clone(&self.0), index: checks.len() - 1 })
    }
}

/// Ends a check when it is dropped.
struct Checking {
    tape: Arc<Tape>,
    index: usize,
}

impl Drop for Checking {
    fn drop(&mut self) {
        let check = &mut self.tape.run.lock().checks[self.index];
        check.to = micros(sim::elapsed());
        // A check that fails raises its failure.
        check.ok = !std::thread::panicking();
    }
}

impl Tape {
    fn new(servers: usize) -> Tape {
        let peers = (0..servers).map(|server| ServerId(server).to_string()).collect();
        Tape {
            run: Mutex::new(Run { version: Run::VERSION, servers, peers, ..Run::default() }),
            calls: Mutex::default(),
            views: Mutex::new(Views::new(servers)),
            nodes: Mutex::new(vec![None; servers]),
            saves: Mutex::default(),
            deliveries: Mutex::default(),
            history: Mutex::default(),
        }
    }

    fn add(&self, server: ServerId, what: EventKind) {
        self.add_of_task(Some(server), None, what);
    }

    fn add_of_task(&self, server: Option<ServerId>, task: Option<String>, what: EventKind) {
        let (at, server) = (micros(sim::elapsed()), server.map(|server| server.0));
        self.run.lock().events.push(Event { at, server, task, what });
    }

    /// Records which tasks of the servers wait for others.
    fn look_at_tasks(&self) {
        let tasks: Vec<LiveTask> =
            self.nodes.lock().iter().flatten().flat_map(Node::tasks).collect();
        self.run.lock().waiting =
            tasks.iter().filter(|task| !is_testers(&task.info)).filter_map(waiting).collect();
    }

    fn look(&self, server: ServerId) {
        // The lock must not be held during the observation: a student's `view` may log.
        let Some(raft) = self.views.lock().rafts[server.0].clone() else { return };
        let Some(view) = sim::observe(|| labtester::views::of(&*raft)) else {
            return self.views.lock().is_closed(server, micros(sim::elapsed()));
        };
        if view.is_none() {
            self.look_for_leader(server, &*raft);
        }
        drop(raft);
        let mut views = self.views.lock();
        views.is_open(server, micros(sim::elapsed()));
        let change = views.saw(server, view);
        drop(views);
        if let Some(change) = change {
            self.add(server, EventKind::State(change));
        }
    }

    /// Records that a server without a view leads a new term, by its `get_state`.
    fn look_for_leader(&self, ServerId(server): ServerId, raft: &dyn RaftServer) {
        let Some((term, true)) = sim::observe(|| raft.get_state()) else { return };
        let elected = &mut self.run.lock().elected;
        if !elected.iter().rev().any(|known| (known.server, known.term) == (server, term.0)) {
            elected.push(Elected { at: micros(sim::elapsed()), server, term: term.0 });
        }
    }
}

/// Describes a task, if it works for a server and waits without a timeout.
fn waiting(task: &LiveTask) -> Option<Waiting> {
    let place = |at: &Location<'_>| format!("{}:{}", at.file(), at.line());
    let started = || format!("from {}", place(task.info.spawned_at));
    Some(Waiting {
        server: labtester::nemesis::server(&task.info.node)?.0,
        task: task.info.name.clone().unwrap_or_else(started),
        what: task.waits_for.filter(|_| !task.will_run)?.to_owned(),
        awaited: match task.waits_for? {
            LiveTask::REPLY => Some(Awaited::Reply),
            LiveTask::CONDVAR => Some(Awaited::Condvar),
            _ => None,
        },
        at: place(task.at?),
        holds: task
            .holds
            .iter()
            .filter(|at| !at.file().starts_with("harness"))
            .map(|at| place(at))
            .collect(),
    })
}
