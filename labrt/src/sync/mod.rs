//! Locks and condition variables, with an API modelled on `parking_lot`.
//!
//! Unlike std's locks, these are never poisoned, so `lock()` returns a guard rather than a `Result`.
//!
//! Each lock wraps a real `parking_lot` lock, so the data is protected regardless of what the scheduler does. In a
//! simulation, a task that needs a held lock is suspended until the lock is released.
//!
//! # Differences from `parking_lot` 0.12
//!
//! `lock_api`, the raw locks, the `unsafe` methods and the optional features, such as `Arc` guards, are missing.
//!
//! [`Condvar::wait_while_for`] checks its condition once more after the timeout, as std's `wait_timeout_while` does.
//! It therefore reports a timeout only if the condition still holds.
//!
//! The remaining differences apply only in a simulation:
//!
//! - A deadlock among locks fails the run instead of hanging.
//! - The seed decides which waiting task gets a released [`Mutex`], or is woken by [`Condvar::notify_one`]. In
//!   `parking_lot`, it is the task that has waited longest.
//! - A [`Mutex`] is not fair: a task that releases it and locks it again without blocking in between can starve
//!   other tasks. `parking_lot` hands the mutex to a waiting task after about a millisecond.
//! - After a fair unlock, the longest waiter runs before the caller continues, but a third task may get the mutex first.
//! - A [`RwLock`] is always fair: tasks acquire it in order of arrival. In `parking_lot`, a task can overtake others
//!   that have waited only briefly.

mod condvar;
mod guard;
mod held;
mod mutex;
mod once;
mod rwlock;

pub use condvar::{Condvar, WaitTimeoutResult};
pub use mutex::{
    FairMutex, FairMutexGuard, MappedFairMutexGuard, MappedMutexGuard, MappedReentrantMutexGuard,
    Mutex, MutexGuard, ReentrantMutex, ReentrantMutexGuard, const_fair_mutex, const_mutex,
    const_reentrant_mutex,
};
pub use once::{Once, OnceState};
pub use rwlock::{
    MappedRwLockReadGuard, MappedRwLockWriteGuard, RwLock, RwLockReadGuard,
    RwLockUpgradableReadGuard, RwLockWriteGuard, const_rwlock,
};
