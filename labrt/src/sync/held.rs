//! Code shared by all locks: acquiring them, and tracking which task holds which lock.

use std::panic::Location;
use std::time::Duration;

use crate::foreign;
use crate::kernel::{self, Held, Kernel, Key};
use crate::mode::{Mode, mode};
use crate::observe;
use crate::real;
use crate::sim::FailureKind;
use crate::task::{self, Woken, park};

/// Acquires a lock in any [`Mode`]. `try_take` does not block; `try_take_for` blocks for at most the given time.
///
/// Fails the run if the wait would never end: the task holds the lock itself, or tasks wait for each other's locks
/// in a cycle.
#[inline]
#[track_caller]
pub(super) fn acquire<G>(
    lock: Key,
    what: &'static str,
    try_take: impl Fn() -> Option<G>,
    try_take_for: impl Fn(Duration) -> Option<G>,
) -> G {
    /// How often a waiting task of the real engine checks whether it was killed. Usually the lock is released
    /// earlier, because the task that holds it is killed as well.
    const LOOK: Duration = Duration::from_millis(20);
    match mode() {
        Mode::Simulated => take(lock, what, try_take),
        Mode::Observing => try_take().unwrap_or_else(|| observe::abort()),
        mode => loop {
            if mode == Mode::Real {
                real::checkpoint();
            } else {
                foreign::end_this_thread();
            }
            if let Some(guard) = try_take_for(LOOK) {
                return guard;
            }
        },
    }
}

#[inline]
#[track_caller]
fn take<G>(lock: Key, what: &'static str, try_take: impl Fn() -> Option<G>) -> G {
    task::preemption_point();
    loop {
        if let Some(guard) = try_take() {
            note(lock);
            return guard;
        }
        wait_for(lock, what);
    }
}

#[cold]
#[track_caller]
fn wait_for(lock: Key, what: &'static str) {
    let location = Location::caller();
    if task::must_not_block() {
        let again = task::wait_while_unwinding();
        assert!(
            again,
            "a destructor needs a lock that another task holds, at {}",
            kernel::file_line(location)
        );
        return;
    }
    let (trouble, event) =
        kernel::with(|kernel| (kernel.lock_trouble(lock, location), kernel.current.is_none()));
    if let Some(trouble) = trouble {
        let wait = Some((what, location));
        kernel::with(|kernel| kernel.fail_with_tasks(FailureKind::Deadlock, trouble, wait));
        task::end_this_task();
    }
    assert!(!event, "an event must not block: {} waits for {what}", kernel::file_line(location));
    if park(what, &[lock], None) == Woken::Refused {
        task::wait_while_unwinding();
    }
}

#[track_caller]
pub(super) fn note(lock: Key) {
    let taken_at = Location::caller();
    kernel::with(|kernel| {
        if let Some(task) = kernel.current_mut() {
            task.held.push(Held { lock, taken_at });
        }
    });
}

/// Records that the lock was released, and wakes waiting tasks, which may run before this returns.
#[inline]
pub(super) fn released(lock: Key, wake: fn(&mut Kernel, Key)) {
    if mode() == Mode::Simulated && release(lock, wake) {
        task::preempt();
    }
}

/// Like [`released`], but never yields. Returns `true` if another task should run first.
pub(super) fn release(lock: Key, wake: fn(&mut Kernel, Key)) -> bool {
    kernel::try_with(|kernel| {
        if let Some(task) = kernel.current_mut()
            && let Some(place) = task.held.iter().rposition(|held| held.lock == lock)
        {
            task.released = Some(task.held.swap_remove(place).taken_at);
        }
        wake(kernel, lock);
        kernel.operation()
    })
    .unwrap_or(false)
}
