//! More methods from `std`, `parking_lot` and `crossbeam_channel`. To call them, write `use labrt::ext::*`.
//!
//! They need this import so that they cannot conflict with a solution's own extension traits.

use std::io;

use crate::thread::{Scope, ScopedJoinHandle, ThreadId};

/// Extends [`Builder`](crate::thread::Builder).
pub trait BuilderExt {
    /// Spawns a task, like [`Scope::spawn`].
    ///
    /// # Errors
    ///
    /// Never fails. It returns a `Result` only to match `std`.
    #[track_caller]
    fn spawn_scoped<'scope, T: Send + 'scope>(
        self,
        scope: &'scope Scope<'scope, '_>,
        f: impl FnOnce() -> T + Send + 'scope,
    ) -> io::Result<ScopedJoinHandle<'scope, T>>;
}

/// Extends [`MutexGuard`](crate::sync::MutexGuard).
pub trait MutexGuardExt {
    /// Releases the lock, calls `f`, and reacquires the lock, even if `f` panics.
    #[track_caller]
    fn unlocked<U>(guard: &mut Self, f: impl FnOnce() -> U) -> U;
}

/// Extends [`Select`](crate::channel::Select).
pub trait SelectExt {
    /// Creates an empty list of operations. If several are ready, the one that was added first is selected.
    fn new_biased() -> Self;
}

/// Extends [`Thread`](crate::thread::Thread).
pub trait ThreadExt {
    /// Returns the task's ID.
    fn id(&self) -> ThreadId;

    /// Ends the task's current or next [`park`](crate::thread::park).
    #[track_caller]
    fn unpark(&self);
}
