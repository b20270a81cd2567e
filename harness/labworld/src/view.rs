//! The `LAB_VIEW` setting, which controls how the tester uses the internal state that servers expose through `view`.

use std::sync::OnceLock;
use std::sync::atomic::AtomicBool;

/// How much of a server's `view` the tester uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ViewUse {
    /// Use the whole view.
    All,
    /// Use everything in the view except the log. This matches the handout's skeleton code, whose `view` omits the log.
    WithoutLog,
    /// Ignore the view, as if `view` returned `None`.
    Nothing,
}

/// The `LAB_VIEW` setting for all runs in this process. If it is unset, [`ViewUse::All`] applies.
pub static USED: OnceLock<ViewUse> = OnceLock::new();

/// Whether a violation that is visible only through `view` fails the test. Applies to all runs in this process.
pub static IS_STRICT: AtomicBool = AtomicBool::new(false);
