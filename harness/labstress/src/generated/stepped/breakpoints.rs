//! Finds the points at which a server's tasks can be paused during a message exchange, and pauses them at a chosen
//! point.

use std::collections::BTreeMap;
use std::panic::Location;
use std::sync::Arc;

use labrt::channel::{self, Sender};
use labrt::event;
use labrt::node::Node;
use labrt::sim::{self, Opening, PausePoint};
use labtester::Cluster;
use parking_lot::Mutex;
use raftapi::ServerId;

use crate::faults::injector::{LONGEST_PAUSE, PauseFaults};

/// The maximum number of visits by one task to one gap that count as separate breakpoints.
///
/// A *gap* is the code that runs after a task releases a lock and before its next lock or channel operation. Gaps are
/// identified by source location, so they all look the same if a solution always locks through one helper function.
/// That is why repeated visits count separately.
const VISITS: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A new task has not run yet.
    Start,
    /// A new task is about to use its first lock or channel. Its parent may have checked a condition on its behalf.
    FirstOperation,
    /// A task has stopped waiting, and is about to use a lock or a channel.
    Wakeup,
    /// A task has just released a lock.
    Unlock,
    /// A task has released a lock, and is about to use a lock, a channel or the disk.
    Gap,
}

/// A point at which a task can be paused, identified so that it can be found again when the same message exchange is
/// repeated. Tasks that run the same code for different peers share a breakpoint.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Breakpoint {
    /// The number of times that messages have been delivered to the server before it reaches this breakpoint.
    hop: usize,
    visit: usize,
    pub(super) kind: Kind,
    opening: Option<Opening>,
    spawned_at: &'static Location<'static>,
}

/// Watches the tasks of one server, records the breakpoints that they reach, and pauses them at the target breakpoint.
#[derive(Clone)]
pub(super) struct Tracer {
    pub(super) server: ServerId,
    trace: Arc<Mutex<Trace>>,
    /// The sending half of the channel that paused tasks wait on. Dropping the sender resumes them.
    gate: Arc<Mutex<Option<Sender<()>>>>,
}

#[derive(Default)]
struct Trace {
    hop: usize,
    /// The breakpoints that each task has passed since the server last received messages, by task ID.
    visits: BTreeMap<u64, Vec<Breakpoint>>,
    reached: Vec<Breakpoint>,
    has_paused: bool,
}

impl Trace {
    fn visit(&mut self, point: PausePoint) -> Option<Breakpoint> {
        let PausePoint { task, spawned_at, opening, is_unlock, .. } = point;
        let visits = self.visits.entry(task).or_default();
        let kind = match opening {
            None => Kind::Start,
            Some(_) if is_unlock => Kind::Unlock,
            Some(opening) if !opening.is_wakeup => Kind::Gap,
            Some(_) if visits.last().is_some_and(|last| last.kind == Kind::Start) => {
                Kind::FirstOperation
            }
            Some(_) => Kind::Wakeup,
        };
        let visit = visits
            .iter()
            .filter(|earlier| earlier.kind == kind && earlier.opening == opening)
            .count();
        // A polling loop wakes up and unlocks many times without doing anything, so its later turns add only gaps.
        if kind == Kind::Wakeup && visit > 0 {
            visits.retain(|earlier| earlier.kind != Kind::Unlock);
            return None;
        }
        if visit == VISITS {
            return None;
        }
        let breakpoint = Breakpoint { hop: self.hop, visit, kind, opening, spawned_at };
        visits.push(breakpoint);
        if !self.reached.contains(&breakpoint) {
            self.reached.push(breakpoint);
        }
        Some(breakpoint)
    }
}

impl Tracer {
    pub(super) fn start(cluster: &Cluster, server: ServerId, target: Option<Breakpoint>) -> Tracer {
        let (resume, resumed) = channel::bounded(1);
        let gate = Arc::new(Mutex::new(Some(resume)));
        let tracer = Tracer { server, trace: Arc::default(), gate: Arc::clone(&gate) };
        // Limit the length of the pause with a simulator event. A timeout inside the paused task would not work,
        // because it would expire early when the server's clock jumps.
        event::after(LONGEST_PAUSE, move || drop(gate.lock().take()));
        let (trace, faults) = (Arc::clone(&tracer.trace), PauseFaults::new(cluster));
        let name = cluster.name_of(server).to_owned();
        sim::at_every_pause_point(crate::PREEMPTED_SOURCES, move |point| {
            if *Node::current().name() != *name {
                return;
            }
            let Some(reached) = trace.lock().visit(point) else { return };
            if Some(reached) == target {
                faults.pause(server, point, || {
                    trace.lock().has_paused = true;
                    let _ = resumed.recv();
                });
            }
        });
        tracer
    }

    pub(super) fn next_hop(&self) {
        let mut trace = self.trace.lock();
        trace.hop += 1;
        trace.visits.clear();
    }

    pub(super) fn has_paused(&self) -> bool {
        self.trace.lock().has_paused
    }

    /// Stops pausing tasks, and returns the breakpoints that they have reached.
    pub(super) fn stop_watching(&self) -> Vec<Breakpoint> {
        sim::remove_pause_hook();
        std::mem::take(&mut self.trace.lock().reached)
    }

    pub(super) fn resume(self) {
        let sender = self.gate.lock().take();
        drop(sender); // drop it outside the lock, because closing the channel may let other tasks run
    }
}
