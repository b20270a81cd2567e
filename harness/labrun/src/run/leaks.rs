//! Measures what a scenario's runs have leaked, to decide when a fresh worker should [take over](labsupervisor::handover).
//!
//! A task that is abandoned in a destructor leaks its stack and everything that it owns. If that added up over the
//! seeds, a correct solution would hit the grader's memory limit.

use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

use labrt::budget::{heap, leaked_by_stacks};

/// The leak at which a worker is replaced, in bytes. It is small beside a run's own memory limit.
const LIMIT: i64 = 48 << 20;

/// The net number of bytes that were allocated inside [`count`], on all threads.
static HEAP: AtomicI64 = AtomicI64::new(0);

/// Counts the memory that `f` allocates as leaked, until another call of this function frees it.
pub(crate) fn count<T>(f: impl FnOnce() -> T) -> T {
    let before = heap::held();
    let result = f();
    count_since(before);
    result
}

/// Like [`count`], for the time since [`heap::held`] returned `before` on this thread.
pub(crate) fn count_since(before: i64) {
    HEAP.fetch_add(heap::held() - before, Relaxed);
}

/// Returns a function that tells whether too much has leaked since this call.
pub(crate) fn watch() -> impl Fn() -> bool {
    let total = || HEAP.load(Relaxed).saturating_add_unsigned(leaked_by_stacks());
    let before = total();
    move || total() - before > LIMIT
}
