//! Counts the channels and condition variables that have not been dropped yet. A growing count reveals a leak.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::mode::{Mode, mode};
use crate::{foreign, kernel};

/// A marker for detecting leaks. It is stored inside a channel or a condition variable.
///
/// `note` adds one to the run's count of these objects (`sim::waitables`). Dropping the marker undoes that.
#[derive(Default)]
pub(crate) struct Live {
    /// The ID of the run that has counted this, or 0.
    run: AtomicU64,
}

impl Live {
    /// Creates a marker. A `const fn` cannot access the kernel, so the run's count does not include the marker yet.
    pub(crate) const fn new() -> Self {
        Live { run: AtomicU64::new(0) }
    }

    /// Adds this marker to the run's count of live channels and condition variables. Each marker is added only once.
    pub(crate) fn note(&self) {
        if mode() == Mode::Simulated && self.run.load(Ordering::Relaxed) == 0 {
            kernel::with(|kernel| {
                kernel.waitables += 1;
                self.run.store(kernel.run_id(), Ordering::Relaxed);
            });
        }
    }

    /// Fails the run that has counted this, if that run is still going on and the caller is outside it.
    #[inline]
    pub(crate) fn refuse_foreign_thread(&self) {
        if mode() == Mode::Outside {
            foreign::end_if_running(self.run.load(Ordering::Relaxed));
        }
    }
}

impl Drop for Live {
    fn drop(&mut self) {
        if *self.run.get_mut() != 0 {
            // If there is no kernel, the run is over and there is no count left to update.
            kernel::try_with_unborrowed(|kernel| {
                kernel.waitables = kernel.waitables.saturating_sub(1);
            });
        }
    }
}
