//! Code shared by all locks: acquiring them, and tracking which task holds which lock.

use std::panic::Location;
use std::time::Duration;

use crate::debugger;
use crate::dying;
use crate::foreign;
use crate::gap;
use crate::kernel::{self, Access, Interruption, Key, Users};
use crate::mode::{Mode, mode};
use crate::observe;
use crate::place::file_line;
use crate::real;
use crate::sim::FailureKind;
use crate::stall;
use crate::task::{self, park};

/// Acquires a mutex in any [`Mode`]. `try_take` does not block; `try_take_for` blocks for at most the given time.
///
/// Fails the run if the wait would never end: the task holds the lock itself, or tasks wait for each other's locks
/// in a cycle.
#[inline]
#[track_caller]
pub(super) fn acquire<G>(
    lock: Key,
    users: &Users,
    what: &'static str,
    try_take: impl Fn() -> Option<G>,
    try_take_for: impl Fn(Duration) -> Option<G>,
) -> G {
    let mut interruption = None;
    if mode() == Mode::Simulated
        && let Some(guard) = try_take()
    {
        interruption = hold_unless_interrupted(lock, users);
        if interruption.is_none() {
            debugger::point();
            return guard;
        }
    }
    wait(lock, users, what, interruption, try_take, try_take_for)
}

/// The fast path of `acquire`: records that the running task has acquired a free mutex. If the task must be interrupted
/// first, records nothing and returns the reason.
#[track_caller]
fn hold_unless_interrupted(lock: Key, users: &Users) -> Option<Interruption> {
    let taken_at = Location::caller();
    kernel::with(|kernel| {
        let interruption = kernel.interruption(taken_at);
        if interruption.is_none() {
            kernel.hold(lock, users, Access::Exclusive, taken_at);
        }
        interruption
    })
}

/// The slow path of [`acquire`]. `interruption` is what the fast path has decided on, if it got that far.
#[inline(never)]
#[track_caller]
fn wait<G>(
    lock: Key,
    users: &Users,
    what: &'static str,
    interruption: Option<Interruption>,
    try_take: impl Fn() -> Option<G>,
    try_take_for: impl Fn(Duration) -> Option<G>,
) -> G {
    match mode() {
        Mode::Simulated if let Some(interruption) = interruption => {
            task::interrupt(interruption, stall::StallPlace::Before(Location::caller()));
        }
        Mode::Simulated => task::preemption_point(),
        Mode::Observing => return observed(try_take()),
        Mode::Real | Mode::Outside => return block_thread(try_take_for),
    }
    loop {
        if let Some(guard) = try_take() {
            note(lock, users, Access::Exclusive);
            return guard;
        }
        wait_for(lock, what);
    }
}

/// Unwraps the result of a `try_lock` made during `sim::observe`. If the lock was already held (`None`), aborts the
/// observation, which must not wait.
pub(super) fn observed<G>(guard: Option<G>) -> G {
    guard.unwrap_or_else(|| observe::abort(observe::ObserveError::Unavailable))
}

/// Blocks the OS thread until it acquires a lock. Used on the real engine and outside a run.
#[track_caller]
pub(super) fn block_thread<G>(try_take_for: impl Fn(Duration) -> Option<G>) -> G {
    // Wait with a timeout and retry, because a killed task must stop waiting even if the lock is never released. The
    // timeout grows with each retry. Otherwise, on a busy machine, many waiters could starve the lock's holder of CPU.
    let mut pause = Duration::from_millis(20);
    loop {
        if mode() == Mode::Real {
            real::checkpoint();
        } else {
            foreign::end_this_thread();
        }
        if let Some(guard) = try_take_for(pause) {
            return guard;
        }
        if pause >= real::ABANDONED_AFTER {
            dying::stop();
        }
        pause = (4 * pause).min(Duration::from_secs(1));
    }
}

/// Suspends the running task until it should try the lock again, or fails the run if that would deadlock.
#[cold]
#[track_caller]
pub(super) fn wait_for(lock: Key, what: &'static str) {
    let location = Location::caller();
    if dying::is_dying() {
        if !dying::await_other_victims() {
            task::or_unwind::<()>(Err(task::Unwinding));
        }
        return;
    }
    let (trouble, event) =
        kernel::with(|kernel| (kernel.lock_trouble(lock, location), kernel.current.is_none()));
    if let Some(trouble) = trouble {
        let wait = Some((what, lock, location));
        kernel::with(|kernel| kernel.fail_with_tasks(FailureKind::Deadlock, trouble, wait));
        task::end_this_task();
    }
    assert!(!event, "an event must not block: {} waits for {what}", file_line(location));
    park(what, &[lock], None);
}

/// Records that the running task now holds `lock`. Also records the caller's source location.
#[track_caller]
pub(super) fn note(lock: Key, users: &Users, access: Access) {
    let taken_at = Location::caller();
    kernel::with(|kernel| kernel.hold(lock, users, access, taken_at));
    debugger::point();
}

/// Records that a mutex was released, and wakes a waiting task, which may run before this returns.
#[inline]
pub(super) fn released(lock: Key) {
    if mode() == Mode::Simulated
        && let Some(interruption) = release(lock)
    {
        interrupt_after_unlock(interruption, lock);
    }
}

/// Like [`released`], but never yields. Returns the reason to interrupt the running task, if there is one.
pub(super) fn release(lock: Key) -> Option<Interruption> {
    kernel::with(|kernel| {
        // A guard that `MutexGuard::refill` has filled must not affect the run.
        kernel.release(lock).then_some(())?;
        kernel.wake_one(lock);
        kernel.preemption_or_gap()
    })
}

#[inline(never)]
pub(super) fn interrupt_after_unlock(interruption: Interruption, lock: Key) {
    match interruption {
        Interruption::Preempted => task::preempt(),
        Interruption::Stall(micros) => stall::offer(micros, None, Some(lock)),
        Interruption::Polls | Interruption::Gap => {}
    }
    gap::offer_unlock();
}
