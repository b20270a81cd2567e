//! Tracks uploads and table cells that did not contribute to a score, so that no input is silently ignored.
//!
//! Any code that skips such input records it here. It is then listed in the summary, the overview page, `students.csv`
//! and the student's report. Ignored files inside a graded submission are recorded in its grade instead.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The uploads and table cells that were not used, keyed by student name.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Unused(BTreeMap<String, BTreeSet<Fact>>);

/// One upload or table cell that was not used.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Fact {
    pub(crate) kind: Kind,
    /// A description of the file or column that was not used. It is shown to the student.
    pub(crate) subject: String,
    /// The contents of the unused table cell, or an error message. It is shown only to staff, because it may be a
    /// private note or may name other students.
    pub(crate) detail: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    /// An upload with Rust files but no workspace, made after every graded submission.
    LaterCode,
    /// Work that the platform does not count as submitted.
    Draft,
    /// A table row whose submission is missing or ambiguous.
    Unmatched,
    /// A grade cell that is neither empty, a number, nor a known status.
    UnknownGrade,
    /// A member's own file beside the group's. In release 2027.2, a file that may be from either of two students.
    Contested,
    Excused,
    /// A deadline or late status that cannot be parsed.
    Deadline,
    /// A grade that the platform already has for this assignment.
    Grade,
    /// An upload that contains no workspace. If it has Rust files and is newer than every graded submission, its kind
    /// is `LaterCode` instead.
    Upload,
    /// An unused table cell that fits none of the other kinds.
    Cell,
}

impl Kind {
    /// The kinds of unused input that cause a student's score to be withheld until staff have reviewed it.
    pub(crate) const DOUBTS: [Kind; 5] =
        [Kind::LaterCode, Kind::Draft, Kind::Unmatched, Kind::UnknownGrade, Kind::Contested];

    pub(crate) const fn title(self) -> &'static str {
        match self {
            Kind::LaterCode => "later code was not graded",
            Kind::Draft => "a draft that was not submitted",
            Kind::Unmatched => "a row has no clear submission",
            Kind::UnknownGrade => "a grade cell needs manual review",
            Kind::Contested => "unclear whose work a file is",
            Kind::Excused => "excused",
            Kind::Deadline => "a deadline could not be read",
            Kind::Grade => "already has a grade on the platform",
            Kind::Upload => "an upload was not graded",
            Kind::Cell => "an entry in a table was not used",
        }
    }
}

impl Fact {
    pub(crate) fn new(kind: Kind, subject: &str, detail: &str) -> Fact {
        Fact { kind, subject: subject.to_owned(), detail: detail.to_owned() }
    }

    pub(crate) fn for_staff(&self) -> String {
        match &*self.detail {
            "" => self.subject.clone(),
            detail => format!("{}: {detail}", self.subject),
        }
    }
}

impl Unused {
    pub(crate) fn add(&mut self, student: &str, facts: impl IntoIterator<Item = Fact>) {
        for fact in facts {
            self.0.entry(student.to_owned()).or_default().insert(fact);
        }
    }

    pub(crate) fn forget(&mut self, student: &str, is_meant: impl Fn(&Fact) -> bool) {
        let facts = self.0.remove(student).unwrap_or_default();
        self.add(student, facts.into_iter().filter(|fact| !is_meant(fact)));
    }

    /// Returns the facts about a student, sorted by kind.
    pub(crate) fn of<'a>(&'a self, student: &str) -> impl Iterator<Item = &'a Fact> + use<'a> {
        self.0.get(student).into_iter().flatten()
    }

    /// Returns the facts that cause a score to be withheld, each paired with its student.
    pub(crate) fn doubts(&self) -> impl Iterator<Item = (&String, &Fact)> {
        let all = self.0.iter().flat_map(|(name, own)| own.iter().map(move |fact| (name, fact)));
        all.filter(|(_, fact)| Kind::DOUBTS.contains(&fact.kind))
    }

    /// Returns the grade that the platform already has for a student.
    pub(crate) fn grade(&self, student: &str) -> Option<&String> {
        self.of(student).find(|fact| fact.kind == Kind::Grade).map(|fact| &fact.detail)
    }

    pub(crate) fn is_excused(&self, student: &str) -> bool {
        self.of(student).any(|fact| fact.kind == Kind::Excused)
    }

    pub(crate) fn is_in_doubt(&self, student: &str) -> bool {
        self.of(student).any(|fact| Kind::DOUBTS.contains(&fact.kind))
    }
}
