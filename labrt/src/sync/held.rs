//! Code shared by all locks: acquiring them, and tracking which task holds which lock.

use std::panic::Location;
use std::time::Duration;

use crate::debugger;
use crate::dying;
use crate::gap;
use crate::kernel::{self, Access, Interruption, Key, Users};
use crate::mode::{Mode, mode};
use crate::observe;
use crate::place::file_line;
use crate::real;
use crate::sim::FailureKind;
use crate::stall;
use crate::task::{self, Woken, park};
use crate::time::Instant;
use crate::turns;

/// What reports say that a task waits for.
pub(super) const MUTEX: &str = "a mutex";

/// Why a wait with [`Limit::Never`] always returns a guard.
pub(super) const ENDLESS: &str = "a wait without a limit does not time out";

/// When a task gives up waiting for a lock.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Limit {
    Now,
    Until(Instant),
    Never,
}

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
    wait(lock, users, (what, Limit::Never), interruption, try_take, try_take_for).expect(ENDLESS)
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
pub(super) fn wait<G>(
    lock: Key,
    users: &Users,
    (what, limit): (&'static str, Limit),
    interruption: Option<Interruption>,
    try_take: impl Fn() -> Option<G>,
    try_take_for: impl Fn(Duration) -> Option<G>,
) -> Option<G> {
    match mode() {
        Mode::Simulated if let Some(interruption) = interruption => {
            task::interrupt(interruption, stall::StallPlace::Before(Location::caller()));
        }
        Mode::Simulated => task::preemption_point(),
        Mode::Observing => return Some(observed(try_take())),
        Mode::Real | Mode::Outside => return block_thread(limit, try_take_for),
    }
    loop {
        if let Some(guard) = take_in_this_run(lock, limit, &try_take) {
            note(lock, users, Access::Exclusive);
            return Some(guard);
        }
        if !wait_within(lock, what, limit) {
            return stall::after(None);
        }
    }
}

/// Takes a lock unless a task of this run is in the way.
///
/// Another test may hold a `static` lock. Its timing must not change this run, so that wait is in real time.
#[inline]
pub(super) fn take_in_this_run<G>(
    lock: Key,
    limit: Limit,
    try_take: impl Fn() -> Option<G>,
) -> Option<G> {
    let mut pauses = 0;
    loop {
        let guard = try_take();
        if guard.is_some() {
            return guard;
        }
        if !may_be_held_by_another_test(lock, limit, pauses) {
            return try_take(); // the other run may just have ended
        }
        turns::pause(pauses);
        pauses += 1;
    }
}

/// Returns `false` if the lock is held in this run, or has been held for so long that its guard was probably forgotten.
fn may_be_held_by_another_test(lock: Key, limit: Limit, pauses: u32) -> bool {
    let is_live_wait = limit == Limit::Never && !dying::is_dying();
    let is_elsewhere = |kernel: &mut kernel::Kernel| {
        // The kernel does not know which locks an event holds.
        let awaits_threads = is_live_wait && kernel.current.is_some();
        !kernel.is_held_in_this_run(lock) && (awaits_threads || turns::has_rivals(&kernel.progress))
    };
    mode() == Mode::Simulated && pauses < turns::MAX_PAUSES && kernel::with(is_elsewhere)
}

/// Unwraps the result of a `try_lock` made during `sim::observe`. If the lock was already held (`None`), aborts the
/// observation, which must not wait.
pub(super) fn observed<G>(guard: Option<G>) -> G {
    guard.unwrap_or_else(|| observe::abort(observe::ObserveError::Unavailable))
}

/// Blocks the OS thread until it acquires a lock or reaches the limit. Used on the real engine and outside a run.
#[track_caller]
pub(super) fn block_thread<G>(
    limit: Limit,
    try_take_for: impl Fn(Duration) -> Option<G>,
) -> Option<G> {
    // Wait with a timeout and retry, because a killed task must stop waiting even if the lock is never released. The
    // timeout grows with each retry. Otherwise, on a busy machine, many waiters could starve the lock's holder of CPU.
    let mut pause = Duration::from_millis(20);
    loop {
        real::checkpoint();
        let left = match limit {
            Limit::Now => Duration::ZERO,
            Limit::Until(deadline) => deadline - Instant::now(),
            Limit::Never => Duration::MAX,
        };
        let guard = try_take_for(pause.min(left));
        if guard.is_some() || left <= pause {
            return guard;
        }
        if pause >= real::ABANDONED_AFTER {
            dying::stop();
        }
        pause = (4 * pause).min(Duration::from_secs(1));
    }
}

/// Suspends the running task until it should try the lock again. Returns `false` if it must give up instead.
#[track_caller]
pub(super) fn wait_within(lock: Key, what: &'static str, limit: Limit) -> bool {
    match limit {
        Limit::Now => false,
        Limit::Until(deadline) => {
            let may_retry =
                Instant::now() < deadline && park(what, &[lock], Some(deadline)) != Woken::Refused;
            if !may_retry {
                dying::stop();
            }
            may_retry
        }
        Limit::Never => {
            wait_for(lock, what);
            true
        }
    }
}

/// Returns `true` if the caller must take a lock without waiting, or not at all.
pub(super) fn must_not_wait() -> bool {
    dying::is_dying() || task::is_killed() || mode() == Mode::Observing
}

/// Suspends the running task until it should try the lock again, or fails the run if that would deadlock.
#[cold]
#[track_caller]
fn wait_for(lock: Key, what: &'static str) {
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

/// How to tell the kernel that a lock was released, and whom to wake.
#[derive(Clone, Copy)]
pub(super) enum Release {
    Mutex,
    FairMutex,
    RwLock(Access),
}

impl Release {
    pub(super) fn fairly(self) -> Release {
        // A simulated `RwLock` is always fair.
        if let Release::Mutex = self { Release::FairMutex } else { self }
    }

    /// Records that the real lock has been released. Other tasks may run before this returns.
    #[inline(always)]
    pub(super) fn run(self, lock: Key) {
        if mode() != Mode::Simulated {
            return;
        }
        let interruption = match self {
            Release::Mutex => release(lock),
            Release::FairMutex => release_fairly(lock),
            Release::RwLock(access) => release_rwlock(lock, access),
        };
        if let Some(interruption) = interruption {
            interrupt_after_unlock(interruption, lock);
        }
    }
}

/// Runs a [`Release`] when it is dropped.
pub(super) struct Released(pub(super) Release, pub(super) Key);

impl Drop for Released {
    fn drop(&mut self) {
        self.0.run(self.1);
    }
}

/// Records that a mutex was released, and wakes a waiting task. Never yields, but returns the reason to interrupt the
/// running task, if there is one.
pub(super) fn release(lock: Key) -> Option<Interruption> {
    kernel::with(|kernel| {
        // A guard that `refill` has filled must not affect the run.
        kernel.release(lock, Access::Exclusive).then_some(())?;
        kernel.wake_one(lock);
        kernel.preemption_or_gap()
    })
}

/// Like [`release`], but wakes the task that has waited longest, and yields until that task has run.
fn release_fairly(lock: Key) -> Option<Interruption> {
    let Some(waiter) = kernel::with(|kernel| kernel.first_waiter(lock)) else {
        return release(lock);
    };
    kernel::with(|kernel| {
        kernel.release(lock, Access::Exclusive).then_some(())?;
        kernel.wake(kernel.task(waiter).reference(waiter), false);
        kernel.current
    })?;
    while !dying::is_unwinding() && kernel::with(|kernel| kernel.is_about_to_run(waiter)) {
        task::yield_now();
    }
    kernel::with(kernel::Kernel::preemption_or_gap)
}

fn release_rwlock(lock: Key, access: Access) -> Option<Interruption> {
    kernel::with(|kernel| {
        kernel.release(lock, access).then_some(())?;
        kernel.wake_unblocked(lock);
        kernel.preemption_or_gap()
    })
}

#[inline(never)]
fn interrupt_after_unlock(interruption: Interruption, lock: Key) {
    match interruption {
        Interruption::Preempted => task::preempt(),
        Interruption::Stall(micros) => stall::offer(micros, None, Some(lock)),
        Interruption::Polls | Interruption::Gap => {}
    }
    gap::offer_unlock();
}
