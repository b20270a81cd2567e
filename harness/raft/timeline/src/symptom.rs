//! The kinds of failures that are explained in their own way.

use crate::model::FailureReport;
use crate::titles;

/// What a failure shows, as far as that matters to its explanation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Symptom {
    LeaderReplaced,
    SlowAgreement,
    TimeLimit,
    /// A disk lacks something. The tester may have found that in a copy, without a crash.
    NotSaved,
    Other,
}

impl Symptom {
    /// The title is all that identifies a failure, also in stored runs. Nothing but this function reads it.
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
            // Its title in runs of earlier releases.
            | "an applied entry is not on the disks of a majority" => Symptom::NotSaved,
            _ => Symptom::Other,
        }
    }
}
