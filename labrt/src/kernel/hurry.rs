//! Runs the *interrupted* tasks ahead of all others, so that they release any lock that labrt cannot see; see
//! [`foreign_locks`](crate::foreign_locks). A task is interrupted if it has been preempted or has stalled, and has not run since.

use std::collections::VecDeque;

use super::Kernel;
use super::tasks::State;

/// How many interruptions a hurried task is spared. A task that polls must still let the others run.
const GRACE: u32 = 100;

/// How often tasks may give way to each other in a row. Tasks in a deadlock would do so forever.
const MAX_TURNS: u32 = 1000;

#[derive(Default)]
pub(crate) struct Hurry {
    /// The tasks that run next, in this order.
    pub(super) queue: VecDeque<u32>,
    /// What the running task has left of its [`GRACE`].
    grace: u32,
    /// How often tasks have given way since `queue` was last empty.
    turns: u32,
    /// The latest wait for a foreign lock, after the step and the number of labrt calls at which it last tried.
    contention: ((u64, u32), Contention),
    /// `true` while tasks run although the test is over. They may then miss what it has dropped, so they cannot fail it.
    pub(crate) is_over: bool,
}

/// One task's attempts to take a foreign lock.
#[derive(Clone, Copy, Default)]
pub(crate) struct Contention {
    /// Identifies the code that wants the lock.
    pub(crate) place: u64,
    pub(crate) tries: usize,
    /// How often the run has passed its [turn](crate::turns) on.
    pub(crate) passes: u32,
    pub(crate) has_given_way: bool,
}

impl Hurry {
    fn next_turn(&self) -> u32 {
        if self.queue.is_empty() { 0 } else { self.turns + 1 }
    }

    #[inline]
    pub(super) fn next(&mut self) -> Option<u32> {
        self.queue.pop_front().inspect(|_| self.grace = GRACE)
    }

    /// Returns `true` if the running task must skip an interruption, because another task may be waiting for its lock.
    pub(crate) fn spares(&mut self) -> bool {
        self.grace = self.grace.saturating_sub(1);
        self.grace > 0 && !self.queue.is_empty()
    }
}

impl Kernel {
    pub(crate) fn has_interrupted_tasks(&self) -> bool {
        self.tasks.iter().any(|task| task.is_interrupted)
    }

    /// Returns the wait that the running task is in, or a new one if the task has moved on since.
    pub(crate) fn contention_at(&self, place: u64) -> Contention {
        let (moment, latest) = self.hurry.contention;
        let continues = moment == (self.switches, self.calls) && latest.place == place;
        if continues { latest } else { Contention { place, ..Contention::default() } }
    }

    pub(crate) fn remember(&mut self, contention: Contention) {
        self.hurry.contention = ((self.switches, self.calls), contention);
    }

    /// Returns `true` if the running task can give way, and that might help.
    pub(crate) fn can_hurry(&self) -> bool {
        self.current.is_some_and(|slot| self.task(slot).state == State::Running)
            && (!self.hurry.queue.is_empty() || self.has_interrupted_tasks())
            && self.hurry.next_turn() < MAX_TURNS
    }

    /// Schedules the interrupted tasks, and then the running task, which must suspend.
    pub(crate) fn hurry(&mut self) {
        self.hurry.turns = self.hurry.next_turn();
        let mut tasks: Vec<u32> = self.live_tasks().into_iter().map(|(_, slot)| slot).collect();
        tasks.retain(|&slot| self.task(slot).is_interrupted);
        // A scenario may rely on a paused node standing still, so its tasks are the last resort.
        let is_awake = |&slot: &u32| !self.is_paused(self.task(slot).node());
        let has_others = !self.hurry.queue.is_empty() || tasks.iter().any(is_awake);
        if has_others && self.hurry.turns < 2 && !self.hurry.is_over {
            tasks.retain(is_awake);
        }
        for slot in tasks {
            self.dequeue(slot);
            self.task_mut(slot).is_interrupted = false;
            self.hurry.queue.push_back(slot);
        }
        let slot = self.current.expect("only a task gives way");
        (self.task_mut(slot).state, self.task_mut(slot).calls) = (State::Ready, self.calls);
        self.hurry.queue.push_back(slot);
    }
}
