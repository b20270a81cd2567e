//! `LAB_VIEW`: how much the tester uses of what servers choose to show of their state.

use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;

/// How much of a server's `view` the tester uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ViewUse {
    /// All of it.
    All,
    /// Everything but the log, as with the skeleton in the hand-out.
    WithoutLog,
    /// Nothing, as if it returned `None`.
    Nothing,
}

/// The setting for all runs of this process; [`ViewUse::All`] unless it is set.
pub static USED: OnceLock<ViewUse> = OnceLock::new();

/// `true` if, in all runs of this process, a violation that only a view shows fails the test.
pub static IS_STRICT: AtomicBool = AtomicBool::new(false);
