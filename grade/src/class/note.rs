//! The notes that explain a score to staff, in `students.csv`, the summary and the overview page.

use super::tables::unused::Kind;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Note {
    // About a student.
    Nothing,
    NoScore,
    /// The score stands, but the scan flagged some code.
    Findings,
    /// The scan rejected a lab, and staff have neither accepted the code nor confirmed the rejection.
    Rejected,
    /// The upload has another version of the work, which might score higher.
    OtherVersion,
    /// The platform has a 0 or another grade that differs from the score, and staff have not chosen between them.
    OtherZero,
    OtherGrade,
    GradeKept,
    GradeReplaced,
    NotOnRoster,
    MayBeUnmatched,
    TimeUnknown,
    NeedsTime,
    Disputed,
    LaterCommit,
    Extended,
    MarkedLate,
    Deferred,
    Unordered,
    Inferred,
    /// A file that waits in `matches.csv` points at the student.
    UnmatchedFile,
    Unused(Kind),
    /// This command was not given the student's files, so an earlier run's results stand.
    NotGradedAgain,

    // About a submission. `students.csv` does not have these.
    Unreadable,
    GraderFailed,
    Unfinished,
    TimedOut,
    PassedOver,
    IgnoredCode,
    Ignored,
}

/// An option that settles a note about one student.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Remedy {
    /// What the option does, in words that follow "to".
    pub(crate) effect: String,
    /// The option and its argument, quoted for a shell.
    pub(crate) option: String,
}

impl Remedy {
    pub(crate) fn new(effect: &str, option: &str) -> Remedy {
        Remedy { effect: effect.to_owned(), option: option.to_owned() }
    }

    /// Says how to apply the remedy by adding it to `command`.
    pub(crate) fn after(&self, command: &str) -> String {
        format!("to {}: {command} {}", self.effect, self.option)
    }

    /// Says how to apply the remedy where the command of the grading run is unknown.
    pub(crate) fn for_run(&self) -> String {
        format!("to {}, rerun `grade run` with {}", self.effect, self.option)
    }
}

impl Note {
    /// Scripts match these texts in `students.csv`, so do not reword them.
    pub(crate) fn text(self) -> &'static str {
        match self {
            Note::Nothing => "nothing handed in",
            Note::NoScore => "no score yet",
            Note::Findings => "needs staff, findings of the scan",
            Note::Rejected => "needs staff, an unreviewed rejection",
            Note::OtherVersion => "needs staff, another version may be the finished one",
            Note::OtherZero => "needs staff, the platform has a 0",
            Note::OtherGrade => "needs staff, the platform has another grade",
            Note::GradeKept => "the platform's grade stands",
            Note::GradeReplaced => "replaces the platform's grade",
            Note::NotOnRoster => "not on the roster",
            Note::MayBeUnmatched => "may be one of those not on the roster",
            Note::TimeUnknown => "time unknown",
            Note::NeedsTime => "marked late, time unknown",
            Note::Disputed => "the platform has another deadline",
            Note::LaterCommit => "a commit is later than the submission time",
            Note::Extended => "extended on the platform",
            Note::MarkedLate => "marked late, but no deadline applies",
            Note::Deferred => "before late days, see the term's table",
            Note::Unordered => "the last by name is not the best",
            Note::Inferred => "match inferred from the file name",
            Note::UnmatchedFile => "needs staff, an unmatched file may be theirs",
            Note::Unused(kind) => kind.title(),
            Note::NotGradedAgain => "not graded again",
            Note::Unreadable => "needs staff, cannot be read",
            Note::GraderFailed => "needs staff, the grader failed",
            Note::Unfinished => "unfinished",
            Note::TimedOut => "timed out",
            Note::PassedOver => "has other versions that were not graded",
            Note::IgnoredCode => "has Rust files that were ignored",
            Note::Ignored => "has files or folders that were ignored",
        }
    }
}
