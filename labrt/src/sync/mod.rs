//! Locks and condition variables, with an API modelled on `parking_lot`.
//!
//! Unlike std's locks, these are never poisoned, so `lock()` returns a guard rather than a `Result`.
//!
//! Each lock wraps a real `parking_lot` lock, so the data is protected regardless of what the scheduler does. In a
//! simulation, a task that needs a held lock is suspended until the lock is released. The locks also work outside
//! a run, but [`Condvar`] does not.
//!
//! # Differences from `parking_lot`
//!
//! Only the most common methods are provided. For example, there are no timed or upgradable locks.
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
//! - A [`RwLock`] is always fair: tasks acquire it in order of arrival. In `parking_lot`, a task can overtake others
//!   that have waited only briefly.

mod condvar;
mod held;
mod mutex;
mod rwlock;

pub use condvar::{Condvar, WaitTimeoutResult};
pub use mutex::{Mutex, MutexGuard};
pub use rwlock::{RwLock, RwLockReadGuard, RwLockWriteGuard};
