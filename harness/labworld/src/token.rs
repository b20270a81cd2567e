//! A flag that stays set while a guard exists. Killing a task drops its guards, so a dead task cannot keep a flag set.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// A flag that is set while at least one `Hold` exists. Using it does not affect scheduling. Clones refer to the same
/// token, and do not count as holders.
#[derive(Clone, Default)]
pub struct Token(Arc<AtomicUsize>);

/// A guard that holds a [`Token`]. Dropping the guard releases the hold.
#[must_use = "dropping this releases the token"]
pub struct Hold(Arc<AtomicUsize>);

impl Token {
    /// Returns a guard that holds the token until the guard is dropped.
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
