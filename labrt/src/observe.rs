//! Reads the state of lab code without affecting the run.
//!
//! Recorders and checkers need to read a server's state at every message. An ordinary call into the server would change
//! the run, because the scheduler may switch tasks at each lock that the call acquires.

use std::panic::{self, AssertUnwindSafe};

use crate::mode::{Mode, mode, set_mode};
use crate::{dying, hash_keys};

/// The reason why an observation failed. It is also used as the panic payload that aborts the observation.
#[doc(hidden)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ObserveError {
    /// The state cannot be read right now, for example because a lock is held. A later attempt may succeed.
    Unavailable,
    /// The observation would have affected the run, for example by using a channel.
    SideEffect,
}

/// Calls `look` to read the state of lab code, without side effects on the run.
///
/// While `look` runs, virtual time does not advance, no other task runs, and no random numbers are drawn. `look`
/// may acquire locks that are not currently held. If it notifies a condition variable, no task wakes up.
///
/// Returns `None` if `look` needs a lock that is held, uses a part of labrt that could affect the run (such
/// as channels, spawning or randomness), or panics.
///
/// You can call this from an event, or from a task even while it holds locks. It always returns `None` outside a
/// simulation or in a task that is unwinding.
///
/// ```
/// use labrt::sim::{self, Config};
/// use labrt::sync::Mutex;
///
/// sim::run(Config::with_seed(7), || {
///     let state = Mutex::new(1);
///     assert_eq!(sim::observe(|| *state.lock()), Some(1));
///     let guard = state.lock();
///     assert_eq!(sim::observe(|| *state.lock()), None); // it is taken
///     drop(guard);
/// });
/// ```
#[track_caller]
pub fn observe<T>(look: impl FnOnce() -> T) -> Option<T> {
    try_observe(look).ok()
}

/// Like [`observe`], but returns the reason if the observation fails.
#[doc(hidden)]
#[track_caller]
pub fn try_observe<T>(look: impl FnOnce() -> T) -> Result<T, ObserveError> {
    crate::harness_only!("sim::observe");
    if mode() != Mode::Simulated || dying::is_unwinding() {
        return Err(ObserveError::Unavailable);
    }
    set_mode(Mode::Observing);
    // `AssertUnwindSafe` accepts the usual risk of catching a panic: `look` may leave its own state half-updated.
    let seen = hash_keys::preserved(|| panic::catch_unwind(AssertUnwindSafe(look)));
    set_mode(Mode::Simulated);
    seen.map_err(|payload| payload.downcast_ref().copied().unwrap_or(ObserveError::Unavailable))
}

/// Returns `true` inside [`observe`].
#[doc(hidden)]
pub fn is_observing() -> bool {
    mode() == Mode::Observing
}

/// Aborts the current observation by unwinding, without printing a panic message.
#[cold]
pub(crate) fn abort(reason: ObserveError) -> ! {
    panic::resume_unwind(Box::new(reason))
}

/// Aborts the current observation, if one is in progress. Every operation that could affect the run calls this first.
#[inline]
pub(crate) fn abort_if_observing() {
    if mode() == Mode::Observing {
        abort(ObserveError::SideEffect);
    }
}
