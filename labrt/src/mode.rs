//! Tracks whether the calling thread is in a simulation, in a run with real threads and time, or outside any run. Every
//! labrt operation checks this first.

use std::cell::Cell;

use crate::kernel::{self, Kernel};
use crate::observe;

/// The kind of run to which a thread belongs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// The thread is outside any run.
    Outside,
    /// The thread is running a simulation's task or its scheduler.
    Simulated,
    /// The thread is inside `sim::observe`, reading a simulation's state without side effects.
    Observing,
    /// The thread is running a task on the real engine, which uses OS threads and the wall clock.
    Real,
}

thread_local! {
    static MODE: Cell<Mode> = const { Cell::new(Mode::Outside) };
}

#[inline]
pub(crate) fn mode() -> Mode {
    // Use `try_with` rather than `MODE.get()`, which is not inlined into crates that are compiled incrementally.
    MODE.try_with(Cell::get).unwrap_or(Mode::Outside)
}

/// Returns `true` if this thread waits in real time: it is on the real engine, or [outside any run](crate::outside).
#[inline]
pub(crate) fn is_real_time() -> bool {
    matches!(mode(), Mode::Real | Mode::Outside)
}

pub(crate) fn set_mode(mode: Mode) {
    MODE.set(mode);
}

/// Runs a query: calls `real` if this thread is in `Mode::Real`, and `simulated` otherwise. Unlike `act`, this is
/// allowed inside `sim::observe`.
#[inline]
#[track_caller]
pub(crate) fn ask<R>(real: impl FnOnce() -> R, simulated: impl FnOnce(&mut Kernel) -> R) -> R {
    #[cold]
    #[inline(never)]
    fn out_of_line<R>(real: impl FnOnce() -> R) -> R {
        real()
    }
    if mode() == Mode::Real { out_of_line(real) } else { kernel::with(simulated) }
}

/// Performs an operation that affects the run: calls `real` if this thread is in `Mode::Real`, and `simulated`
/// otherwise. Inside `sim::observe`, where side effects are forbidden, this aborts the observation instead.
#[inline]
#[track_caller]
pub(crate) fn act<R>(real: impl FnOnce() -> R, simulated: impl FnOnce(&mut Kernel) -> R) -> R {
    observe::abort_if_observing();
    ask(real, simulated)
}
