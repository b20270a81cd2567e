//! The memory of a run, as an allocator reports it. The count follows the run from thread to thread.

use std::cell::Cell;
use std::sync::atomic::Ordering::Relaxed;
use std::thread;
use std::time::Duration;

use crate::kernel::{self, MAIN_NODE};

thread_local! {
    pub(crate) static HELD: Cell<i64> = const { Cell::new(0) };
    pub(crate) static CEILING: Cell<i64> = const { Cell::new(i64::MAX) };
}

/// Returns the bytes that the current simulation, or else this thread, has allocated, less those that it has freed.
pub fn held() -> i64 {
    HELD.get()
}

/// Counts bytes that are about to be allocated.
#[inline]
pub fn grow(bytes: usize) {
    let held = HELD.get().wrapping_add_unsigned(bytes as u64);
    HELD.set(held);
    if held > CEILING.get() {
        stop_this_task();
    }
}

/// Counts bytes that are freed.
#[inline]
pub fn shrink(bytes: usize) {
    HELD.set(HELD.get().wrapping_sub_unsigned(bytes as u64));
}

/// Takes over the count of a thread that has ended. It may have freed what this one had allocated, or the reverse.
pub(crate) fn inherit(held: i64) {
    HELD.set(HELD.get().wrapping_add(held));
}

/// Leaves the running task to the watchdog, unless it is the test's own. An allocator must not unwind.
#[cold]
fn stop_this_task() {
    let is_lab_code = kernel::try_with_unborrowed(|kernel| {
        let is_lab_code = kernel.node != MAIN_NODE;
        if is_lab_code {
            kernel.progress.exceeded_ceiling.store(CEILING.get().unsigned_abs(), Relaxed);
        }
        is_lab_code
    });
    if is_lab_code == Some(true) {
        loop {
            thread::sleep(Duration::from_hours(1));
        }
    }
}
