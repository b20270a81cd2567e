//! A reader-writer lock that cooperates with the scheduler. In a simulation, the kernel stores the lock's wait queue.

use std::cell::RefCell;
use std::fmt;
use std::mem::DropGuard;
use std::time::Duration;

use super::guard::{guard, mapped_guard};
use super::held::{self, Limit, Release};
use crate::kernel::{self, Access, Key, Kind, Users};
use crate::mode::{Mode, mode};
use crate::time::Instant;
use crate::{dying, stall, task};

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

/// The same as [`RwLock::new`].
pub const fn const_rwlock<T>(value: T) -> RwLock<T> {
    RwLock::new(value)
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

/// Defines the four public methods for one kind of access, in terms of `$within`.
macro_rules! ways_to_lock {
    ($(#[$doc:meta])* $within:ident -> $Guard:ident: $lock:ident, $try:ident, $try_for:ident, $try_until:ident) => {
        $(#[$doc])*
        ///
        /// # Panics
        ///
        /// In a simulation, fails the run if blocking would deadlock, like [`Mutex::lock`](super::Mutex::lock).
        #[track_caller]
        pub fn $lock(&self) -> $Guard<'_, T> {
            self.$within(Limit::Never).expect(held::ENDLESS)
        }

        #[doc = concat!("Like [`", stringify!($lock), "`](Self::", stringify!($lock), "), but does not block.")]
        #[track_caller]
        pub fn $try(&self) -> Option<$Guard<'_, T>> {
            self.$within(Limit::Now)
        }

        #[doc = concat!("Like [`", stringify!($lock), "`](Self::", stringify!($lock), "), but blocks for at most `timeout`.")]
        #[track_caller]
        pub fn $try_for(&self, timeout: Duration) -> Option<$Guard<'_, T>> {
            self.$try_until(Instant::now() + timeout)
        }

        #[doc = concat!("Like [`", stringify!($lock), "`](Self::", stringify!($lock), "), but gives up at `deadline`.")]
        #[track_caller]
        pub fn $try_until(&self, deadline: Instant) -> Option<$Guard<'_, T>> {
            self.$within(Limit::Until(deadline))
        }
    };
}

impl<T: ?Sized> RwLock<T> {
    ways_to_lock! {
        /// Acquires the lock for reading, blocking while another task holds it for writing or waits to write.
        read_within -> RwLockReadGuard: read, try_read, try_read_for, try_read_until
    }

    ways_to_lock! {
        /// Acquires the lock for reading, even ahead of a waiting writer. A task that already reads may call this.
        read_again_within -> RwLockReadGuard:
        read_recursive, try_read_recursive, try_read_recursive_for, try_read_recursive_until
    }

    ways_to_lock! {
        /// Acquires the lock for reading, with the right to [upgrade](RwLockUpgradableReadGuard::upgrade) to writing. Only
        /// one task at a time can have that right.
        upgradable_within -> RwLockUpgradableReadGuard:
        upgradable_read, try_upgradable_read, try_upgradable_read_for, try_upgradable_read_until
    }

    ways_to_lock! {
        /// Acquires the lock for writing, blocking while another task holds it.
        write_within -> RwLockWriteGuard: write, try_write, try_write_for, try_write_until
    }

    /// Returns a mutable reference to the value, without locking: the exclusive borrow is enough.
    pub fn get_mut(&mut self) -> &mut T {
        self.inner.get_mut()
    }

    /// Returns a pointer to the value, without locking.
    pub fn data_ptr(&self) -> *mut T {
        self.inner.data_ptr()
    }

    /// Returns `true` if any task holds the lock.
    #[track_caller]
    pub fn is_locked(&self) -> bool {
        stall::after_nonblocking(self.inner.is_locked())
    }

    /// Returns `true` if a task holds the lock for writing.
    #[track_caller]
    pub fn is_locked_exclusive(&self) -> bool {
        stall::after_nonblocking(self.inner.is_locked_exclusive())
    }

    #[track_caller]
    fn read_within(&self, limit: Limit) -> Option<RwLockReadGuard<'_, T>> {
        let take = |time| self.inner.try_read_for(time);
        let inner = self.acquire(Access::Shared, limit, || self.try_take_read(), take)?;
        Some(RwLockReadGuard { lock: self, inner: Some(inner) })
    }

    #[track_caller]
    fn read_again_within(&self, limit: Limit) -> Option<RwLockReadGuard<'_, T>> {
        let try_take = || self.inner.try_read_recursive();
        let take = |time| self.inner.try_read_recursive_for(time);
        let inner = self.acquire(Access::Recursive, limit, try_take, take)?;
        Some(RwLockReadGuard { lock: self, inner: Some(inner) })
    }

    #[track_caller]
    fn upgradable_within(&self, limit: Limit) -> Option<RwLockUpgradableReadGuard<'_, T>> {
        let take = |time| self.inner.try_upgradable_read_for(time);
        let inner = self.acquire(Access::Upgradable, limit, || self.try_take_upgradable(), take)?;
        Some(RwLockUpgradableReadGuard { lock: self, inner: Some(inner) })
    }

    #[track_caller]
    fn write_within(&self, limit: Limit) -> Option<RwLockWriteGuard<'_, T>> {
        let take = |time| self.inner.try_write_for(time);
        let inner = self.acquire(Access::Exclusive, limit, || self.try_take_write(), take)?;
        Some(RwLockWriteGuard { lock: self, inner: Some(inner) })
    }

    fn try_take_read(&self) -> Option<parking_lot::RwLockReadGuard<'_, T>> {
        self.inner.try_read()
    }

    fn try_take_upgradable(&self) -> Option<parking_lot::RwLockUpgradableReadGuard<'_, T>> {
        self.inner.try_upgradable_read()
    }

    fn try_take_write(&self) -> Option<parking_lot::RwLockWriteGuard<'_, T>> {
        self.inner.try_write()
    }

    /// Acquires the lock in any [`Mode`]. `try_take` does not block; `try_take_for` blocks for at most the given time.
    #[track_caller]
    fn acquire<G>(
        &self,
        access: Access,
        limit: Limit,
        try_take: impl Fn() -> Option<G>,
        try_take_for: impl Fn(Duration) -> Option<G>,
    ) -> Option<G> {
        match mode() {
            Mode::Simulated => take_in_turn(self.key(), &self.users, access, limit, try_take),
            Mode::Observing if limit == Limit::Now => try_take(),
            Mode::Observing => Some(held::observed(try_take())),
            Mode::Real | Mode::Outside if access.skips_the_queue() || limit != Limit::Never => {
                held::block_thread(limit, try_take_for)
            }
            Mode::Real | Mode::Outside => {
                let turnstile = held::block_thread(limit, |time| self.turnstile.try_lock_for(time));
                let _closed = (access == Access::Exclusive).then_some(turnstile);
                held::block_thread(limit, try_take_for)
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
    limit: Limit,
    try_take: impl Fn() -> Option<G>,
) -> Option<G> {
    let what = match access {
        Access::Shared | Access::Recursive | Access::Upgradable => "a rwlock (to read)",
        Access::Exclusive | Access::Upgrade => "a rwlock (to write)",
    };
    task::preemption_point();
    // The task leaves the queue when its wait ends, even if it is killed.
    let queued = (!dying::is_dying()).then(|| {
        kernel::with(|kernel| kernel.join_queue(lock, access));
        DropGuard::new(lock, |lock| kernel::with(|kernel| kernel.leave_queue(lock)))
    });
    loop {
        if !kernel::with(|kernel| kernel.must_wait_in_queue(lock))
            && let Some(guard) = held::take_in_this_run(lock, limit, &try_take)
        {
            match access {
                Access::Upgrade => convert(lock, Access::Upgradable, Access::Exclusive),
                Access::Recursive => held::note(lock, users, Access::Shared),
                _ => held::note(lock, users, access),
            }
            drop(queued);
            return Some(guard);
        }
        if !held::wait_within(lock, what, limit) {
            drop(queued);
            return stall::after(None);
        }
    }
}

/// Records that the running task holds the lock in another way now, and wakes the tasks that this admits.
fn convert(lock: Key, from: Access, to: Access) {
    if mode() == Mode::Simulated {
        kernel::with(|kernel| kernel.convert(lock, from, to));
    }
}

impl<T: ?Sized + fmt::Debug> fmt::Debug for RwLock<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

impl<T> From<T> for RwLock<T> {
    fn from(value: T) -> Self {
        RwLock::new(value)
    }
}

guard! {
    /// An RAII guard for a [`RwLock`] that is locked for reading. The lock is released when the guard is dropped.
    RwLockReadGuard of RwLock, rwlock, read, try_take_read, Release::RwLock(Access::Shared)
}

mapped_guard!(MappedRwLockReadGuard of RwLockReadGuard, try_map_or_else);

guard! {
    /// An RAII guard for a [`RwLock`] that is locked for writing. The lock is released when the guard is dropped.
    RwLockWriteGuard of RwLock, rwlock, write, try_take_write, Release::RwLock(Access::Exclusive), mut
}

mapped_guard!(MappedRwLockWriteGuard of RwLockWriteGuard, try_map_or_err, mut);

impl<'a, T: ?Sized> RwLockWriteGuard<'a, T> {
    /// Turns the write lock into a read lock. No other task can write in between.
    pub fn downgrade(mut guard: Self) -> RwLockReadGuard<'a, T> {
        let inner = parking_lot::RwLockWriteGuard::downgrade(Self::take_inner(&mut guard));
        convert(guard.lock.key(), Access::Exclusive, Access::Shared);
        RwLockReadGuard { lock: guard.lock, inner: Some(inner) }
    }

    /// Turns the write lock into an upgradable read lock. No other task can write in between.
    pub fn downgrade_to_upgradable(mut guard: Self) -> RwLockUpgradableReadGuard<'a, T> {
        let inner = Self::take_inner(&mut guard);
        let inner = parking_lot::RwLockWriteGuard::downgrade_to_upgradable(inner);
        convert(guard.lock.key(), Access::Exclusive, Access::Upgradable);
        RwLockUpgradableReadGuard { lock: guard.lock, inner: Some(inner) }
    }
}

guard! {
    /// An RAII guard from [`RwLock::upgradable_read`]. The lock is released when the guard is dropped.
    RwLockUpgradableReadGuard of RwLock, rwlock, upgradable_read, try_take_upgradable,
    Release::RwLock(Access::Upgradable)
}

impl<'a, T: ?Sized> RwLockUpgradableReadGuard<'a, T> {
    /// Gives up the right to upgrade, and keeps reading.
    pub fn downgrade(mut guard: Self) -> RwLockReadGuard<'a, T> {
        let inner = parking_lot::RwLockUpgradableReadGuard::downgrade(Self::take_inner(&mut guard));
        convert(guard.lock.key(), Access::Upgradable, Access::Shared);
        RwLockReadGuard { lock: guard.lock, inner: Some(inner) }
    }

    /// Turns the lock into a write lock, blocking until the other readers have left. No other task can write in between.
    ///
    /// # Panics
    ///
    /// In a simulation, fails the run if blocking would deadlock.
    #[track_caller]
    pub fn upgrade(mut guard: Self) -> RwLockWriteGuard<'a, T> {
        Self::upgrade_within(&mut guard, Limit::Never).expect(held::ENDLESS)
    }

    /// Like [`upgrade`](Self::upgrade), but does not block.
    ///
    /// # Errors
    ///
    /// Returns the guard if other tasks are reading.
    #[track_caller]
    pub fn try_upgrade(mut guard: Self) -> Result<RwLockWriteGuard<'a, T>, Self> {
        Self::upgrade_within(&mut guard, Limit::Now).ok_or(guard)
    }

    /// Like [`upgrade`](Self::upgrade), but blocks for at most `timeout`.
    ///
    /// # Errors
    ///
    /// Returns the guard if other tasks are still reading.
    #[track_caller]
    pub fn try_upgrade_for(
        guard: Self,
        timeout: Duration,
    ) -> Result<RwLockWriteGuard<'a, T>, Self> {
        Self::try_upgrade_until(guard, Instant::now() + timeout)
    }

    /// Like [`upgrade`](Self::upgrade), but gives up at `deadline`.
    ///
    /// # Errors
    ///
    /// Returns the guard if other tasks are still reading.
    #[track_caller]
    pub fn try_upgrade_until(
        mut guard: Self,
        deadline: Instant,
    ) -> Result<RwLockWriteGuard<'a, T>, Self> {
        Self::upgrade_within(&mut guard, Limit::Until(deadline)).ok_or(guard)
    }

    /// [Upgrades](Self::upgrade) the lock for a call to `f`, and then returns to reading.
    ///
    /// # Panics
    ///
    /// In a simulation, fails the run if blocking would deadlock.
    #[track_caller]
    pub fn with_upgraded<Ret, F: FnOnce(&mut T) -> Ret>(&mut self, f: F) -> Ret {
        Self::write_within(self, Limit::Never, f).expect(held::ENDLESS)
    }

    /// Like [`with_upgraded`](Self::with_upgraded), but returns `None` instead of blocking.
    #[track_caller]
    pub fn try_with_upgraded<Ret, F: FnOnce(&mut T) -> Ret>(&mut self, f: F) -> Option<Ret> {
        Self::write_within(self, Limit::Now, f)
    }

    /// Like [`with_upgraded`](Self::with_upgraded), but blocks for at most `timeout`.
    #[track_caller]
    pub fn try_with_upgraded_for<Ret, F: FnOnce(&mut T) -> Ret>(
        &mut self,
        timeout: Duration,
        f: F,
    ) -> Option<Ret> {
        self.try_with_upgraded_until(Instant::now() + timeout, f)
    }

    /// Like [`with_upgraded`](Self::with_upgraded), but gives up at `deadline`.
    #[track_caller]
    pub fn try_with_upgraded_until<Ret, F: FnOnce(&mut T) -> Ret>(
        &mut self,
        deadline: Instant,
        f: F,
    ) -> Option<Ret> {
        Self::write_within(self, Limit::Until(deadline), f)
    }

    #[track_caller]
    fn write_within<R>(guard: &mut Self, limit: Limit, f: impl FnOnce(&mut T) -> R) -> Option<R> {
        let writer = Self::upgrade_within(guard, limit)?;
        let downgrade = |writer| *guard = RwLockWriteGuard::downgrade_to_upgradable(writer);
        Some(f(&mut DropGuard::new(writer, downgrade)))
    }

    /// Empties the guard only if the upgrade succeeds, so that a task that is killed during the wait still releases the lock.
    #[track_caller]
    fn upgrade_within(guard: &mut Self, limit: Limit) -> Option<RwLockWriteGuard<'a, T>> {
        use parking_lot::RwLockUpgradableReadGuard as Real;

        let (lock, guard) = (guard.lock, RefCell::new(guard));
        let attempt = |upgrade: &dyn Fn(Real<'a, T>) -> Result<_, _>| {
            let mut guard = guard.borrow_mut();
            upgrade(Self::take_inner(&mut guard)).map_err(|inner| guard.inner = Some(inner)).ok()
        };
        let take = |time| attempt(&|inner| Real::try_upgrade_for(inner, time));
        let inner = lock.acquire(Access::Upgrade, limit, || attempt(&Real::try_upgrade), take)?;
        Some(RwLockWriteGuard { lock, inner: Some(inner) })
    }
}
