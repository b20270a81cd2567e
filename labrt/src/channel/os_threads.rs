//! Lets OS threads use a simulated channel in real time: outside any run, or on the real engine.
//!
//! A channel that is created outside a run may later move into a simulation, so it has to be a simulated channel. Such a
//! channel expects two things of the kernel, and this module provides both when there is no kernel:
//!
//! - **Waiting and waking.** Every change wakes every waiting thread, which then checks its own channel again.
//! - **One task at a time.** A `select!` or a rendezvous takes several steps, and other tasks may run only while it
//!   waits. So a thread performs those operations [in its turn](in_turn).

use std::cell::Cell;
use std::mem::DropGuard;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use rand::RngExt as _;

use crate::kernel::{self, Key};
use crate::mode::is_real_time;
use crate::task::{self, Woken};
use crate::time::Instant;
use crate::{dying, real};

/// The longest uninterrupted wait. Neither a kill nor a simulated task's use of the channel wakes a thread.
const RECHECK: Duration = Duration::from_millis(10);

/// The number of times that an OS thread has changed a channel.
static CHANGES: Mutex<u64> = Mutex::new(0);
static CHANGED: Condvar = Condvar::new();

static IS_TURN_TAKEN: Mutex<bool> = Mutex::new(false);
static TURN_ENDED: Condvar = Condvar::new();

thread_local! {
    /// The value of [`CHANGES`] when this thread last stopped waiting, and thus before it last checked its channel.
    static SEEN: Cell<u64> = const { Cell::new(0) };
    static HAS_TURN: Cell<bool> = const { Cell::new(false) };
}

/// Like [`task::park`], but also works in real time. There it can return [`Woken::Notified`] for no reason.
#[inline]
#[track_caller]
pub(super) fn park(what: &'static str, keys: &[Key], deadline: Option<Instant>) -> Woken {
    if is_real_time() { wait(deadline) } else { task::park(what, keys, deadline) }
}

/// Makes a scheduling choice among `count` candidates.
pub(super) fn choose(count: usize) -> usize {
    if is_real_time() {
        return real::with_node_rng(|rng| rng.random_range(0..count));
    }
    kernel::with(|kernel| kernel.choose(count))
}

/// Wakes at least one of the tasks or threads that are parked on `key`.
pub(super) fn wake_one(key: Key) {
    if kernel::try_with(|kernel| kernel.wake_one(key)).is_none() {
        wake_threads();
    }
}

/// Wakes all tasks or threads that are parked on `key`.
pub(super) fn wake_all(key: Key) {
    if kernel::try_with(|kernel| kernel.wake_all(key)).is_none() {
        wake_threads();
    }
}

#[cold]
pub(super) fn wake_threads() {
    *CHANGES.lock() += 1;
    CHANGED.notify_all();
}

#[cold]
fn wait(deadline: Option<Instant>) -> Woken {
    let _resumes_turn = HAS_TURN.get().then(|| {
        end_turn();
        DropGuard::new((), |()| begin_turn())
    });
    real::checkpoint();
    if dying::is_dying() {
        return Woken::Refused;
    }
    let left = deadline.map_or(RECHECK, |deadline| deadline - Instant::now());
    if left.is_zero() {
        return Woken::TimedOut;
    }
    let mut changes = CHANGES.lock();
    if *changes == SEEN.get() {
        CHANGED.wait_for(&mut changes, left.min(RECHECK));
    }
    SEEN.set(*changes);
    Woken::Notified
}

/// Returns `true` if the caller must use [`in_turn`] for an operation that takes several steps.
#[inline]
pub(super) fn needs_turn() -> bool {
    is_real_time() && !HAS_TURN.get()
}

/// Calls `operation` while no other thread is in this function, except for threads that are parked.
#[cold]
pub(super) fn in_turn<R>(operation: impl FnOnce() -> R) -> R {
    begin_turn();
    let _ends_turn = DropGuard::new((), |()| end_turn());
    operation()
}

fn begin_turn() {
    let mut is_taken = IS_TURN_TAKEN.lock();
    TURN_ENDED.wait_while(&mut is_taken, |is_taken| *is_taken);
    *is_taken = true;
    HAS_TURN.set(true);
}

fn end_turn() {
    HAS_TURN.set(false);
    *IS_TURN_TAKEN.lock() = false;
    TURN_ENDED.notify_one();
}
