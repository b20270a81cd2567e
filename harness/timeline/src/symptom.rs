//! Classifies the failures that need special handling when they are explained.

use crate::model::FailureReport;
use crate::titles;

/// The title that stored runs may have for `titles::ENTRY_NOT_ON_DISKS`.
const FORMER_NOT_ON_DISKS: &str = "an applied entry is not on the disks of a majority";

/// The kind of failure, in as much detail as its explanation needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Symptom {
    LeaderReplaced,
    SlowAgreement,
    TimeLimit,
    /// A disk lacks state that the server should have saved. This failure can occur without a crash, because the tester
    /// also inspects copies of the disks.
    NotSaved,
    Other,
}

impl Symptom {
    /// Classifies a failure by its title. The title is used because nothing else identifies the kind of failure in both
    /// new runs and stored ones. No other function depends on the wording of titles.
    pub(crate) fn of(report: &FailureReport) -> Symptom {
        match report.title.as_str() {
            titles::NEEDLESS_ELECTION | titles::TERM_KEEPS_CHANGING => Symptom::LeaderReplaced,
            titles::SLOW_AGREEMENT | titles::SLOW_UNDER_LOAD => Symptom::SlowAgreement,
            titles::TOO_LONG | labrecord::LOCKED_WAIT => Symptom::TimeLimit,
            titles::TERM_FORGOTTEN
            | titles::VOTE_FORGOTTEN
            | titles::SNAPSHOT_LOST
            | titles::SNAPSHOT_NOT_SAVED
            | titles::ENTRY_NOT_ON_DISKS
            | titles::VOTE_NOT_ON_DISKS
            | FORMER_NOT_ON_DISKS => Symptom::NotSaved,
            _ => Symptom::Other,
        }
    }
}
