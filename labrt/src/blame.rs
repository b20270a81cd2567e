//! Decides which source line a panic is reported at. The harness uses that line to tell whose code is at fault.
//!
//! Usually `#[track_caller]` is enough to attribute a panic to the line that misused a library. This module handles the
//! cases where it is not.

use std::backtrace::Backtrace;
use std::cell::Cell;
use std::mem;
use std::panic::{Location, PanicHookInfo};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use crate::dying;
use crate::guard::Section;
pub use crate::hook::Panic;
use crate::kernel;
use crate::mode::{Mode, mode};
use crate::node::LiveTask;
use crate::place::file_line;
pub use crate::stack::call_stack;
use crate::stack::frames_of_lab_code;

/// Makes the current run store its fatal panic in `slot`. A run's [`Failure`](crate::sim::Failure) has only part of it.
#[track_caller]
pub fn keep_fatal_panic(slot: Arc<OnceLock<Panic>>) {
    crate::harness_only!("blame::keep_fatal_panic");
    if mode() == Mode::Real {
        crate::real::keep_fatal_panic(slot);
    } else {
        kernel::with(|kernel| kernel.panic_slot = slot);
    }
}

/// The tasks that are blocked without a timeout, each with the time at which its wait began.
pub type Waits = Vec<(Duration, LiveTask)>;

/// Makes the current simulation store its blocked tasks in `slot` if it fails.
#[track_caller]
pub fn keep_waits(slot: Arc<OnceLock<Waits>>) {
    crate::harness_only!("blame::keep_waits");
    kernel::with(|kernel| kernel.waits_slot = Some(slot));
}

/// The reason why a task is stuck. If the watchdog knows the reason when it fails a run, this value becomes the
/// failure's payload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stall {
    /// The allocator stopped the task, because the run exceeded its memory limit.
    OutOfMemory,
    /// The task is blocked outside labrt, for example on I/O or in one of std's sleeps, locks or channels.
    Blocked,
}

thread_local! {
    /// The location to report for the panic that [`panic_at`] is raising.
    static PLACE: Cell<Option<&'static Location<'static>>> = const { Cell::new(None) };
}

/// Returns `false` for a location in the standard library or a third-party crate.
///
/// This relies on Cargo using relative paths only for files in the workspace.
pub fn is_in_workspace(place: &str) -> bool {
    !Path::new(place).has_root()
}

/// Panics as if at `place`. Use this when a mistake is detected after the offending call has returned.
#[track_caller]
pub fn panic_at(place: &'static Location<'static>, message: &str) -> ! {
    crate::harness_only!("blame::panic_at");
    PLACE.set(Some(place));
    panic!("{message}");
}

/// Unwinds with a payload that fails the run, without printing a message. If a destructor then has to wait, the run
/// fails at once.
pub fn raise<T: Clone + Send + 'static>(payload: T) -> ! {
    let copy = Box::new(payload.clone());
    kernel::try_with_unborrowed(|kernel| kernel.raised = Some((copy, kernel.switches)));
    std::panic::resume_unwind(Box::new(payload))
}

/// Runs a harness callback inside a task of the code under test.
///
/// The callback may cause a panic in std or a third-party crate. A simulation reports such a panic at the line that
/// called `on_the_harness`, so that the solution is not blamed.
#[inline]
#[track_caller]
pub fn on_the_harness<T>(callback: impl FnOnce() -> T) -> T {
    crate::harness_only!("blame::on_the_harness");
    let _section = Section::enter(None);
    let unwinding = Claim(Location::caller());
    let result = callback();
    mem::forget(unwinding);
    result
}

/// A guard that holds the location of an `on_the_harness` call. If a panic from outside the workspace unwinds through
/// the guard, the panic is attributed to that location.
struct Claim(&'static Location<'static>);

impl Drop for Claim {
    #[cold]
    fn drop(&mut self) {
        kernel::try_with_unborrowed(|kernel| {
            // There may be no recorded panic, because a killed task also unwinds through this guard.
            let Some((panic, _)) = kernel.panics.last_mut() else { return };
            let Some(place) = panic.place.take_if(|place| !is_in_workspace(place)) else { return };
            panic.message = format!("{}, at {place}", panic.message);
            panic.caller = None;
            panic.place = Some(file_line(self.0));
        });
    }
}

/// Collects the message, location and backtrace of the panic that the hook is handling.
pub(crate) fn describe(info: &PanicHookInfo<'_>) -> Panic {
    let place = PLACE.take().or(info.location()).map(file_line);
    let mut message = kernel::panic_message(info.payload());
    if let Some(cause) = dying::cause() {
        message = format!("{message} ({cause})");
    }

    // Failed harness checks panic with a custom payload instead of a string, and do not need a backtrace.
    let needs_backtrace =
        info.payload_as_str().is_some() && matches!(mode(), Mode::Simulated | Mode::Real);
    let backtrace = needs_backtrace.then(|| Arc::new(Backtrace::force_capture()));
    let is_in_a_library = place.as_deref().is_some_and(|place| !is_in_workspace(place));
    let caller = backtrace.as_deref().filter(|_| is_in_a_library).and_then(caller);
    Panic { message, place, caller, backtrace, ..Panic::default() }
}

/// Returns the `file:line` of a backtrace's innermost workspace frame, or only its file if the line was optimized out.
fn caller(backtrace: &Backtrace) -> Option<String> {
    let mut places = frames_of_lab_code(backtrace).into_iter().map(|(_function, place)| place);
    places.find(|place| is_in_workspace(place))
}
