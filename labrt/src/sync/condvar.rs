//! A condition variable that works both in a simulation and in real time.

use std::collections::VecDeque;
use std::fmt;
use std::mem::DropGuard;
use std::panic::{self, AssertUnwindSafe};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use crossbeam_channel::Sender;

use super::MutexGuard;
use crate::dying;
use crate::foreign;
use crate::kernel::{self, Kernel, Key, Kind, Waiting};
use crate::live::Live;
use crate::mode::{Mode, is_real_time, mode};
use crate::observe;
use crate::real::{self, Parcel};
use crate::stall;
use crate::task::{Unwinding, Woken, or_unwind, preemption_point, try_park};
use crate::time::Instant;

/// A condition variable, like `parking_lot::Condvar`.
///
/// Always wait in a loop that rechecks the condition. There are no spurious wake-ups, but another task may change
/// the protected data before the woken task reacquires the lock.
///
/// As in `parking_lot`, all concurrent waiters must use the same mutex. Waiting with a different mutex panics.
///
/// ```
/// # labrt::sim::run(labrt::sim::Config::with_seed(1), || {
/// use labrt::{sync::{Condvar, Mutex}, thread};
/// use std::sync::Arc;
///
/// let shared = Arc::new((Mutex::new(false), Condvar::new()));
/// let other = Arc::clone(&shared);
/// thread::spawn(move || {
///     *other.0.lock() = true;
///     other.1.notify_one();
/// });
///
/// let (ready, changed) = &*shared;
/// let mut ready = ready.lock();
/// while !*ready {
///     changed.wait(&mut ready);
/// }
/// # }).result.unwrap();
/// ```
#[derive(Default)]
pub struct Condvar {
    /// The waiting tasks, in order of arrival. The queue is used only outside a simulation. In a simulation it stays
    /// empty, and the kernel uses this field's address to identify the condition variable.
    waiters: parking_lot::Mutex<VecDeque<Sender<Parcel>>>,
    /// The `Key` of the mutex that was used in the latest wait, or 0 if no task has waited yet. This field is used to
    /// check that concurrent waiters all use the same mutex.
    mutex: AtomicU64,
    live: Live,
}

/// The result of a wait with a timeout.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WaitTimeoutResult {
    timed_out: bool,
}

impl WaitTimeoutResult {
    /// Returns `true` if the wait timed out.
    pub fn timed_out(self) -> bool {
        self.timed_out
    }
}

impl Condvar {
    /// Creates a condition variable.
    pub const fn new() -> Self {
        Condvar {
            waiters: parking_lot::Mutex::new(VecDeque::new()),
            mutex: AtomicU64::new(0),
            live: Live::new(),
        }
    }

    /// Releases the guard's lock, waits for a notification, and reacquires the lock.
    #[track_caller]
    pub fn wait<T: ?Sized>(&self, guard: &mut MutexGuard<'_, T>) {
        self.wait_to(guard, None);
    }

    /// Like [`wait`](Self::wait), but waits for at most `timeout`.
    #[track_caller]
    pub fn wait_for<T: ?Sized>(
        &self,
        guard: &mut MutexGuard<'_, T>,
        timeout: Duration,
    ) -> WaitTimeoutResult {
        self.wait_to(guard, Some(Instant::now() + timeout))
    }

    /// Like [`wait`](Self::wait), but waits until `deadline` at the latest.
    #[track_caller]
    pub fn wait_until<T: ?Sized>(
        &self,
        guard: &mut MutexGuard<'_, T>,
        deadline: Instant,
    ) -> WaitTimeoutResult {
        self.wait_to(guard, Some(deadline))
    }

    /// Waits until `condition` returns `false`.
    #[track_caller]
    pub fn wait_while<T: ?Sized>(
        &self,
        guard: &mut MutexGuard<'_, T>,
        mut condition: impl FnMut(&mut T) -> bool,
    ) {
        while condition(&mut **guard) {
            self.wait_to(guard, None);
        }
    }

    /// Waits until `condition` returns `false`, for at most `timeout` in total.
    #[track_caller]
    pub fn wait_while_for<T: ?Sized>(
        &self,
        guard: &mut MutexGuard<'_, T>,
        condition: impl FnMut(&mut T) -> bool,
        timeout: Duration,
    ) -> WaitTimeoutResult {
        self.wait_while_until(guard, condition, Instant::now() + timeout)
    }

    /// Waits until `condition` returns `false`, or until `deadline` at the latest.
    #[track_caller]
    pub fn wait_while_until<T: ?Sized>(
        &self,
        guard: &mut MutexGuard<'_, T>,
        mut condition: impl FnMut(&mut T) -> bool,
        deadline: Instant,
    ) -> WaitTimeoutResult {
        while condition(&mut **guard) {
            if self.wait_to(guard, Some(deadline)).timed_out {
                return WaitTimeoutResult { timed_out: condition(&mut **guard) };
            }
        }
        WaitTimeoutResult { timed_out: false }
    }

    /// Wakes one waiting task, chosen by the scheduler. Returns `true` if a task was woken.
    #[track_caller]
    pub fn notify_one(&self) -> bool {
        if !is_real_time() {
            return self.notify(Kernel::wake_one);
        }
        self.notify_real(1) == 1
    }

    /// Wakes all waiting tasks, and returns how many were woken.
    #[track_caller]
    pub fn notify_all(&self) -> usize {
        if !is_real_time() {
            return self.notify(Kernel::wake_all);
        }
        self.notify_real(usize::MAX)
    }

    /// Wakes at most `limit` tasks in order of arrival, and returns how many were woken. Used only outside a
    /// simulation.
    #[track_caller]
    fn notify_real(&self, limit: usize) -> usize {
        if mode() == Mode::Outside {
            foreign::end_this_thread();
        }
        let mut waiters = self.waiters.lock();
        let woken = waiters.len().min(limit);
        for waiter in waiters.drain(..woken) {
            let _has_room = waiter.try_send(Box::new(()));
        }
        woken
    }

    #[track_caller]
    fn notify<R: Default>(&self, wake: impl FnOnce(&mut Kernel, Key) -> R) -> R {
        // Many solutions notify after every access to their state. A reader has changed nothing that a task waits for.
        if observe::is_observing() {
            return R::default();
        }
        stall::may_stall(stall::StallPoints::BothSides);
        let woken = kernel::with(|kernel| wake(kernel, self.key()));
        after_notify();
        woken
    }

    /// Waits for a notification or the deadline. This is inlined so that a killed task has one less frame to unwind.
    #[inline(always)]
    #[track_caller]
    fn wait_to<T: ?Sized>(
        &self,
        guard: &mut MutexGuard<'_, T>,
        deadline: Option<Instant>,
    ) -> WaitTimeoutResult {
        WaitTimeoutResult { timed_out: or_unwind(self.try_wait(guard, deadline)) }
    }

    /// Releases the lock, waits, and reacquires the lock. Returns `true` if the wait timed out.
    ///
    /// # Panics
    ///
    /// Panics if other tasks are waiting with a different mutex.
    #[inline(never)]
    #[track_caller]
    fn try_wait<T: ?Sized>(
        &self,
        guard: &mut MutexGuard<'_, T>,
        deadline: Option<Instant>,
    ) -> Result<bool, Unwinding> {
        let mut guard = DropGuard::new(guard, MutexGuard::refill);
        let mutex = MutexGuard::key(&guard);
        let timed_out = if is_real_time() {
            self.wait_real(mutex, &mut || MutexGuard::unlock_to_wait(&mut guard), deadline)
        } else {
            observe::abort_if_observing();
            stall::may_stall(stall::StallPoints::BothSides);
            self.live.note();
            let key = self.key();
            self.use_with(mutex, kernel::with(|kernel| kernel.is_waited_for(key)));
            MutexGuard::unlock_to_wait(&mut guard);
            try_park(Waiting::CONDVAR, &[key], deadline)? != Woken::Notified
        };
        if timed_out && dying::must_stop() {
            return Err(Unwinding);
        }
        MutexGuard::relock(&mut guard);
        Ok(timed_out)
    }

    #[inline]
    #[track_caller]
    fn use_with(&self, mutex: Key, is_waited_for: bool) {
        assert!(
            !is_waited_for || self.mutex.load(Relaxed) == mutex.0 || dying::is_unwinding(),
            "attempted to use a condition variable with more than one mutex"
        );
        self.mutex.store(mutex.0, Relaxed);
    }

    /// Implements a wait outside a simulation, by blocking the OS thread. Returns `true` if the wait timed out.
    #[track_caller]
    fn wait_real(&self, mutex: Key, unlock: &mut dyn FnMut(), deadline: Option<Instant>) -> bool {
        let (waiter, notified) = crossbeam_channel::bounded(1);
        let mut waiters = self.waiters.lock();
        self.use_with(mutex, !waiters.is_empty());
        waiters.push_back(waiter.clone());
        drop(waiters);
        unlock();
        // If this task is killed while it waits, it must still remove itself from `waiters`. Catch the unwind here, and
        // resume unwinding after the removal.
        let waited = panic::catch_unwind(AssertUnwindSafe(|| real::recv(&notified, deadline)));
        let mut waiters = self.waiters.lock();
        let unnoticed = waiters.iter().position(|other| other.same_channel(&waiter));
        if let Some(place) = unnoticed {
            waiters.remove(place);
        }
        drop(waiters);
        if let Err(payload) = waited {
            panic::resume_unwind(payload);
        }
        // Report a timeout only if no notification has removed this task from `waiters`. That way, a notification that
        // races with the timeout is neither lost nor counted twice.
        unnoticed.is_some()
    }

    fn key(&self) -> Key {
        Key::of(&raw const self.waiters, Kind::Condvar)
    }
}

/// Without the caller's location, so that this is not a pause point of the labs.
fn after_notify() {
    preemption_point();
}

impl fmt::Debug for Condvar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Condvar").finish_non_exhaustive()
    }
}
