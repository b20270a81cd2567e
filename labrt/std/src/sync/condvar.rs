//! `Condvar`, with std's signatures.

use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::LockResult;
use std::time::Duration;

use labrt::sync::{self, MutexGuard};

/// A simulated condition variable. Always wait in a loop that rechecks the condition.
#[derive(Debug, Default)]
pub struct Condvar(sync::Condvar);

/// The result of a wait with a timeout.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WaitTimeoutResult(bool);

impl WaitTimeoutResult {
    /// Returns `true` if the wait timed out.
    pub fn timed_out(&self) -> bool {
        self.0
    }
}

impl UnwindSafe for Condvar {}
impl RefUnwindSafe for Condvar {}

impl Condvar {
    /// Creates a condition variable.
    pub const fn new() -> Condvar {
        Condvar(sync::Condvar::new())
    }

    /// Releases the guard's lock, waits for a notification, and reacquires the lock.
    #[track_caller]
    pub fn wait<'a, T>(&self, mut guard: MutexGuard<'a, T>) -> LockResult<MutexGuard<'a, T>> {
        self.0.wait(&mut guard);
        Ok(guard)
    }

    /// Waits until `condition` returns `false`.
    #[track_caller]
    pub fn wait_while<'a, T, F: FnMut(&mut T) -> bool>(
        &self,
        mut guard: MutexGuard<'a, T>,
        condition: F,
    ) -> LockResult<MutexGuard<'a, T>> {
        self.0.wait_while(&mut guard, condition);
        Ok(guard)
    }

    /// Like [`wait`](Self::wait), but waits for at most `timeout`.
    #[track_caller]
    pub fn wait_timeout<'a, T>(
        &self,
        mut guard: MutexGuard<'a, T>,
        timeout: Duration,
    ) -> LockResult<(MutexGuard<'a, T>, WaitTimeoutResult)> {
        let result = self.0.wait_for(&mut guard, timeout);
        Ok((guard, WaitTimeoutResult(result.timed_out())))
    }

    /// Like [`wait_timeout`](Self::wait_timeout), in milliseconds. The flag is `false` after a timeout.
    #[track_caller]
    pub fn wait_timeout_ms<'a, T>(
        &self,
        mut guard: MutexGuard<'a, T>,
        ms: u32,
    ) -> LockResult<(MutexGuard<'a, T>, bool)> {
        let result = self.0.wait_for(&mut guard, Duration::from_millis(ms.into()));
        Ok((guard, !result.timed_out()))
    }

    /// Waits until `condition` returns `false`, for at most `timeout` in total.
    #[track_caller]
    pub fn wait_timeout_while<'a, T, F: FnMut(&mut T) -> bool>(
        &self,
        mut guard: MutexGuard<'a, T>,
        timeout: Duration,
        condition: F,
    ) -> LockResult<(MutexGuard<'a, T>, WaitTimeoutResult)> {
        let result = self.0.wait_while_for(&mut guard, condition, timeout);
        Ok((guard, WaitTimeoutResult(result.timed_out())))
    }

    /// Wakes one waiting thread.
    #[track_caller]
    pub fn notify_one(&self) {
        self.0.notify_one();
    }

    /// Wakes all waiting threads.
    #[track_caller]
    pub fn notify_all(&self) {
        self.0.notify_all();
    }
}
