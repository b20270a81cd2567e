//! Locks and condition variables, with an API modelled on `parking_lot`.
//!
//! Unlike std's locks, these are never poisoned, so `lock()` returns a guard rather than a `Result`.
//!
//! Each lock wraps a real `parking_lot` lock, so the data is protected regardless of what the scheduler does. In a
//! simulation, a task that needs a held lock is suspended until the lock is released. Outside a run, the locks
//! behave exactly like `parking_lot`'s.

mod condvar;
mod held;
mod mutex;
mod rwlock;

pub use condvar::{Condvar, WaitTimeoutResult};
pub use mutex::{Mutex, MutexGuard};
pub use rwlock::{RwLock, RwLockReadGuard, RwLockWriteGuard};
