//! Which task holds which lock, for reports of deadlocks and for gaps.

use std::panic::Location;

use super::tasks::Waiting;
use super::{Kernel, Key, MAX_OPERATIONS};

pub(super) struct Held {
    /// The task that holds the lock.
    slot: u32,
    pub(super) lock: Key,
    pub(super) taken_at: &'static Location<'static>,
}

impl Kernel {
    /// Records that the running task has acquired a lock.
    #[inline]
    pub(crate) fn hold(&mut self, lock: Key, taken_at: &'static Location<'static>) {
        if let Some(slot) = self.current {
            self.held.push(Held { slot, lock, taken_at });
        }
    }

    /// The fast path of acquiring a lock: counts the operation, and records the lock. Returns `false`, having done
    /// nothing, if the task may be [interrupted](Self::interruption) or memory must be allocated.
    #[inline]
    pub(crate) fn hold_if_undisturbed(
        &mut self,
        lock: Key,
        taken_at: &'static Location<'static>,
    ) -> bool {
        let is_undisturbed = self.calls < MAX_OPERATIONS
            && self.gap_hook.is_none()
            && !self.chooser.may_preempt(&self.queue)
            && self.held.len() < self.held.capacity();
        if is_undisturbed {
            self.hold(lock, taken_at);
            self.polls(taken_at);
        }
        is_undisturbed
    }

    /// Records that the running task has released a lock.
    #[inline]
    pub(crate) fn release(&mut self, lock: Key) {
        let Some(slot) = self.current else { return };
        let is_it = |held: &mut Held| (held.slot, held.lock) == (slot, lock);
        if self.gap_hook.is_some() || self.held.pop_if(is_it).is_none() {
            self.release_any(slot, lock);
        }
    }

    /// The slow path of [`release`](Self::release): the lock is not the last one acquired, or gaps are watched.
    #[cold]
    fn release_any(&mut self, slot: u32, lock: Key) {
        let place = self.held.iter().rposition(|held| (held.slot, held.lock) == (slot, lock));
        if let Some(place) = place {
            self.task_mut(slot).released = Some(self.held.remove(place).taken_at);
        }
    }

    /// Forgets the locks of a task that has ended.
    pub(super) fn release_all(&mut self, slot: u32) {
        if self.holds_a_lock(slot) {
            self.held.retain(|held| held.slot != slot);
        }
    }

    pub(super) fn held_by(&self, slot: u32) -> impl Iterator<Item = &Held> {
        self.held.iter().filter(move |held| held.slot == slot)
    }

    pub(crate) fn holds_a_lock(&self, slot: u32) -> bool {
        self.held_by(slot).next().is_some()
    }

    /// Returns where a task waited on a condition variable, if it has held the lock ever since.
    pub(crate) fn just_woken_at(&self, slot: u32) -> Option<&'static Location<'static>> {
        let wait = &self.task(slot).wait;
        let is_condvar = [Waiting::CONDVAR, Waiting::RELOCK].contains(&wait.what);
        let holds = |place: &&Location<'_>| self.held_by(slot).any(|held| held.taken_at == *place);
        wait.location.filter(|place| is_condvar && holds(place))
    }
}
