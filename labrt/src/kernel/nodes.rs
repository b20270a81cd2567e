//! The kernel's state for each node, and the bookkeeping for killing, pausing and resuming nodes.

use std::sync::Arc;

use super::clock::{NewClock, Rate};
use super::tasks::State;
use super::{Kernel, Runnable};
use crate::rand::{Rng, node_stream};

/// Identifies one incarnation of a node. Incarnations are numbered in creation order, across all nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct NodeId(pub(crate) usize);

/// The node that runs the test's own tasks.
pub(crate) const MAIN_NODE: NodeId = NodeId(0);

pub(crate) struct NodeState {
    pub(super) name: Arc<str>,
    pub(super) incarnation: u32,
    pub(super) rng: Rng,
    pub(super) rate: Rate,
    /// What the machine's date is ahead of its clock, in nanoseconds; see [`Kernel::date`].
    pub(super) date_lead: i64,
    alive: bool,
    paused: bool,
    /// The virtual time at which the node was last resumed, in nanoseconds, or `None` if it has never been resumed.
    resumed: Option<u64>,
    /// Tasks that could run if the node were not paused.
    stalled: Vec<u32>,
}

impl NodeState {
    pub(super) fn new(seed: u64, name: Arc<str>, incarnation: u32) -> Self {
        NodeState {
            rng: node_stream(seed, &name, incarnation),
            date_lead: 0,
            name,
            incarnation,
            rate: Rate::TRUE,
            alive: true,
            paused: false,
            resumed: None,
            stalled: Vec::new(),
        }
    }
}

impl Kernel {
    pub(crate) fn latest_incarnation(&self, name: &str) -> Option<NodeId> {
        self.nodes.iter().rposition(|node| *node.name == *name).map(NodeId)
    }

    /// Creates a new incarnation of the node called `name`.
    pub(crate) fn add_node(&mut self, name: &str, clock: NewClock) -> NodeId {
        let earlier = self.latest_incarnation(name).map(|NodeId(id)| &self.nodes[id]);
        let (name, incarnation) = earlier
            .map_or_else(|| (Arc::from(name), 0), |node| (node.name.clone(), node.incarnation + 1));
        let mut node = NodeState::new(self.config.seed, name, incarnation);
        if let Some(earlier) = earlier.filter(|_| clock == NewClock::Kept) {
            node.rate = earlier.rate;
        }
        node.date_lead = earlier.map_or(0, |earlier| node.lead_after(earlier, self.now));
        self.nodes.push(node);
        NodeId(self.nodes.len() - 1)
    }

    pub(crate) fn node_name(&self, node: NodeId) -> (Arc<str>, u32) {
        let node = &self.nodes[node.0];
        (node.name.clone(), node.incarnation)
    }

    pub(crate) fn node_rng(&mut self) -> &mut Rng {
        &mut self.nodes[self.node.0].rng
    }

    pub(crate) fn is_alive(&self, node: NodeId) -> bool {
        self.nodes[node.0].alive
    }

    /// Returns `owner` if it is dead, or else the node whose end has killed the running task.
    pub(crate) fn dead_node(&self, owner: Option<NodeId>) -> Option<NodeId> {
        // The owner may belong to another run.
        let is_dead = |node: &NodeId| self.nodes.get(node.0).is_some_and(|node| !node.alive);
        owner.filter(is_dead).or_else(|| {
            let task = self.task(self.current?);
            Some(task.nodes[task.unwind_to?..].iter().copied().find(is_dead).unwrap_or(MAIN_NODE))
        })
    }

    /// Marks a node as dead, so that no more tasks can be spawned on it.
    pub(crate) fn mark_dead(&mut self, node: NodeId) {
        self.nodes[node.0].alive = false;
        self.resume_node(node); // so that its tasks can unwind
    }

    pub(crate) fn mark_all_dead(&mut self) {
        for node in 0..self.nodes.len() {
            self.mark_dead(NodeId(node));
        }
    }

    pub(crate) fn pause_node(&mut self, node: NodeId) {
        self.nodes[node.0].paused = self.nodes[node.0].alive;
    }

    pub(crate) fn resume_node(&mut self, node: NodeId) {
        if std::mem::take(&mut self.nodes[node.0].paused) {
            self.nodes[node.0].resumed = Some(self.now);
        }
        let stalled = std::mem::take(&mut self.nodes[node.0].stalled);
        self.queue.extend(stalled.into_iter().map(Runnable::Task));
    }

    /// Returns `true` if the task's node is paused. In that case, also sets the task aside until the node is resumed.
    pub(super) fn stall_if_paused(&mut self, slot: u32) -> bool {
        let node = &mut self.nodes[self.tasks[slot as usize].node().0];
        if node.paused {
            node.stalled.push(slot);
        }
        node.paused
    }

    pub(crate) fn resumed_at(&self, node: NodeId) -> Option<u64> {
        self.nodes[node.0].resumed
    }

    pub(crate) fn is_paused(&self, node: NodeId) -> bool {
        self.nodes[node.0].paused
    }

    /// Marks every task that is running on `node` for unwinding. Tasks spawned on the node will unwind completely,
    /// while tasks that entered it with `Node::run` unwind only as far as that call. Returns the tasks' serial numbers
    /// and slots, oldest first.
    pub(crate) fn mark_for_unwind(&mut self, node: NodeId) -> Vec<(u64, u32)> {
        let mut killed: Vec<(u64, u32)> = (0..)
            .zip(&mut self.tasks)
            .filter(|(_, task)| task.state != State::Free)
            .filter_map(|(slot, task)| {
                let place = task.nodes.iter().position(|&visited| visited == node)?;
                task.unwind_to = Some(task.unwind_to.map_or(place, |other| other.min(place)));
                Some((task.serial, slot))
            })
            .collect();
        killed.sort_unstable();
        killed
    }

    /// Removes a task from all queues, so that it can unwind. If the task was notified but has not run since, the
    /// notification is forwarded to another waiter.
    pub(crate) fn dequeue(&mut self, slot: u32) {
        match self.tasks[slot as usize].state {
            State::Ready => {
                self.tasks[slot as usize].is_stalled = false;
                self.hurry.queue.retain(|&other| other != slot);
                self.queue.retain(|next| !matches!(next, Runnable::Task(other) if *other == slot));
                for node in &mut self.nodes {
                    node.stalled.retain(|&other| other != slot);
                }
                if std::mem::take(&mut self.tasks[slot as usize].notified) {
                    self.pass_on(slot);
                }
            }
            State::Parked => self.unlink(slot, false),
            State::Free | State::Running | State::StuckUnwinding => {}
        }
    }
}
