//! The released parts of the gradebook that hold text where the grader has types.

use super::{Gradebook, Marks, Row, StudentScore};
use crate::class::deadlines::Deadlines;
use crate::class::grade::Grade;
use crate::class::note::Note;

/// A student's overall result.
#[derive(Debug)]
pub struct Standing<'a> {
    pub student: &'a str,
    /// The submission that counts for the score, or `None` if the student submitted nothing.
    pub row: Option<&'a Row>,
    pub days_late: u64,
    /// The score after late penalties. `None` until every submission that could count has been scored.
    pub score: Option<f64>,
    pub notes: Vec<&'static str>,
}

impl Gradebook {
    /// Returns the overall result of each student who is on the roster or has a submission.
    ///
    /// Lateness is computed from the `late` and `roster` fields alone. The results may therefore differ from
    /// `students.csv`, which also accounts for the time zone, the grace period and the learning platform's deadlines.
    pub fn standings(&self) -> Vec<Standing<'_>> {
        let standing = |StudentScore { student, row, days_late, score, notes }| {
            let notes = notes.into_iter().map(Note::text).collect();
            Standing { student, row, days_late, score, notes }
        };
        self.standings_by(&Deadlines::default()).into_iter().map(standing).collect()
    }
}

impl Marks {
    pub fn of(grade: &Grade) -> Marks {
        Marks::summarize(&grade.clone().into())
    }

    /// Returns `true` if the whole submission cannot be read. `gradebook.json` stores only the problem's title.
    pub(crate) fn is_unreadable(&self) -> bool {
        self.problem.as_deref() == Some("not a submission")
    }
}
