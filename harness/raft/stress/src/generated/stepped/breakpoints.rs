//! Finds the points at which a server's tasks can be paused during a message exchange, and pauses them at a chosen
//! point.

use std::panic::Location;
use std::sync::Arc;

use labrt::channel::{self, Sender};
use labrt::event;
use labrt::node::Node;
use labrt::sim::{self, Opening, PausePoint};
use labtester::Cluster;
use parking_lot::Mutex;
use raftapi::ServerId;

use crate::torture::injector::{LONGEST_PAUSE, PauseFaults};

/// The maximum number of visits by one task to one gap that count as separate breakpoints.
///
/// A *gap* is the code that runs after a task releases a lock and before its next lock or channel operation. Gaps are
/// identified by source location, so they all look the same if a solution always locks through one helper function.
/// That is why repeated visits count separately.
const VISITS: usize = 3;

/// A point at which a task can be paused, identified so that it can be found again when the same message exchange is
/// repeated. Tasks that run the same code for different peers share a breakpoint.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::generated) struct Breakpoint {
    /// The number of times that messages have been delivered to the server before it reaches this breakpoint.
    hop: usize,
    visit: usize,
    opening: Option<Opening>,
    spawned_at: &'static Location<'static>,
}

/// Watches the tasks of one server, records the breakpoints that they reach, and pauses them at the target breakpoint.
pub(in crate::generated) struct Tracer {
    trace: Arc<Mutex<Trace>>,
    /// The sending half of the channel that paused tasks wait on. Dropping the sender resumes them.
    gate: Arc<Mutex<Option<Sender<()>>>>,
}

#[derive(Default)]
struct Trace {
    hop: usize,
    /// The pause points that tasks have passed since the server last received messages. Each is a task ID and the place
    /// that the task reached, where `None` means the start of the task.
    visits: Vec<(u64, Option<Opening>)>,
    reached: Vec<Breakpoint>,
    has_paused: bool,
    pauses_only_one: bool,
}

impl Trace {
    fn visit(&mut self, point: PausePoint) -> Option<Breakpoint> {
        let PausePoint { task, spawned_at, opening, .. } = point;
        if self.has_paused && self.pauses_only_one {
            return None;
        }
        let visit = self.visits.iter().filter(|earlier| **earlier == (task, opening)).count();
        // If a task wakes up at the same place repeatedly, only the first time is a breakpoint. A polling loop wakes up
        // many times without doing anything.
        let limit = if opening.is_some_and(|opening| opening.is_wakeup) { 1 } else { VISITS };
        if visit == limit {
            return None;
        }
        self.visits.push((task, opening));
        let breakpoint = Breakpoint { hop: self.hop, visit, opening, spawned_at };
        if !self.reached.contains(&breakpoint) {
            self.reached.push(breakpoint);
        }
        Some(breakpoint)
    }
}

impl Tracer {
    pub(in crate::generated) fn start(
        cluster: &Cluster,
        server: ServerId,
        target: Option<Breakpoint>,
    ) -> Tracer {
        Tracer::pausing_at(cluster, server, move |_| target)
    }

    /// Like [`start`](Self::start), but pauses at the `n`-th breakpoint that is reached, counting from 0. Use this if
    /// the exchange's breakpoints are not known in advance.
    pub(super) fn at_nth(cluster: &Cluster, server: ServerId, n: usize) -> Tracer {
        Tracer::pausing_at(cluster, server, move |reached| reached.get(n).copied())
    }

    /// Starts watching the tasks of `server`. `target` is given the breakpoints that have been reached so far, and
    /// returns the one to pause at, if any.
    fn pausing_at(
        cluster: &Cluster,
        server: ServerId,
        target: impl Fn(&[Breakpoint]) -> Option<Breakpoint> + Send + Sync + 'static,
    ) -> Tracer {
        let (resume, resumed) = channel::bounded(1);
        let gate = Arc::new(Mutex::new(Some(resume)));
        let tracer = Tracer { trace: Arc::default(), gate: Arc::clone(&gate) };
        // Limit the length of the pause with a simulator event. A timeout inside the paused task would not work,
        // because it would expire early when the server's clock jumps.
        event::after(LONGEST_PAUSE, move || drop(gate.lock().take()));
        let (trace, faults) = (Arc::clone(&tracer.trace), PauseFaults::new(cluster));
        let name = cluster.name_of(server).to_owned();
        sim::at_pause_points(crate::PREEMPTED_SOURCES, move |point| {
            if *Node::current().name() != *name {
                return;
            }
            let Some(reached) = trace.lock().visit(point) else { return };
            let target = target(&trace.lock().reached);
            if Some(reached) == target && faults.begin(server, point) {
                trace.lock().has_paused = true;
                let _ = resumed.recv();
            }
        });
        tracer
    }

    /// Pauses only the first task that reaches the target, and lets later ones through.
    pub(super) fn pause_only_one_task(&self) {
        self.trace.lock().pauses_only_one = true;
    }

    pub(in crate::generated) fn next_hop(&self) {
        let mut trace = self.trace.lock();
        trace.hop += 1;
        trace.visits.clear();
    }

    pub(in crate::generated) fn has_paused(&self) -> bool {
        self.trace.lock().has_paused
    }

    /// Stops pausing tasks, and adds any newly discovered breakpoints to `known`.
    pub(in crate::generated) fn stop_watching(&self, known: &mut Vec<Breakpoint>) {
        sim::remove_pause_hook();
        for breakpoint in &self.trace.lock().reached {
            if !known.contains(breakpoint) {
                known.push(*breakpoint);
            }
        }
    }

    pub(in crate::generated) fn resume(self) {
        drop(self.gate.lock().take());
    }
}
