//! Computes how late each submission is. The inputs are the course deadline and the student's deadline on the platform.
//!
//! If the student's deadline is later than the course deadline, the student's deadline applies. If the platform
//! contradicts the course deadline in any other way, the student's score is withheld until staff decide.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::class::note::Note;
use crate::policy::late::Clock;
use crate::policy::time::Time;

/// The tolerance for comparing times. Platforms round to minutes, and may treat a 23:59 deadline as either the start or
/// the end of that minute.
const MINUTE: Duration = Duration::from_mins(1);

/// The inputs for computing lateness, other than the policy: settings, and information about each submission.
///
/// Version 0 of the gradebook format does not store this struct. The default value reproduces that version's behaviour.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Deadlines {
    pub(crate) clock: Clock,
    /// `true` if `--trust-policy` was given, which makes the course deadline apply even if the platform disagrees. The
    /// exception is a student for whom the platform lists a later due date: that date applies either way.
    pub(crate) trusts_policy: bool,
    /// Maps a submission's name to the deadline information that was found for it.
    pub(crate) claims: BTreeMap<String, Claim>,
    /// Maps a submission's name to the student number in it, where that could be mistaken for a version.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) numbers: BTreeMap<String, String>,
}

/// The information that a download or a table gives about a submission's deadline.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Claim {
    /// The student's own deadline.
    pub(crate) due: Option<Time>,
    pub(crate) mark: Option<Mark>,
    /// When the sources were last committed, if that is after the submission time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) committed: Option<Time>,
}

/// A platform's statement about whether a submission is late. Durations are in seconds.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Mark {
    /// Submitted exactly this long after the student's deadline, or 0 if on time.
    Lateness(u64),
    /// Late by at least `least` seconds, and by at most `most` if that is known.
    Late { least: u64, most: Option<u64> },
    /// Not marked as late. This may just mean that the platform has no deadline.
    NotLate,
    /// The table has lateness information, but it could not be parsed.
    Unclear,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lateness {
    Days(u64),
    /// The number of days late, counted from the student's extended deadline on the platform. Used only if the
    /// extension reduces the number of days.
    Extended(u64),
    /// The submission time is unknown.
    Unknown,
    /// The submission time is unknown, but the platform says that the work is not late.
    MarkedOnTime,
    /// The platform marks the submission as late, but the number of days cannot be computed without a submission time.
    NeedsTime,
    /// The platform's deadline information contradicts the course deadline, or could not be parsed.
    Disputed,
    /// The sources were committed on a later late day than the submission time says.
    LaterCommit,
}

impl Mark {
    pub(crate) const LATE: Mark = Mark::Late { least: 0, most: None };

    pub(crate) fn is_late(self) -> bool {
        matches!(self, Mark::Lateness(1..) | Mark::Late { .. })
    }

    /// Ranks marks by how precise they are. When two claims are merged, the mark with the higher rank is kept.
    /// `Unclear` ranks highest, so that a merge never hides it.
    fn rank(self) -> u8 {
        match self {
            Mark::NotLate => 0,
            Mark::Lateness(0) => 1,
            Mark::Late { most: None, .. } => 2,
            Mark::Late { .. } => 3,
            Mark::Lateness(_) => 4,
            Mark::Unclear => 5,
        }
    }
}

impl Claim {
    pub(crate) fn marked(mark: Mark) -> Claim {
        Claim { mark: Some(mark), ..Claim::default() }
    }

    pub(crate) fn add(&mut self, other: Claim) {
        self.due = self.due.max(other.due);
        self.mark = self.mark.into_iter().chain(other.mark).max_by_key(|mark| mark.rank());
    }
}

impl Lateness {
    pub(crate) fn days(self) -> Option<u64> {
        match self {
            Lateness::Days(days) | Lateness::Extended(days) => Some(days),
            Lateness::MarkedOnTime => Some(0),
            _ => None,
        }
    }

    /// Returns why the number of days is unknown, if it is.
    pub(crate) fn doubt(self) -> Option<Note> {
        match self {
            Lateness::Days(_) | Lateness::Extended(_) | Lateness::MarkedOnTime => None,
            Lateness::Unknown => Some(Note::TimeUnknown),
            Lateness::NeedsTime => Some(Note::NeedsTime),
            Lateness::Disputed => Some(Note::Disputed),
            Lateness::LaterCommit => Some(Note::LaterCommit),
        }
    }
}

impl Deadlines {
    pub(crate) fn claim(&self, submission: &str) -> Claim {
        self.claims.get(submission).copied().unwrap_or_default()
    }

    /// Returns the lateness of a submission made at `time`, given the course deadline `due`.
    ///
    /// `extra_days` and a later deadline on the platform may record the same extension, so they are not added together.
    /// The more generous one applies.
    pub(crate) fn lateness(
        &self,
        submission: &str,
        time: Option<Time>,
        due: Time,
        extra_days: u64,
    ) -> Lateness {
        let claim = self.claim(submission);
        let days = |time| self.clock.days(due, time).saturating_sub(extra_days);
        let Some(time) = time else {
            return match claim.mark {
                Some(Mark::Lateness(seconds)) => {
                    Lateness::Days(days(Time(due.0 + Duration::from_secs(seconds))))
                }
                Some(Mark::Late { .. }) => Lateness::NeedsTime,
                Some(Mark::Unclear) => Lateness::Disputed,
                Some(Mark::NotLate) => Lateness::MarkedOnTime,
                None => Lateness::Unknown,
            };
        };

        let implied = match claim.mark {
            Some(Mark::Lateness(seconds)) if !self.trusts_policy => {
                time.0.checked_sub(Duration::from_secs(seconds)).map(Time)
            }
            _ => None,
        };
        let is_other = |own: &Time| own.0 >= due.0 + MINUTE || own.0 + MINUTE <= due.0;
        let own = claim.due.max(implied).filter(is_other).unwrap_or(due);
        let (usual, own_days) = (days(time), self.clock.days(own, time));
        let is_later =
            |commit| days(commit).min(self.clock.days(own, commit)) > usual.min(own_days);
        if claim.committed.is_some_and(is_later) && !self.trusts_policy {
            return Lateness::LaterCommit;
        }
        if own_days < usual {
            return Lateness::Extended(own_days);
        }

        // In these cases, a disagreement with the platform does not make the result `Disputed`. Extra days are one such
        // case, because the staff who granted them already know about this student's situation.
        let is_settled = self.trusts_policy || extra_days > 0 || own > due;
        let contradicts = match claim.mark {
            Some(Mark::Late { least, most }) => {
                let after = |seconds| own.0 + Duration::from_secs(seconds);
                time.0 + MINUTE <= after(least)
                    || most.is_some_and(|most| time.0 > after(most) + MINUTE)
            }
            Some(Mark::NotLate | Mark::Unclear) => usual > 0,
            Some(Mark::Lateness(_)) | None => false,
        };
        if !is_settled && (contradicts || own_days > usual) {
            return Lateness::Disputed;
        }
        Lateness::Days(usual)
    }
}
