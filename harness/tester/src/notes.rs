//! What a run reports even if it passes: a violation that only `view` shows, and checks that could not be made.
//!
//! Points depend on behaviour alone. `view` is optional, so a student must never lose by implementing it.

use std::sync::atomic::Ordering;

pub use labrecord::{NOT_CHECKED, SHOWN_BY_VIEW};

use crate::cluster::Cluster;
use crate::report::Failure;
use crate::views::{self, ViewUse};

impl Cluster {
    /// Makes a violation that only `view` shows end the run, as `LAB_VIEW=strict` does. For tests without points.
    pub fn fail_on_views(&self) {
        self.view_checks().are_strict.store(true, Ordering::Relaxed);
    }

    /// Reports that a check could not be made. `what` names it, and says why.
    pub fn not_checked(&self, what: &str) {
        let (note, mut notes) = (format!("{NOT_CHECKED}{what}"), self.measures().notes.lock());
        if !notes.contains(&note) {
            notes.push(note);
        }
    }

    /// Reports the outcome of a check that needs `view`. Only the first violation counts: later ones may follow from it.
    #[inline]
    pub(crate) fn view_shows(&self, outcome: Result<(), Failure>) {
        let Err(failure) = outcome else { return };
        let checks = self.view_checks();
        if checks.are_strict.load(Ordering::Relaxed) || views::USED.get() == Some(&ViewUse::Strict)
        {
            failure.always().raise()
        }
        if !checks.are_over.swap(true, Ordering::Relaxed) {
            let Failure { title, observed, hint, .. } = failure;
            let note = format!("{SHOWN_BY_VIEW}{title}. {observed}. Check {hint}");
            self.measures().notes.lock().push(note);
        }
    }

    /// Returns `false` once a view has shown a violation.
    pub(crate) fn checks_views(&self) -> bool {
        !self.view_checks().are_over.load(Ordering::Relaxed)
    }
}
