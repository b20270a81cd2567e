//! Counts live channels and condition variables, to make leaks visible.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::kernel;
use crate::mode::{Mode, mode};

/// A marker embedded in a channel or condition variable, which counts its owner as live until it is dropped.
#[derive(Default)]
pub(crate) struct Live {
    counted: AtomicBool,
}

impl Live {
    /// Creates a marker that is not counted yet, because a `const fn` cannot access the kernel.
    pub(crate) const fn new() -> Self {
        Live { counted: AtomicBool::new(false) }
    }

    /// Adds the channel or condition variable that contains this marker to the run's count of live ones. Does nothing
    /// if it is already counted.
    pub(crate) fn note(&self) {
        if mode() == Mode::Simulated && !self.counted.load(Ordering::Relaxed) {
            self.counted.store(true, Ordering::Relaxed);
            kernel::with(|kernel| kernel.waitables += 1);
        }
    }
}

impl Drop for Live {
    fn drop(&mut self) {
        if *self.counted.get_mut() {
            // If there is no kernel, the run is over and there is no count left to update.
            kernel::try_with_unborrowed(|kernel| {
                kernel.waitables = kernel.waitables.saturating_sub(1);
            });
        }
    }
}
