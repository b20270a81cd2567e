//! A flag that is set for as long as a guard exists. A task that is killed drops its guards.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Counts its holders. Using it is not a step of the run. Clones are handles to the same token, and do not hold it.
#[derive(Clone, Default)]
pub struct Token(Arc<AtomicUsize>);

/// Holds a [`Token`] until it is dropped.
#[must_use = "dropping this releases the token"]
pub struct Hold(Arc<AtomicUsize>);

impl Token {
    /// Adds a holder.
    pub fn hold(&self) -> Hold {
        self.0.fetch_add(1, Ordering::Relaxed);
        Hold(Arc::clone(&self.0))
    }

    /// Returns `true` while there is a holder.
    pub fn is_held(&self) -> bool {
        self.0.load(Ordering::Relaxed) > 0
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}
