//! Parses Gradescope's `submission_metadata.json`, which gives a submission's time, deadlines and earlier attempts.

use std::time::Duration;

use serde::Deserialize;

use crate::policy::time::Time;

/// The longest time that a submission is expected to wait in Gradescope's queue. If the wait was longer, the grading
/// run is assumed to be a regrade.
const QUEUE: Duration = Duration::from_hours(2);

#[derive(Debug, Deserialize)]
pub(crate) struct Metadata {
    pub(crate) created_at: Time,
    assignment: Dates,
    #[serde(default)]
    users: Vec<User>,
    #[serde(default)]
    previous_submissions: Vec<Previous>,
}

#[derive(Debug, Deserialize)]
struct Dates {
    due_date: Option<Time>,
    late_due_date: Option<Time>,
}

#[derive(Debug, Deserialize)]
struct User {
    /// The dates for this student, who may have an extension.
    assignment: Option<Dates>,
}

#[derive(Debug, Deserialize)]
struct Previous {
    submission_time: Time,
    autograder_error: Option<bool>,
}

impl Metadata {
    /// Returns the number of earlier submissions, not counting those on which the grader failed.
    pub(crate) fn earlier(&self) -> usize {
        let graded =
            self.previous_submissions.iter().filter(|one| one.autograder_error != Some(true));
        graded.filter(|one| one.submission_time < self.created_at).count()
    }

    /// Returns the latest individual deadline among the submission's authors, or else the assignment's.
    pub(crate) fn own_deadline(&self) -> Option<Time> {
        let own = self.users.iter().filter_map(|user| user.assignment.as_ref()?.due_date);
        own.max().or(self.assignment.due_date)
    }

    /// Returns `true` if this is a regrade and the authors can no longer submit.
    pub(crate) fn is_final(&self, now: Time) -> bool {
        now.0 > self.created_at.0 + QUEUE && self.is_closed(now)
    }

    /// Returns `true` if the authors can no longer submit.
    pub(crate) fn is_closed(&self, now: Time) -> bool {
        let own = self.users.iter().filter_map(|user| user.assignment.as_ref());
        let dates =
            own.chain([&self.assignment]).flat_map(|dates| [dates.due_date, dates.late_due_date]);
        dates.flatten().max().is_some_and(|last| now > last)
    }
}
