//! Classifies the failures that need special handling when they are explained.

use crate::model::FailureReport;
use crate::{compat, titles};

/// The kind of failure, in as much detail as its explanation needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Symptom {
    LeaderReplaced,
    SlowAgreement,
    TimeLimit,
    /// Something is missing from a disk. The tester may have found this in a copy of the disk, without a crash.
    NotSaved,
    Other,
}

impl Symptom {
    /// Classifies a failure by its title, which is all that identifies it, in stored runs too. No other function
    /// depends on titles.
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
            | compat::ENTRY_NOT_ON_DISKS => Symptom::NotSaved,
            _ => Symptom::Other,
        }
    }
}
