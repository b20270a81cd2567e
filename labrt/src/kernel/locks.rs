//! Tracks which task holds each lock, and which tasks are queued for each `RwLock`. The holders are needed to report
//! deadlocks, and to detect the gaps between critical sections (see `gap.rs`).

use std::panic::Location;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::tasks::Waiting;
use super::{Kernel, Key};
use crate::place;

/// How a task holds or requests a lock. A mutex is always exclusive.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    Shared,
    /// Shared with readers, but not with other tasks that may upgrade.
    Upgradable,
    Exclusive,
    /// Only in a request: for `Shared`, by a task that may have it already.
    Recursive,
    /// Only in a request: for `Exclusive`, by the task that has `Upgradable`.
    Upgrade,
}

impl Access {
    fn excludes(self, other: Access) -> bool {
        let reads = |access| matches!(access, Access::Shared | Access::Recursive);
        let admits_readers = |access| reads(access) || access == Access::Upgradable;
        !(reads(self) && admits_readers(other) || reads(other) && admits_readers(self))
    }

    /// Returns `true` if the task must overtake waiting writers, since they may be waiting for it.
    pub(crate) fn skips_the_queue(self) -> bool {
        matches!(self, Access::Recursive | Access::Upgrade)
    }
}

/// Remembers whether more than one task has acquired a lock. It is stored in the lock itself, because a [`Key`] is an
/// address, which a later lock may reuse.
///
/// The upper half identifies the run, since a static lock outlives it. The lower half is the serial number of the only
/// user, or all ones if there are several.
#[derive(Default)]
pub(crate) struct Users(AtomicU64);

impl Users {
    const SEVERAL: u64 = u32::MAX as u64;

    pub(crate) const fn new() -> Users {
        Users(AtomicU64::new(0))
    }

    /// Returns the value that stands for "several users" in a new run.
    pub(super) fn several_in_a_new_run() -> u64 {
        static RUNS: AtomicU64 = AtomicU64::new(1);
        RUNS.fetch_add(1, Relaxed) << 32 | Users::SEVERAL
    }

    /// Adds a task, and returns `true` if it is the only user in this run.
    #[inline]
    fn add(&self, several: u64, task: impl FnOnce() -> u64) -> bool {
        let before = self.0.load(Relaxed);
        if before == several {
            return false;
        }
        let alone = several & !Users::SEVERAL | task();
        let is_alone = before == alone || before | Users::SEVERAL != several;
        self.0.store(if is_alone { alone } else { several }, Relaxed);
        is_alone
    }
}

pub(super) struct Held {
    /// The task that holds the lock.
    slot: u32,
    pub(super) lock: Key,
    access: Access,
    /// `true` if no other task had acquired the lock before.
    is_private: bool,
    pub(super) taken_at: &'static Location<'static>,
}

impl Held {
    #[inline(always)]
    fn is(&self, slot: u32, lock: Key, access: Access) -> bool {
        (self.slot, self.lock, self.access) == (slot, lock, access)
    }
}

/// A task's place in the queue for a `RwLock`. The task keeps its place until it has acquired the lock, even after it
/// is woken. Otherwise another task could take the lock before the woken task runs.
pub(super) struct Request {
    slot: u32,
    lock: Key,
    access: Access,
}

/// A task that prevents another task from acquiring a lock.
#[derive(Clone, Copy)]
pub(super) struct Blocker {
    pub(super) slot: u32,
    /// The source line where this task acquired the lock. `None` if this task is only ahead in the queue, and does not
    /// hold the lock.
    pub(super) taken_at: Option<&'static Location<'static>>,
}

impl Kernel {
    /// Records that the running task has acquired a lock.
    #[inline(always)]
    pub(crate) fn hold(
        &mut self,
        lock: Key,
        users: &Users,
        access: Access,
        taken_at: &'static Location<'static>,
    ) {
        if let Some(slot) = self.current {
            let is_private = users.add(self.several_users, || self.task(slot).serial);
            self.held.push(Held { slot, lock, access, is_private, taken_at });
        }
        self.stop_lingering(lock);
    }

    /// Records that the running task has released a lock. Returns `false` if the task was not known to hold it.
    #[inline]
    pub(crate) fn release(&mut self, lock: Key, access: Access) -> bool {
        let Some(slot) = self.current else { return true };
        let is_it = |held: &mut Held| held.is(slot, lock, access);
        !self.is_watching_locks() && self.held.pop_if(is_it).is_some()
            || self.release_any(slot, lock, access)
    }

    /// The slow path of [`release`](Self::release). It is used if locks are released out of order, or if the harness
    /// may interrupt tasks between critical sections.
    #[cold]
    fn release_any(&mut self, slot: u32, lock: Key, access: Access) -> bool {
        let place = self.held.iter().rposition(|held| held.is(slot, lock, access));
        if let Some(place) = place {
            self.task_mut(slot).released = Some(self.held.remove(place).taken_at);
        }
        place.is_some()
    }

    /// Records that the running task holds a `RwLock` in another way now, and wakes the tasks that this admits.
    pub(crate) fn convert(&mut self, lock: Key, from: Access, to: Access) {
        let Some(slot) = self.current else { return };
        if let Some(held) = self.held.iter_mut().rfind(|held| held.is(slot, lock, from)) {
            held.access = to;
            self.wake_unblocked(lock);
        }
    }

    /// Returns `true` if a task other than the running one holds `lock`.
    pub(crate) fn is_held_by_another(&self, lock: Key) -> bool {
        self.held.iter().any(|held| held.lock == lock && Some(held.slot) != self.current)
    }

    /// Returns `true` if a task of this run keeps the running task or event from taking `lock`.
    pub(crate) fn is_held_in_this_run(&self, lock: Key) -> bool {
        self.current
            .map_or_else(|| self.is_held_by_another(lock), |slot| self.is_blocked(slot, lock))
            || self.leaked.contains(&lock)
    }

    /// Returns a number of at least 2³² that no other simulation in this process has.
    pub(crate) fn run_id(&self) -> u64 {
        self.several_users
    }

    /// Adds the running task to a `RwLock`'s queue. Does nothing for a killed task, which will not wait.
    pub(crate) fn join_queue(&mut self, lock: Key, access: Access) {
        if let Some(slot) = self.current.filter(|&slot| self.task(slot).unwind_to.is_none()) {
            let place = if access.skips_the_queue() { 0 } else { self.requests.len() };
            self.requests.insert(place, Request { slot, lock, access });
        }
    }

    /// Removes the running task from a `RwLock`'s queue, and wakes any queued tasks that are no longer blocked.
    pub(crate) fn leave_queue(&mut self, lock: Key) {
        self.requests.retain(|request| Some(request.slot) != self.current);
        self.wake_unblocked(lock);
    }

    /// Returns `true` if the running task is queued for a `RwLock` and cannot acquire it yet.
    pub(crate) fn must_wait_in_queue(&self, lock: Key) -> bool {
        let own = self.requests.iter().find(|request| Some(request.slot) == self.current);
        own.is_some_and(|own| self.is_blocked(own.slot, lock))
    }

    /// Wakes the tasks at the front of a `RwLock`'s queue that can now acquire it: one writer, or several readers.
    pub(crate) fn wake_unblocked(&mut self, lock: Key) {
        let queued = self.requests.iter().filter(|request| request.lock == lock);
        let mut unblocked = Vec::new();
        for request in queued {
            if !self.is_blocked(request.slot, lock) {
                unblocked.push(request.slot);
            } else if request.access != Access::Upgradable {
                break; // no later task can pass this one
            }
        }
        for slot in unblocked {
            self.wake(self.task(slot).reference(slot), false);
        }
    }

    pub(super) fn is_blocked(&self, slot: u32, lock: Key) -> bool {
        self.blockers(slot, lock).next().is_some()
    }

    /// Returns the tasks that keep the task in `slot` from acquiring `lock`. These blockers are every conflicting
    /// holder, and the first conflicting task that is ahead in the queue. Other queued tasks are left out, because they
    /// are waiting for the same blockers.
    pub(super) fn blockers(&self, slot: u32, lock: Key) -> impl Iterator<Item = Blocker> {
        let (ahead, access) = match self.requests.iter().position(|request| request.slot == slot) {
            Some(place) => (&self.requests[..place], self.requests[place].access),
            None => (&[][..], Access::Exclusive),
        };
        let conflicts = move |other_lock, other| other_lock == lock && access.excludes(other);
        let is_upgraded =
            move |held: &Held| access == Access::Upgrade && held.is(slot, lock, Access::Upgradable);
        let blocks = move |held: &&Held| conflicts(held.lock, held.access) && !is_upgraded(held);
        let holders = self.held.iter().filter(blocks);
        let queued = ahead.iter().find(|request| conflicts(request.lock, request.access));
        holders
            .map(|held| Blocker { slot: held.slot, taken_at: Some(held.taken_at) })
            .chain(queued.map(|request| Blocker { slot: request.slot, taken_at: None }))
    }

    /// Forgets all but the first `kept` locks of a task, because their guards have been abandoned.
    pub(super) fn forget_locks(&mut self, slot: u32, kept: usize) {
        let mut seen = 0;
        self.held.retain(|held| {
            seen += usize::from(held.slot == slot);
            let is_kept = held.slot != slot || seen <= kept;
            self.leaked.extend((!is_kept).then_some(held.lock));
            is_kept
        });
    }

    pub(super) fn held_by(&self, slot: u32) -> impl Iterator<Item = &Held> {
        self.held.iter().filter(move |held| held.slot == slot)
    }

    pub(crate) fn holds_a_lock(&self, slot: u32) -> bool {
        self.held_by(slot).next().is_some()
    }

    /// Returns `true` if every lock that the task holds was acquired in `folder`.
    pub(crate) fn holds_only_locks_of(&self, slot: u32, folder: &str) -> bool {
        self.held_by(slot).all(|held| place::is_in(held.taken_at, folder))
    }

    /// Returns `true` if no other task has asked for any of the locks that the task holds.
    pub(crate) fn holds_only_private_locks(&self, slot: u32) -> bool {
        self.held_by(slot).all(|held| held.is_private && !self.is_waited_for(held.lock))
    }

    /// Returns the location of the task's last condition variable wait, if the task has held the lock ever since.
    pub(crate) fn just_woken_at(&self, slot: u32) -> Option<&'static Location<'static>> {
        let wait = &self.task(slot).wait;
        let is_condvar = [Waiting::CONDVAR, Waiting::RELOCK].contains(&wait.what);
        let holds = |place: &&Location<'_>| self.held_by(slot).any(|held| held.taken_at == *place);
        wait.location.filter(|place| is_condvar && holds(place))
    }
}
