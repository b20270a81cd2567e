//! Decides whether a score is final. A score that rests on a guess is withheld, from every export too.

use super::{Gradebook, Marks, Row};
use crate::class::lateness::deadlines::Lateness;
use crate::class::note::Note;
use crate::class::tables::unused::Kind;
use crate::policy::late::Counts;

impl Gradebook {
    /// Returns the reasons to withhold the score of a student who has the submissions `own`. The score is final if there
    /// are none. `grade run`, `grade merge`, `grade term` and the autograders all ask this function.
    ///
    /// A solution that exceeds its own limits, or whose code is merely flagged, has a final score.
    pub(crate) fn withheld(&self, student: &str, own: &[&Row]) -> Vec<Note> {
        let unused = self.unused.of(student).filter(|fact| Kind::DOUBTS.contains(&fact.kind));
        let mut reasons: Vec<Note> = unused.map(|fact| Note::Unused(fact.kind)).collect();
        let Some(counted) = self.counted(own) else {
            // A student who seems to have submitted nothing may be the author of an unmatched submission.
            let has_stranger = self.rows.iter().any(|row| !self.roster.contains_key(&row.student));
            reasons.extend(has_stranger.then_some(Note::MayBeUnmatched));
            return reasons;
        };

        let may_count = if self.counts == Counts::Best { own } else { &[counted] };
        reasons.extend(may_count.iter().filter_map(|row| self.doubt_about_tests(row, counted)));
        reasons.extend(own.iter().filter_map(|row| self.doubt_about_lateness(row)));

        // A submission that has a time cannot be compared with one that has none.
        if self.lacks_time(own) && own.iter().any(|row| row.time.is_some()) {
            reasons.push(Note::TimeUnknown);
        }
        // The order of two names can be trusted only if they are equal apart from a version.
        if self.rivals(own).any(|rival| !rival.is_numbered_like(counted, &self.deadlines)) {
            reasons.push(Note::Unordered);
        }
        if self.hinges_on_a_match(student, own) {
            reasons.push(Note::UnmatchedFile);
        }
        reasons
    }

    fn doubt_about_tests(&self, row: &Row, counted: &Row) -> Option<Note> {
        let Some(marks) = &row.marks else { return Some(Note::Unfinished) };
        if self.score(row).is_none() {
            return Some(match marks {
                _ if marks.is_unreadable() => Note::Unreadable,
                Marks { needs_staff: true, .. } => Note::GraderFailed,
                _ => Note::Unfinished,
            });
        }
        // Neither a review nor another version can improve on full marks.
        let could_gain = self.max_score() * self.share(row) > self.at_most(counted) + 1e-9;
        match marks {
            _ if marks.confirmed || !could_gain => None,
            _ if marks.is_rejected() => Some(Note::Rejected),
            Marks { passed_over: 1.., .. } => Some(Note::OtherVersion),
            _ => None,
        }
    }

    fn doubt_about_lateness(&self, row: &Row) -> Option<Note> {
        let has_penalty = self.late.as_ref().is_some_and(|late| late.percent_per_day > 0.0);
        match self.lateness(row) {
            Lateness::Unknown if !has_penalty || self.score(row) == Some(0.0) => None,
            lateness => lateness.doubt(),
        }
    }

    /// Returns `true` if the score would depend on the decision about a file that waits in `matches.csv`.
    fn hinges_on_a_match(&self, student: &str, own: &[&Row]) -> bool {
        let Some(authors) = self.guesses.unmatched.get(student) else { return false };
        let waits = |row: &&Row| authors.iter().any(|author| row.is_by(author));
        let certain: Vec<&Row> = own.iter().copied().filter(|row| !waits(row)).collect();
        let Some(certain) = self.counted(&certain) else { return false };

        self.rows.iter().filter(waits).any(|other| {
            let gain = self.at_most(other) - self.at_most(certain);
            let is_earlier = other.time.is_some() && other.time < certain.time;
            match self.counts {
                Counts::Last => !is_earlier && gain.abs() > 1e-9,
                Counts::Best => gain > 1e-9,
            }
        })
    }
}
