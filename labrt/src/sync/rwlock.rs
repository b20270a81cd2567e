//! A reader-writer lock that cooperates with the scheduler. In a simulation, the kernel stores the lock's wait queue.

use std::fmt;
use std::mem::DropGuard;
use std::ops::{Deref, DerefMut};
use std::time::Duration;

use super::held;
use crate::kernel::{self, Access, Key, Kind, Users};
use crate::mode::{Mode, mode};
use crate::{dying, task};

/// A reader-writer lock, like `parking_lot::RwLock`.
///
/// While a writer waits, new readers wait behind it. A task that already holds a read lock must therefore not call
/// [`read`](Self::read) again: if a writer arrives in between, the two tasks wait for each other forever.
///
/// A simulation detects such deadlocks and fails the run. It does the same if a task requests the write lock while
/// it holds a read lock.
///
/// ```
/// use labrt::sync::RwLock;
///
/// let leader = RwLock::new("S0");
/// assert_eq!(*leader.read(), "S0");
/// *leader.write() = "S2";
/// assert_eq!(leader.into_inner(), "S2");
/// ```
#[derive(Default)]
pub struct RwLock<T: ?Sized> {
    /// Keeps new readers from overtaking a waiting writer outside a simulation. The writer holds this mutex while it
    /// waits, and each reader must briefly acquire it first. `inner` alone is not enough, because the writer regularly
    /// stops waiting to check whether it has been killed, and `inner` would admit new readers at those moments.
    turnstile: parking_lot::Mutex<()>,
    users: Users,
    inner: parking_lot::RwLock<T>,
}

impl<T> RwLock<T> {
    /// Creates an unlocked reader-writer lock.
    pub const fn new(value: T) -> Self {
        RwLock {
            turnstile: parking_lot::Mutex::new(()),
            users: Users::new(),
            inner: parking_lot::RwLock::new(value),
        }
    }

    /// Consumes the lock and returns the value.
    pub fn into_inner(self) -> T {
        self.inner.into_inner()
    }
}

impl<T: ?Sized> RwLock<T> {
    /// Acquires the lock for reading, blocking while another task holds it for writing or waits to write.
    ///
    /// # Panics
    ///
    /// In a simulation, fails the run if blocking would deadlock, like [`Mutex::lock`](super::Mutex::lock).
    #[track_caller]
    pub fn read(&self) -> RwLockReadGuard<'_, T> {
        let inner = self.acquire(
            Access::Shared,
            || self.inner.try_read(),
            |time| self.inner.try_read_for(time),
        );
        RwLockReadGuard { inner, _released: Released(self.key()) }
    }

    /// Acquires the lock for writing, blocking while another task holds it.
    ///
    /// # Panics
    ///
    /// In a simulation, fails the run if blocking would deadlock, like [`Mutex::lock`](super::Mutex::lock).
    #[track_caller]
    pub fn write(&self) -> RwLockWriteGuard<'_, T> {
        let inner = self.acquire(
            Access::Exclusive,
            || self.inner.try_write(),
            |time| self.inner.try_write_for(time),
        );
        RwLockWriteGuard { inner, _released: Released(self.key()) }
    }

    /// Returns a mutable reference to the value, without locking: the exclusive borrow is enough.
    pub fn get_mut(&mut self) -> &mut T {
        self.inner.get_mut()
    }

    /// Acquires the lock in any [`Mode`]. `try_take` does not block; `try_take_for` blocks for at most the given time.
    #[track_caller]
    fn acquire<G>(
        &self,
        access: Access,
        try_take: impl Fn() -> Option<G>,
        try_take_for: impl Fn(Duration) -> Option<G>,
    ) -> G {
        match mode() {
            Mode::Simulated => take_in_turn(self.key(), &self.users, access, try_take),
            Mode::Observing => held::observed(try_take()),
            Mode::Real | Mode::Outside => {
                let turnstile = held::block_thread(|time| self.turnstile.try_lock_for(time));
                let _closed = (access == Access::Exclusive).then_some(turnstile);
                held::block_thread(try_take_for)
            }
        }
    }

    fn key(&self) -> Key {
        Key::of(&raw const self.inner, Kind::Lock)
    }
}

/// Acquires the lock in a simulation, after the tasks that requested it earlier.
///
/// Callbacks that the scheduler runs (`event::after`) and dying tasks must not block, so they skip the queue.
#[track_caller]
fn take_in_turn<G>(
    lock: Key,
    users: &Users,
    access: Access,
    try_take: impl Fn() -> Option<G>,
) -> G {
    let what = match access {
        Access::Shared => "a rwlock (to read)",
        Access::Exclusive => "a rwlock (to write)",
    };
    task::preemption_point();
    // The task leaves the queue when its wait ends, even if it is killed.
    let queued = (!dying::is_dying()).then(|| {
        kernel::with(|kernel| kernel.join_queue(lock, access));
        DropGuard::new(lock, |lock| kernel::with(|kernel| kernel.leave_queue(lock)))
    });
    loop {
        if !kernel::with(|kernel| kernel.must_wait_in_queue(lock))
            && let Some(guard) = try_take()
        {
            held::note(lock, users, access);
            drop(queued);
            return guard;
        }
        held::wait_for(lock, what);
    }
}

impl<T: ?Sized + fmt::Debug> fmt::Debug for RwLock<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

/// An RAII guard for a [`RwLock`] that is locked for reading. The lock is released when the guard is dropped.
#[must_use = "the lock is released as soon as the guard is dropped"]
pub struct RwLockReadGuard<'a, T: ?Sized> {
    inner: parking_lot::RwLockReadGuard<'a, T>,
    _released: Released,
}

/// An RAII guard for a [`RwLock`] that is locked for writing. The lock is released when the guard is dropped.
#[must_use = "the lock is released as soon as the guard is dropped"]
pub struct RwLockWriteGuard<'a, T: ?Sized> {
    inner: parking_lot::RwLockWriteGuard<'a, T>,
    _released: Released,
}

impl<T: ?Sized> Deref for RwLockReadGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.inner
    }
}

impl<T: ?Sized> Deref for RwLockWriteGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.inner
    }
}

impl<T: ?Sized> DerefMut for RwLockWriteGuard<'_, T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.inner
    }
}

/// When dropped, tells the kernel that a lock was released and wakes the waiting tasks. This must be the last field of
/// a lock guard, so that the underlying lock is released first.
struct Released(Key);

impl Drop for Released {
    fn drop(&mut self) {
        if mode() != Mode::Simulated {
            return;
        }
        let interruption = kernel::with(|kernel| {
            kernel.release(self.0);
            kernel.wake_unblocked(self.0);
            kernel.preemption_or_gap()
        });
        if let Some(interruption) = interruption {
            held::interrupt_after_unlock(interruption, self.0);
        }
    }
}
