//! A mutex that cooperates with the scheduler. The locking logic is in `held`.

use std::fmt;
use std::ops::{Deref, DerefMut};

use super::held;
use crate::dying;
use crate::kernel::{self, Access, Key, Kind, Users, Waiting};
use crate::mode::{Mode, mode};
use crate::stall;
use crate::task::{self, preemption_point};

/// A mutual exclusion lock, like `parking_lot::Mutex`: there is no poisoning, and `lock()` returns a guard.
///
/// A simulation detects deadlocks: if a task locks a mutex that it already holds, or completes a cycle of
/// tasks waiting for each other, the run fails with a message that shows where each lock was acquired.
///
/// ```
/// use labrt::sync::Mutex;
///
/// let votes = Mutex::new(1);
/// *votes.lock() += 1;
/// assert_eq!(*votes.lock(), 2);
/// ```
#[derive(Default)]
pub struct Mutex<T: ?Sized> {
    users: Users,
    inner: parking_lot::Mutex<T>,
}

impl<T> Mutex<T> {
    /// Creates an unlocked mutex.
    pub const fn new(value: T) -> Self {
        Mutex { users: Users::new(), inner: parking_lot::Mutex::new(value) }
    }

    /// Consumes the mutex and returns the value.
    pub fn into_inner(self) -> T {
        self.inner.into_inner()
    }
}

impl<T: ?Sized> Mutex<T> {
    /// Acquires the mutex, blocking until it is free. The mutex is released when the guard is dropped.
    ///
    /// # Panics
    ///
    /// In a simulation, a deadlock unwinds the task and fails the run. This happens if the task already holds the
    /// mutex, or if blocking would complete a cycle of tasks waiting for each other's locks.
    #[track_caller]
    #[inline]
    pub fn lock(&self) -> MutexGuard<'_, T> {
        MutexGuard { lock: self, inner: Some(self.take("a mutex")) }
    }

    /// Tries to acquire the mutex without blocking.
    #[track_caller]
    pub fn try_lock(&self) -> Option<MutexGuard<'_, T>> {
        if matches!(mode(), Mode::Simulated | Mode::Real) {
            preemption_point();
        }
        let Some(inner) = self.inner.try_lock().filter(|_| !self.lingers()) else {
            return stall::after(None);
        };
        if mode() == Mode::Simulated {
            held::note(self.key(), &self.users, Access::Exclusive);
        }
        Some(MutexGuard { lock: self, inner: Some(inner) })
    }

    /// Returns a mutable reference to the value, without locking: the exclusive borrow is enough.
    pub fn get_mut(&mut self) -> &mut T {
        self.inner.get_mut()
    }

    /// Returns `true` if the mutex is locked.
    #[track_caller]
    pub fn is_locked(&self) -> bool {
        stall::after_nonblocking(self.inner.is_locked() || self.lingers())
    }

    fn lingers(&self) -> bool {
        mode() == Mode::Simulated && kernel::with(|kernel| kernel.lingers(self.key()))
    }

    #[track_caller]
    #[inline]
    fn take(&self, what: &'static str) -> parking_lot::MutexGuard<'_, T> {
        held::acquire(
            self.key(),
            &self.users,
            what,
            || self.inner.try_lock(),
            |time| self.inner.try_lock_for(time),
        )
    }

    #[inline]
    fn key(&self) -> Key {
        Key::of(&raw const self.inner, Kind::Lock)
    }
}

impl<T: ?Sized + fmt::Debug> fmt::Debug for Mutex<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

impl<T> From<T> for Mutex<T> {
    fn from(value: T) -> Self {
        Mutex::new(value)
    }
}

/// An RAII guard for a locked [`Mutex`]. Dropping the guard unlocks the mutex.
#[must_use = "the lock is released as soon as the guard is dropped"]
pub struct MutexGuard<'a, T: ?Sized> {
    lock: &'a Mutex<T>,
    /// The underlying guard. It is `None` only while the lock is released by a condition variable or `unlocked`.
    inner: Option<parking_lot::MutexGuard<'a, T>>,
}

impl<T: ?Sized> MutexGuard<'_, T> {
    pub(super) fn key(&self) -> Key {
        self.lock.key()
    }

    /// Releases the lock so that the task can wait on a condition variable. The guard stays empty until
    /// [`relock`](Self::relock) or [`refill`](Self::refill) is called.
    pub(super) fn unlock_to_wait(&mut self) {
        self.inner = None;
        if mode() == Mode::Simulated {
            held::release(self.lock.key());
        }
    }

    /// Reacquires the lock after [`unlock_to_wait`](Self::unlock_to_wait).
    #[track_caller]
    pub(super) fn relock(&mut self) {
        self.inner = Some(self.lock.take(Waiting::RELOCK));
    }

    /// Reacquires the lock, if the guard is empty. A killed task takes it only if it is free, without telling the kernel:
    /// most guards are merely dropped next. A destructor that reads through a guard that is still empty is abandoned.
    pub(super) fn refill(&mut self) {
        if self.inner.is_some() {
            return;
        }
        if dying::is_dying() || task::is_killed() || mode() == Mode::Observing {
            self.inner = self.lock.inner.try_lock();
            // A task that only visits the dead node must survive, so it lets the lock's holder unwind first.
            while self.inner.is_none() && dying::visitor_waits() {
                self.inner = self.lock.inner.try_lock();
            }
        } else {
            self.relock();
        }
    }
}

/// Refills an empty guard if its task unwinds, since a destructor may read through the guard.
pub(super) struct Refill<'g, 'a, T: ?Sized>(pub(super) &'g mut MutexGuard<'a, T>);

impl<T: ?Sized> Drop for Refill<'_, '_, T> {
    fn drop(&mut self) {
        self.0.refill();
    }
}

impl<T: ?Sized> MutexGuard<'_, T> {
    /// Releases the lock, calls `f`, and reacquires the lock, even if `f` panics.
    #[track_caller]
    pub fn unlocked<U>(guard: &mut Self, f: impl FnOnce() -> U) -> U {
        let refill = Refill(guard);
        drop(MutexGuard { lock: refill.0.lock, inner: refill.0.inner.take() });
        let value = f();
        *refill.0 = refill.0.lock.lock();
        value
    }
}

impl<T: ?Sized> Deref for MutexGuard<'_, T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        self.inner.as_ref().unwrap_or_else(|| dying::abandon())
    }
}

impl<T: ?Sized> DerefMut for MutexGuard<'_, T> {
    #[inline]
    fn deref_mut(&mut self) -> &mut T {
        self.inner.as_mut().unwrap_or_else(|| dying::abandon())
    }
}

impl<T: ?Sized> Drop for MutexGuard<'_, T> {
    #[inline]
    fn drop(&mut self) {
        if self.inner.take().is_some() {
            held::released(self.lock.key());
        }
    }
}

impl<T: ?Sized + fmt::Debug> fmt::Debug for MutexGuard<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}

impl<T: ?Sized + fmt::Display> fmt::Display for MutexGuard<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        (**self).fmt(f)
    }
}
