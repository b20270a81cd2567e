//! The kernel's state for each task. Tasks are stored in slots, which are reused once a task ends.

use std::mem;
use std::panic::Location;
use std::sync::{Arc, Weak};

use super::nodes::{MAIN_NODE, NodeId};
use super::waits::Key;
use super::{Kernel, Runnable};
use crate::backend::Job;
use crate::dying::{Frame, Heir};
use crate::sim::TaskInfo;
use crate::thread::{Builder, Thread};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    /// No task is in this slot.
    Free,
    /// The task is runnable. It is either in the run queue, or set aside because it has stalled or its node is paused.
    Ready,
    Running,
    /// The task is blocked until one of its keys is notified or its timer fires.
    Parked,
    /// The task is unwinding, and waits for its scoped tasks or for a lock that a destructor needs.
    StuckUnwinding,
}

/// A handle for waking a task from one particular wait. It becomes stale when that wait ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TaskRef {
    pub(crate) slot: u32,
    pub(crate) epoch: u32,
}

/// The details of a task's current or most recent wait; see [`park`](crate::task::park).
#[derive(Default)]
pub(crate) struct Waiting {
    pub(crate) what: &'static str,
    pub(crate) keys: Vec<Key>,
    pub(crate) since: u64,
    pub(crate) has_deadline: bool,
    pub(crate) location: Option<&'static Location<'static>>,
}

impl Waiting {
    pub(crate) const CONDVAR: &str = crate::node::LiveTask::CONDVAR;
    pub(crate) const RELOCK: &str = "a mutex, after a wait,";
}

#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(crate) struct Task {
    /// The task's sequence number, starting at 0 for the main task. Unlike slots, these are never reused.
    pub(crate) serial: u64,
    /// A generation counter for this slot. It is incremented after every wait, so that stale wake-ups can be ignored.
    pub(crate) epoch: u32,
    pub(crate) state: State,
    /// The body of the task, or `None` once the task has started.
    pub(crate) job: Option<Job>,
    pub(crate) name: Option<Arc<str>>,
    /// The stack size that was requested for the task, if that is more than the run's.
    pub(crate) stack_size: Option<usize>,
    pub(crate) handle: Option<Thread>,
    pub(crate) heir: Option<Weak<dyn Heir>>,
    pub(crate) spawned_at: &'static Location<'static>,
    /// The node that the task was spawned on, followed by the nodes that it has entered with `Node::run`, innermost
    /// last. A scoped task starts with all the nodes of its owner.
    pub(crate) nodes: Vec<NodeId>,
    /// The length of `nodes` at the task's start, or when it entered its innermost [`Frame`]. A kill of one of those nodes
    /// ends the task or the frame.
    pub(crate) owned: usize,
    /// The last element of `nodes`, cached because every step and every clock jump needs it.
    node: NodeId,
    /// The [scopes](crate::thread::scope) that the task belongs to, directly or through its owner.
    pub(crate) scopes: Vec<Key>,
    pub(crate) wait: Waiting,
    pub(crate) timed_out: bool,
    /// Set if the task was woken by a notification, and has not run since.
    pub(crate) notified: bool,
    /// Set while the task is off its core; see `stalls.rs`.
    pub(super) is_stalled: bool,
    /// Set if the task was preempted or has stalled, and has not run since; see `hurry.rs`.
    pub(super) is_interrupted: bool,
    /// `Some(n)` if the task has been killed. The task must then unwind until only `n` entries remain in `nodes`.
    /// `Some(0)` ends the task.
    pub(crate) unwind_to: Option<usize>,
    /// How many times the task has been made to unwind. More than once means that lab code caught the unwind.
    pub(crate) swallowed: u32,
    /// The number of labrt calls since the task last waited. The kernel saves the count here when it preempts the task.
    pub(super) calls: u32,
    /// The source line at which the task acquired the lock that it released last. Reset to `None` when the task blocks.
    ///
    /// The kernel uses this field to detect gaps between critical sections, and updates it only while the harness
    /// watches lock operations.
    pub(crate) released: Option<&'static Location<'static>>,
    /// The task's scheduling priority. With the `Pct` and `Pos` schedules, the highest priority runs first. The
    /// `Random` schedule ignores this field.
    pub(crate) priority: u64,
}

impl Task {
    /// Creates an empty slot.
    fn free(spawned_at: &'static Location<'static>) -> Task {
        Task {
            serial: 0,
            epoch: 0,
            state: State::Free,
            job: None,
            name: None,
            stack_size: None,
            handle: None,
            heir: None,
            spawned_at,
            nodes: Vec::new(),
            owned: 1,
            node: MAIN_NODE,
            scopes: Vec::new(),
            wait: Waiting::default(),
            timed_out: false,
            notified: false,
            is_stalled: false,
            is_interrupted: false,
            unwind_to: None,
            swallowed: 0,
            calls: 0,
            released: None,
            priority: 0,
        }
    }

    pub(crate) fn reference(&self, slot: u32) -> TaskRef {
        TaskRef { slot, epoch: self.epoch }
    }

    /// Returns the node that the task is currently running on. Inside `node.run(...)`, that is `node`.
    pub(crate) fn node(&self) -> NodeId {
        self.node
    }

    /// Moves the task onto `node` until the matching call to `leave`.
    pub(crate) fn enter(&mut self, node: NodeId) {
        self.nodes.push(node);
        self.node = node;
    }

    /// Moves the task back to the node that it was on before the most recent `enter`.
    pub(crate) fn leave(&mut self) {
        self.nodes.pop();
        self.node = *self.nodes.last().expect("a task lives on a node");
    }
}

impl Kernel {
    /// Adds a runnable task. The caller must have checked that `node` is alive. Fails the run and returns `false` if
    /// the task limit is exceeded.
    pub(crate) fn add_task(
        &mut self,
        node: NodeId,
        Builder { name, stack_size }: Builder,
        spawned_at: &'static Location<'static>,
        job: Job,
    ) -> bool {
        let serial = self.spawned;
        self.spawned += 1;
        self.live += 1;
        let slot = self.free.pop().unwrap_or_else(|| {
            self.tasks.push(Task::free(spawned_at));
            u32::try_from(self.tasks.len() - 1).expect("tasks are capped far below 2^32")
        });
        self.progress.spawned(slot, serial, name.clone(), &self.nodes[node.0].name, spawned_at);
        let task = &mut self.tasks[slot as usize];
        (task.serial, task.name, task.spawned_at) = (serial, name, spawned_at);
        (task.state, task.job, task.priority) = (State::Ready, Some(job), self.chooser.priority());
        task.stack_size = stack_size.filter(|&size| size > self.config.stack_size);
        task.scopes.clear();
        task.nodes.clear();
        task.owned = 1;
        task.enter(node);
        if self.trace.is_some() {
            let info = self.task_info(slot);
            self.trace.get_or_insert_default().tasks.push(info);
        }
        self.queue.push(Runnable::Task(slot));
        if self.live > self.config.max_tasks {
            self.fail_too_many_tasks();
        }
        self.live <= self.config.max_tasks
    }

    /// Makes the task that was just added end with any of `nodes` and `scopes`.
    pub(crate) fn bind_new_task(&mut self, nodes: &[NodeId], owned: usize, scopes: &[Key]) {
        let Some(&Runnable::Task(slot)) = self.queue.last() else { unreachable!("it is queued") };
        nodes.clone_into(&mut self.task_mut(slot).nodes);
        self.task_mut(slot).owned = owned;
        scopes.clone_into(&mut self.task_mut(slot).scopes);
    }

    /// Removes a task that has finished, or will never continue.
    pub(crate) fn remove_task(&mut self, slot: u32) {
        let task = &mut self.tasks[slot as usize];
        task.state = State::Free;
        task.epoch = task.epoch.wrapping_add(1);
        (task.wait.what, task.wait.location, task.released) = ("", None, None);
        (task.unwind_to, task.swallowed, task.handle, task.heir) = (None, 0, None, None);
        if self.holds_a_lock(slot) {
            self.forget_locks(slot, 0);
        }
        self.free.push(slot);
        self.live -= 1;
    }

    pub(crate) fn task(&self, slot: u32) -> &Task {
        &self.tasks[slot as usize]
    }

    pub(crate) fn task_mut(&mut self, slot: u32) -> &mut Task {
        &mut self.tasks[slot as usize]
    }

    #[inline]
    pub(crate) fn current_mut(&mut self) -> Option<&mut Task> {
        self.current.map(|slot| &mut self.tasks[slot as usize])
    }

    pub(crate) fn enter_frame(&mut self) -> Frame {
        let stack_size = self.config.stack_size;
        let Some(slot) = self.current else { return Frame { stack_size, ..Frame::default() } };
        let locks = self.held_by(slot).count();
        let task = self.task_mut(slot);
        Frame { stack_size, locks, owned: mem::replace(&mut task.owned, task.nodes.len()) }
    }

    pub(crate) fn leave_frame(&mut self, frame: Frame, was_abandoned: bool) {
        let Some(slot) = self.current else { return };
        let task = self.task_mut(slot);
        let depth = mem::replace(&mut task.owned, frame.owned);
        if was_abandoned {
            (depth..task.nodes.len()).for_each(|_| task.leave());
            self.work_for(self.task(slot).node());
            self.forget_locks(slot, frame.locks);
        }
    }

    /// Returns `true` if the running task has been killed.
    pub(crate) fn is_killed(&self) -> bool {
        self.current.is_some_and(|slot| self.task(slot).unwind_to.is_some())
    }

    /// Returns a handle that can wake the running task from its next wait.
    pub(crate) fn next_park_ref(&self) -> Option<TaskRef> {
        self.current.map(|slot| self.tasks[slot as usize].reference(slot))
    }

    /// Invalidates any handle from [`next_park_ref`](Self::next_park_ref), because the task will not wait after all.
    pub(crate) fn forget_park_ref(&mut self) {
        if let Some(task) = self.current_mut() {
            task.epoch = task.epoch.wrapping_add(1);
        }
    }

    /// Returns the serial number and slot of every live task, oldest first.
    pub(crate) fn live_tasks(&self) -> Vec<(u64, u32)> {
        let mut tasks: Vec<(u64, u32)> = (0..)
            .zip(&self.tasks)
            .filter(|(_, task)| task.state != State::Free)
            .map(|(slot, task)| (task.serial, slot))
            .collect();
        tasks.sort_unstable();
        tasks
    }

    pub(crate) fn task_info(&self, slot: u32) -> TaskInfo {
        let task = &self.tasks[slot as usize];
        TaskInfo {
            serial: task.serial,
            name: task.name.as_deref().map(str::to_owned),
            node: self.nodes[task.node().0].name.to_string(),
            spawned_at: task.spawned_at,
        }
    }
}
