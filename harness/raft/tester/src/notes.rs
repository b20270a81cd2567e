//! What a run reports even if it passes: a violation that only `view` shows, and checks that could not be made.
//!
//! Points depend on behaviour alone. `view` is optional, so a student must never lose by implementing it.

use std::sync::atomic::Ordering;

pub use labrecord::{NOT_CHECKED, SHOWN_BY_VIEW};
use labworld::view::IS_STRICT;

use crate::cluster::Cluster;
use crate::report::Failure;

impl Cluster {
    /// Makes a violation that only `view` shows end the run, as `LAB_VIEW=strict` does. For tests without points.
    pub fn fail_on_views(&self) {
        self.view_checks().are_strict.store(true, Ordering::Relaxed);
    }

    /// Reports the outcome of a check that needs `view`. Only the first violation counts: later ones may follow from it.
    #[inline]
    pub(crate) fn view_shows(&self, outcome: Result<(), Failure>) {
        let Err(failure) = outcome else { return };
        let checks = self.view_checks();
        if checks.are_strict.load(Ordering::Relaxed) || IS_STRICT.load(Ordering::Relaxed) {
            self.checker().violated(failure)
        }
        if !checks.are_over.swap(true, Ordering::Relaxed) {
            let Failure { title, observed, hint, .. } = failure;
            let group =
                if self.name().is_empty() { "" } else { &format!("In group {}: ", self.name()) };
            let note = format!("{SHOWN_BY_VIEW}{title}. {group}{observed}. Check {hint}");
            self.measures().notes.lock().push(note);
        }
    }

    /// Returns `false` once a view has shown a violation.
    pub(crate) fn checks_views(&self) -> bool {
        !self.view_checks().are_over.load(Ordering::Relaxed)
    }
}
