//! Nodes on the real engine. An OS thread cannot be stopped from outside. Killing or pausing a node therefore only
//! updates the node's state, and the node's tasks check that state at each labrt call.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Instant;

use crossbeam_channel::{Receiver, Sender};
use parking_lot::{Condvar, Mutex};

use crate::kernel::{NodeId, Rate};
use crate::rand::{Rng, node_stream};

/// The message type for a channel that signals only by disconnecting. The disconnection wakes all tasks that are
/// waiting on the channel.
pub(crate) enum Never {}

/// One incarnation of a node.
#[derive(Debug)]
pub(crate) struct Node {
    pub(super) id: NodeId,
    pub(crate) name: Arc<str>,
    pub(crate) incarnation: u32,
    pub(super) rng: Mutex<Rng>,
    pub(super) rate: Mutex<Rate>,
    alive: AtomicBool,
    /// A channel that disconnects when the node is killed. Blocked tasks also wait on it, so that a kill wakes them.
    pub(super) killed: Receiver<Never>,
    kill: Mutex<Option<Sender<Never>>>,
    paused: AtomicBool,
    /// The number of tasks currently on this node, including those that have entered it with `Node::run`.
    present: Mutex<usize>,
    /// Notified when the node is resumed or killed, and when the last task has left it.
    changed: Condvar,
}

impl Node {
    pub(super) fn new(seed: u64, id: NodeId, name: Arc<str>, incarnation: u32) -> Arc<Self> {
        let (kill, killed) = crossbeam_channel::bounded(0);
        Arc::new(Node {
            id,
            rng: Mutex::new(node_stream(seed, &name, incarnation)),
            name,
            incarnation,
            rate: Mutex::new(Rate::TRUE),
            alive: AtomicBool::new(true),
            killed,
            kill: Mutex::new(Some(kill)),
            paused: AtomicBool::new(false),
            present: Mutex::new(0),
            changed: Condvar::new(),
        })
    }

    pub(crate) fn is_alive(&self) -> bool {
        self.alive.load(SeqCst)
    }

    /// Registers a task when it is spawned on this node, or when it enters the node with `Node::run`. If the node is
    /// dead, does nothing and returns `false`.
    pub(super) fn enter(&self) -> bool {
        let mut present = self.present.lock();
        let alive = self.is_alive();
        *present += usize::from(alive);
        alive
    }

    pub(super) fn leave(&self) {
        let mut present = self.present.lock();
        *present -= 1;
        if *present == 0 {
            self.changed.notify_all();
        }
    }

    pub(super) fn mark_dead(&self) {
        let present = self.present.lock();
        self.alive.store(false, SeqCst);
        self.paused.store(false, SeqCst);
        self.changed.notify_all();
        drop(present);
        drop(self.kill.lock().take());
    }

    pub(super) fn wait_until_empty(&self, deadline: Instant) {
        let mut present = self.present.lock();
        while *present > 0 && !self.changed.wait_until(&mut present, deadline).timed_out() {}
    }

    pub(super) fn is_paused(&self) -> bool {
        self.paused.load(SeqCst)
    }

    pub(crate) fn set_paused(&self, paused: bool) {
        let _present = self.present.lock();
        self.paused.store(paused && self.is_alive(), SeqCst);
        self.changed.notify_all();
    }

    pub(super) fn wait_while_paused(&self) {
        let mut present = self.present.lock();
        while self.is_paused() {
            self.changed.wait(&mut present);
        }
    }

    pub(crate) fn set_clock_rate(&self, now: u64, rate: f64) {
        let mut current = self.rate.lock();
        *current = current.changed_at(now, rate);
    }
}
