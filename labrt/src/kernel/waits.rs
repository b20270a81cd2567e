//! Parking and waking tasks by key. Every lock, channel and join is built on this.
//!
//! A [`Key`] combines the address of what a task waits for with a [`Kind`]. Keys are only looked up, never
//! ordered, so addresses cannot influence a run.

use std::panic::Location;

use super::Kernel;
use super::tasks::{State, TaskRef};
use super::timers::Due;

/// Identifies something that tasks can wait for, such as a lock or a condition variable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Key(pub(crate) u64);

/// Distinguishes different kinds of wait on the same address.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Kind {
    Lock = 0,
    Condvar = 1,
    Receive = 2,
    Send = 3,
}

impl Key {
    /// Creates a key. `address` must point to something that outlives the wait and is not zero-sized.
    #[inline]
    pub(crate) fn of<T: ?Sized>(address: *const T, kind: Kind) -> Self {
        Key(((address.cast::<()>() as u64) << 2) | kind as u64)
    }
}

/// A hash table from keys to the tasks parked on them, with each bucket in arrival order. When a task wakes up, it is
/// removed from all of its keys.
pub(crate) struct Waits {
    buckets: [Vec<(Key, TaskRef)>; 256],
}

impl Default for Waits {
    fn default() -> Self {
        Waits { buckets: [const { Vec::new() }; _] }
    }
}

impl Waits {
    fn bucket(key: Key) -> usize {
        (key.0.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 56) as usize
    }

    fn add(&mut self, key: Key, task: TaskRef) {
        self.buckets[Waits::bucket(key)].push((key, task));
    }

    fn remove(&mut self, key: Key, task: TaskRef) {
        let bucket = &mut self.buckets[Waits::bucket(key)];
        if bucket.pop_if(|wait| *wait == (key, task)).is_none() {
            bucket.retain(|wait| *wait != (key, task));
        }
    }

    /// Returns the tasks that are parked on `key`, in order of arrival.
    fn of(&self, key: Key) -> impl Iterator<Item = TaskRef> {
        let bucket = &self.buckets[Waits::bucket(key)];
        bucket.iter().filter(move |wait| wait.0 == key).map(|wait| wait.1)
    }
}

impl Kernel {
    /// Marks the running task as parked; see [`park`](crate::task::park). The task must suspend immediately afterwards.
    pub(crate) fn begin_park(
        &mut self,
        what: &'static str,
        keys: &[Key],
        deadline: Option<u64>,
        location: &'static Location<'static>,
    ) {
        let slot = self.current.expect("only a task can wait");
        let now = self.now;
        let task = &mut self.tasks[slot as usize];
        task.state = State::Parked;
        task.timed_out = false;
        task.released = None;
        task.wait.what = what;
        task.wait.since = now;
        task.wait.location = Some(location);
        task.wait.has_deadline = deadline.is_some();
        task.wait.keys.clear();
        let reference = task.reference(slot);
        for key in keys {
            task.wait.keys.push(*key);
            self.waits.add(*key, reference);
        }
        if let Some(deadline) = deadline {
            self.timers.set(deadline, Due::Wake(reference));
        }
    }

    /// Makes a parked task runnable. Does nothing if the wait that `task` refers to has ended.
    pub(crate) fn wake(&mut self, task: TaskRef, by_timer: bool) {
        if !self.is_waiting(task) {
            if by_timer {
                self.timers.unmark_stale();
            }
            return;
        }
        self.unlink(task.slot, by_timer);
        let woken = &mut self.tasks[task.slot as usize];
        woken.timed_out = by_timer;
        woken.notified = !by_timer;
        woken.state = State::Ready;
        self.queue.push(super::Runnable::Task(task.slot));
    }

    /// Wakes one of the tasks that are parked on `key`, chosen at random. Returns `false` if there are none.
    #[inline]
    pub(crate) fn wake_one(&mut self, key: Key) -> bool {
        self.is_waited_for(key) && self.wake_chosen(key)
    }

    fn wake_chosen(&mut self, key: Key) -> bool {
        let chosen = self.chooser.one_of(self.waits.of(key).count());
        let Some(task) = self.waits.of(key).nth(chosen) else { return false };
        self.wake(task, false);
        true
    }

    /// Passes a task's wake-up on to other waiters. Call this if the task was woken but then killed before it could
    /// run, because the wake-up would otherwise be lost.
    ///
    /// For each key that the task waited on, this wakes the first waiter that is not also being killed.
    pub(super) fn pass_on(&mut self, slot: u32) {
        let keys = std::mem::take(&mut self.tasks[slot as usize].wait.keys);
        for &key in &keys {
            let lives = |task: &TaskRef| self.tasks[task.slot as usize].unwind_to.is_none();
            let next = self.waits.of(key).find(lives);
            if let Some(task) = next {
                self.wake(task, false);
            }
        }
        self.tasks[slot as usize].wait.keys = keys;
    }

    #[inline]
    pub(crate) fn wake_all(&mut self, key: Key) -> usize {
        if self.is_waited_for(key) { self.wake_each(key) } else { 0 }
    }

    #[inline(never)]
    fn wake_each(&mut self, key: Key) -> usize {
        let mut woken = 0;
        while let Some(task) = { self.waits.of(key).next() } {
            self.wake(task, false);
            woken += 1;
        }
        woken
    }

    #[inline]
    pub(crate) fn is_waited_for(&self, key: Key) -> bool {
        self.waits.of(key).next().is_some()
    }

    /// Returns the task that has been parked on `key` for the longest time.
    pub(crate) fn first_waiter(&self, key: Key) -> Option<u32> {
        self.waits.of(key).next().map(|task| task.slot)
    }

    /// Returns `true` if the task has been notified and can run, but has not run yet.
    pub(crate) fn is_about_to_run(&self, slot: u32) -> bool {
        self.task(slot).notified && !self.is_paused(self.task(slot).node())
    }

    pub(super) fn is_waiting(&self, task: TaskRef) -> bool {
        let found = &self.tasks[task.slot as usize];
        found.epoch == task.epoch && found.state == State::Parked
    }

    /// Ends a task's wait. Removes the task from the waiters of every key that it was parked on, and invalidates every
    /// `TaskRef` for that wait.
    #[inline(always)]
    pub(super) fn unlink(&mut self, slot: u32, by_timer: bool) {
        let task = &mut self.tasks[slot as usize];
        let reference = task.reference(slot);
        task.epoch = task.epoch.wrapping_add(1);
        let stale_timer = task.wait.has_deadline && !by_timer;
        for key in &task.wait.keys {
            self.waits.remove(*key, reference);
        }
        if stale_timer {
            let tasks = &self.tasks;
            self.timers.mark_stale(|task| tasks[task.slot as usize].epoch == task.epoch);
        }
    }
}
