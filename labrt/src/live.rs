//! Counts the channels and condition variables that have not been dropped yet. A growing count reveals a leak.

use std::sync::atomic::{AtomicBool, Ordering};

use crate::kernel;
use crate::mode::{Mode, mode};

/// A marker for detecting leaks. It is stored inside a channel or a condition variable.
///
/// `note` adds one to the run's count of these objects (`sim::waitables`). Dropping the marker undoes that.
#[derive(Default)]
pub(crate) struct Live {
    counted: AtomicBool,
}

impl Live {
    /// Creates a marker. A `const fn` cannot access the kernel, so the run's count does not include the marker yet.
    pub(crate) const fn new() -> Self {
        Live { counted: AtomicBool::new(false) }
    }

    /// Adds this marker to the run's count of live channels and condition variables. Each marker is added only once.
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
