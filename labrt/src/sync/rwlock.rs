use std::fmt;
use std::ops::{Deref, DerefMut};

use super::held;
use crate::kernel::{Key, Kind};

/// A reader-writer lock, like `parking_lot::RwLock`.
///
/// A simulation detects deadlocks and fails the run, for example if a task requests the write lock while it holds a
/// read lock.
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
    inner: parking_lot::RwLock<T>,
}

impl<T> RwLock<T> {
    /// Creates an unlocked reader-writer lock.
    pub const fn new(value: T) -> Self {
        RwLock { inner: parking_lot::RwLock::new(value) }
    }

    /// Consumes the lock and returns the value.
    pub fn into_inner(self) -> T {
        self.inner.into_inner()
    }
}

impl<T: ?Sized> RwLock<T> {
    /// Acquires the lock for reading, blocking while another task holds it for writing.
    ///
    /// # Panics
    ///
    /// In a simulation, fails the run if blocking would deadlock, like [`Mutex::lock`](super::Mutex::lock).
    #[track_caller]
    pub fn read(&self) -> RwLockReadGuard<'_, T> {
        let inner = held::acquire(
            self.key(),
            "a rwlock (to read)",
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
        let inner = held::acquire(
            self.key(),
            "a rwlock (to write)",
            || self.inner.try_write(),
            |time| self.inner.try_write_for(time),
        );
        RwLockWriteGuard { inner, _released: Released(self.key()) }
    }

    /// Returns a mutable reference to the value, without locking: the exclusive borrow is enough.
    pub fn get_mut(&mut self) -> &mut T {
        self.inner.get_mut()
    }

    fn key(&self) -> Key {
        Key::of(&raw const self.inner, Kind::Lock)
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

/// The last field of a guard, so that it is dropped after the lock is released. Dropping it wakes waiting tasks.
struct Released(Key);

impl Drop for Released {
    fn drop(&mut self) {
        // Several readers can proceed, so all waiting tasks try again.
        held::released(self.0, held::Wake::All);
    }
}
