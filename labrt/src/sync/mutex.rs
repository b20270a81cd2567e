//! The three mutexes, which cooperate with the scheduler. The locking logic is in `held`.

use std::fmt;
use std::time::Duration;

use super::guard::{guard, mapped_guard};
use super::held::{self, Limit, Release};
use crate::kernel::{self, Access, Key, Kind, Users, Waiting};
use crate::mode::{Mode, is_real_time, mode};
use crate::stall;
use crate::task::preemption_point;
use crate::time::Instant;

/// Defines a mutex around the `parking_lot` type of the same name. The type needs a method `try_take`, which returns
/// the real guard if the running task may have it.
macro_rules! mutex {
    ($(#[$doc:meta])* $Mutex:ident, $Guard:ident, $constant:ident) => {
        $(#[$doc])*
        #[derive(Default)]
        pub struct $Mutex<T: ?Sized> {
            users: Users,
            inner: parking_lot::$Mutex<T>,
        }

        #[doc = concat!("The same as [`", stringify!($Mutex), "::new`].")]
        pub const fn $constant<T>(value: T) -> $Mutex<T> {
            $Mutex::new(value)
        }

        impl<T> $Mutex<T> {
            /// Creates an unlocked mutex.
            pub const fn new(value: T) -> Self {
                $Mutex { users: Users::new(), inner: parking_lot::$Mutex::new(value) }
            }

            /// Consumes the mutex and returns the value.
            pub fn into_inner(self) -> T {
                self.inner.into_inner()
            }
        }

        impl<T: ?Sized> $Mutex<T> {
            /// Acquires the mutex, blocking until it is free. The mutex is released when the guard is dropped.
            ///
            /// # Panics
            ///
            /// In a simulation, a deadlock unwinds the task and fails the run. This happens if the task would wait for
            /// itself, or would complete a cycle of tasks that wait for each other's locks.
            #[track_caller]
            #[inline]
            pub fn lock(&self) -> $Guard<'_, T> {
                $Guard { lock: self, inner: Some(self.take(held::MUTEX)) }
            }

            /// Tries to acquire the mutex without blocking.
            #[track_caller]
            pub fn try_lock(&self) -> Option<$Guard<'_, T>> {
                if matches!(mode(), Mode::Simulated | Mode::Real) {
                    preemption_point();
                }
                let inner = held::take_in_this_run(self.key(), Limit::Now, || self.try_take());
                let Some(inner) = inner.filter(|_| !lingers(self.key())) else {
                    return stall::after(None);
                };
                if mode() == Mode::Simulated {
                    held::note(self.key(), &self.users, Access::Exclusive);
                }
                Some($Guard { lock: self, inner: Some(inner) })
            }

            /// Tries to acquire the mutex, blocking for at most `timeout`.
            #[track_caller]
            pub fn try_lock_for(&self, timeout: Duration) -> Option<$Guard<'_, T>> {
                self.try_lock_until(Instant::now() + timeout)
            }

            /// Tries to acquire the mutex, blocking until `deadline` at the latest.
            #[track_caller]
            pub fn try_lock_until(&self, deadline: Instant) -> Option<$Guard<'_, T>> {
                let inner = held::wait(
                    self.key(),
                    &self.users,
                    (held::MUTEX, Limit::Until(deadline)),
                    None,
                    || self.try_take(),
                    |time| self.inner.try_lock_for(time),
                )?;
                Some($Guard { lock: self, inner: Some(inner) })
            }

            /// Returns a mutable reference to the value, without locking: the exclusive borrow is enough.
            pub fn get_mut(&mut self) -> &mut T {
                self.inner.get_mut()
            }

            /// Returns a pointer to the value, without locking.
            pub fn data_ptr(&self) -> *mut T {
                self.inner.data_ptr()
            }

            /// Returns `true` if the mutex is locked.
            #[track_caller]
            pub fn is_locked(&self) -> bool {
                stall::after_nonblocking(self.inner.is_locked() || lingers(self.key()))
            }

            #[track_caller]
            #[inline]
            fn take(&self, what: &'static str) -> parking_lot::$Guard<'_, T> {
                held::acquire(
                    self.key(),
                    &self.users,
                    what,
                    || self.try_take(),
                    |time| self.inner.try_lock_for(time),
                )
            }

            #[inline]
            fn key(&self) -> Key {
                Key::of(&raw const self.inner, Kind::Lock)
            }
        }

        impl<T: ?Sized + fmt::Debug> fmt::Debug for $Mutex<T> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.inner.fmt(f)
            }
        }

        impl<T> From<T> for $Mutex<T> {
            fn from(value: T) -> Self {
                $Mutex::new(value)
            }
        }
    };
}

fn lingers(mutex: Key) -> bool {
    mode() == Mode::Simulated && kernel::with(|kernel| kernel.lingers(mutex))
}

mutex! {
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
    Mutex, MutexGuard, const_mutex
}

guard! {
    /// An RAII guard for a locked [`Mutex`]. Dropping the guard unlocks the mutex.
    MutexGuard of Mutex, mutex, lock, try_take, Release::Mutex, mut
}

mapped_guard!(MappedMutexGuard of MutexGuard, try_map_or_err, mut);

impl<T: ?Sized> Mutex<T> {
    #[inline]
    fn try_take(&self) -> Option<parking_lot::MutexGuard<'_, T>> {
        self.inner.try_lock()
    }
}

impl<'a, T: ?Sized> MutexGuard<'a, T> {
    /// Returns a reference to the value, and leaves the mutex locked for good.
    pub fn leak(mut guard: Self) -> &'a mut T {
        parking_lot::MutexGuard::leak(Self::take_inner(&mut guard))
    }

    pub(super) fn key(guard: &Self) -> Key {
        guard.lock.key()
    }

    /// Releases the lock so that the task can wait on a condition variable. The guard stays empty until
    /// [`relock`](Self::relock) or [`refill`](Self::refill) is called.
    pub(super) fn unlock_to_wait(guard: &mut Self) {
        guard.inner = None;
        if mode() == Mode::Simulated {
            held::release(guard.lock.key());
        }
    }

    /// Reacquires the lock after [`unlock_to_wait`](Self::unlock_to_wait).
    #[track_caller]
    pub(super) fn relock(guard: &mut Self) {
        guard.inner = Some(guard.lock.take(Waiting::RELOCK));
    }
}

mutex! {
    /// A [`Mutex`] whose every unlock is [fair](MutexGuard::unlock_fair), like `parking_lot::FairMutex`.
    FairMutex, FairMutexGuard, const_fair_mutex
}

guard! {
    /// An RAII guard for a locked [`FairMutex`]. Dropping the guard unlocks the mutex.
    FairMutexGuard of FairMutex, mutex, lock, try_take, Release::FairMutex, mut
}

mapped_guard!(MappedFairMutexGuard of FairMutexGuard, try_map_or_err, mut);

impl<T: ?Sized> FairMutex<T> {
    fn try_take(&self) -> Option<parking_lot::FairMutexGuard<'_, T>> {
        self.inner.try_lock()
    }
}

impl<'a, T: ?Sized> FairMutexGuard<'a, T> {
    /// Returns a reference to the value, and leaves the mutex locked for good.
    pub fn leak(mut guard: Self) -> &'a mut T {
        parking_lot::FairMutexGuard::leak(Self::take_inner(&mut guard))
    }
}

mutex! {
    /// A mutex that its holder may lock again, like `parking_lot::ReentrantMutex`. Its guards cannot change the value, so
    /// put that in a `RefCell`.
    ReentrantMutex, ReentrantMutexGuard, const_reentrant_mutex
}

guard! {
    /// An RAII guard for a locked [`ReentrantMutex`]. The mutex is unlocked when the task drops its last guard.
    ReentrantMutexGuard of ReentrantMutex, remutex, lock, try_take, Release::Mutex
}

mapped_guard!(MappedReentrantMutexGuard of ReentrantMutexGuard, try_map_or_err);

impl<T: ?Sized> ReentrantMutex<T> {
    /// Returns `true` if the calling task holds the mutex.
    pub fn is_owned_by_current_thread(&self) -> bool {
        self.inner.is_owned_by_current_thread() && !self.is_held_by_another_task()
    }

    fn try_take(&self) -> Option<parking_lot::ReentrantMutexGuard<'_, T>> {
        if self.is_held_by_another_task() { None } else { self.inner.try_lock() }
    }

    /// The real mutex cannot tell tasks apart, since they share an OS thread.
    fn is_held_by_another_task(&self) -> bool {
        !is_real_time() && kernel::with(|kernel| kernel.is_held_by_another(self.key()))
    }
}
