//! A student's result on one assignment, with notes that explain the score or say why there is no score yet.

use std::collections::BTreeSet;

use crate::class::export::rule::Verdict;
use crate::class::export::sheet::ZERO_MISSING;
use crate::class::note::Note as OfRun;
use crate::class::tables::unused::Kind;
use crate::outputs::overview::advice;

/// A student's result on one assignment. A field is `None` if its value is unknown or does not apply.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Entry {
    /// The student's name in the grading run. The score is exported to the platform under this name.
    ///
    /// `None` if the score must not be exported. For example, the 0 for missing work is exported only on request.
    pub(super) member: Option<String>,
    /// The name of the submission that the score is based on.
    pub(super) submission: Option<String>,
    pub(super) raw_score: Option<f64>,
    pub(super) score: Option<f64>,
    pub(super) days_late: Option<u64>,
    pub(super) slip_days: Option<u64>,
    pub(super) notes: BTreeSet<Note>,
    /// The student's name in the grading run, and what the export does with their score.
    pub(super) verdict: Option<(String, Verdict)>,
    /// What settles some of the notes in the grading run.
    pub(super) remedies: Vec<(Note, String)>,
}

/// A note on a student's `Entry`. The summary lists them in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Note {
    NoScore,
    /// A note that a grading run can have too.
    Shared(OfRun),
    OrderUnknown,
    Absent,
    BalanceUnknown,
    NotInSheet,
    Unlisted,
    Differs,
    NotAccepted,
    ByHand,
    Excused,
    /// `--exceptions` excuses the student, but the platform has a grade for them.
    NotExcusedThere,
    /// The platform lists the student as excused. The export leaves that status alone, even though `--exceptions` gives
    /// the student a score.
    ExcuseStays,
}

/// A student's result on one assignment, assuming a particular slip day balance.
pub(super) struct Outcome {
    pub(super) entry: Entry,
    /// The possible numbers of slip days spent on the assignment. If the number is known, it is the only element.
    pub(super) spent: BTreeSet<u64>,
}

/// Merges the outcomes for all possible slip day balances into one entry. A field is `None` unless all outcomes agree
/// on it, and the notes of all outcomes are kept.
pub(super) fn agreed(outcomes: &[Outcome]) -> Entry {
    let entries = || outcomes.iter().map(|outcome| &outcome.entry);
    let mut entry = Entry {
        member: common(entries().map(|entry| entry.member.clone())),
        submission: common(entries().map(|entry| entry.submission.clone())),
        raw_score: common(entries().map(|entry| entry.raw_score)),
        score: common(entries().map(|entry| entry.score)),
        days_late: common(entries().map(|entry| entry.days_late)),
        slip_days: common(outcomes.iter().flat_map(|one| &one.spent).map(|spent| Some(*spent))),
        notes: entries().flat_map(|entry| entry.notes.clone()).collect(),
        ..Entry::default()
    };
    if entry.score.is_none() && entries().any(|entry| entry.score.is_some()) {
        entry.notes.insert(Note::BalanceUnknown);
    }
    entry
}

/// Returns `Some(x)` if every item is `Some(x)`. Returns `None` otherwise, or if there are no items.
pub(super) fn common<T: PartialEq>(mut values: impl Iterator<Item = Option<T>>) -> Option<T> {
    let first = values.next()?;
    if values.all(|value| value == first) { first } else { None }
}

impl Entry {
    pub(super) fn noted(note: Note) -> Entry {
        Entry { notes: [note].into(), ..Entry::default() }
    }
}

impl Outcome {
    pub(super) fn spending_nothing(entry: Entry) -> Outcome {
        Outcome { entry, spent: [0].into() }
    }

    pub(super) fn unknown(entry: Entry, available: u64) -> Outcome {
        Outcome { entry, spent: (0..=available).collect() }
    }
}

impl From<OfRun> for Note {
    fn from(reason: OfRun) -> Note {
        match reason {
            OfRun::Unreadable | OfRun::GraderFailed | OfRun::Unfinished => Note::NoScore,
            OfRun::NeedsTime => Note::Shared(OfRun::TimeUnknown),
            OfRun::Unordered => Note::OrderUnknown,
            _ => Note::Shared(reason),
        }
    }
}

impl Note {
    pub(super) fn text(self) -> &'static str {
        match self {
            Note::NoScore => "needs staff, or is not graded yet",
            Note::Shared(note) => note.text(),
            Note::ExcuseStays => "stays excused on the platform",
            Note::NotExcusedThere => "not excused on the platform",
            Note::OrderUnknown => "unknown which submission is the last",
            Note::Absent => "not in the grading",
            Note::BalanceUnknown => "depends on the slip days of an earlier assignment",
            Note::NotInSheet => "has no id for the platform's file",
            Note::Unlisted => "not exported, because the roster lacks them",
            Note::Differs => "has another score in the grading's own files",
            Note::NotAccepted => "a submission came too late",
            Note::ByHand => "score by hand",
            Note::Excused => "excused",
        }
    }

    /// Returns what staff should do about this note, if anything.
    pub(super) fn remedy(self) -> Option<&'static str> {
        Some(match self {
            Note::NoScore => "rerun `grade run` to finish, or set `score` in --exceptions",
            Note::OrderUnknown => "rerun `grade run` with --times",
            Note::Absent => "set `excused`, `dropped`, `score` or `name` in --exceptions",
            Note::BalanceUnknown => "grade or resolve that assignment first",
            Note::Unlisted => "to export their scores, pass a download that has them as --roster",
            Note::NotExcusedThere => "excuse them there too, or its grade still counts",
            Note::Shared(note) => match note {
                OfRun::LaterCommit
                | OfRun::OtherZero
                | OfRun::OtherGrade
                | OfRun::Unused(Kind::UnknownGrade) => advice(note)?,
                OfRun::Nothing => ZERO_MISSING,
                OfRun::TimeUnknown => "rerun `grade run` with --times, or remove `due`",
                OfRun::Disputed => {
                    "check `due`, set `extra_days` in --exceptions, or pass --trust-policy"
                }
                OfRun::MayBeUnmatched | OfRun::NotOnRoster => {
                    "see the grading run's index.html, or set `name` in --exceptions"
                }
                OfRun::Findings => {
                    "the score stands; read the flagged code in the grading run's index.html"
                }
                OfRun::Extended | OfRun::Inferred | OfRun::GradeKept | OfRun::GradeReplaced => {
                    return None;
                }
                _ => "see the grading run's index.html, or set `score` in --exceptions",
            },
            _ => return None,
        })
    }
}
