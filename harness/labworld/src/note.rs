//! Warnings that a run reports even if it passes.

use std::fmt;

use labrecord::{GRADED_ELSEWHERE, NOT_CHECKED, SHOWN_BY_VIEW};

/// A warning that is printed even if the test passes. Its `Display` output is the text stored in the run's record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Note {
    /// A rule violation that can be seen only in the internal state that a server exposes through `view`.
    ShownByView(Flaw),
    /// A violation of a [`Requirement`](crate::Requirement) that this test does not enforce.
    GradedElsewhere(Flaw),
    /// A check was skipped. The text names the check and gives the reason.
    NotChecked(String),
    /// Part of the run could not be checked against the formal specification. The text says which part, and why.
    NotCheckedBySpec(String),
}

/// A violation that does not fail the run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Flaw {
    /// The title that the violation would have if it were reported as a failure.
    pub title: String,
    /// What was observed, and where to look.
    pub details: String,
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Note::ShownByView(flaw) => write!(f, "{SHOWN_BY_VIEW}{flaw}"),
            Note::GradedElsewhere(flaw) => write!(f, "{GRADED_ELSEWHERE}{flaw}"),
            Note::NotChecked(what) => write!(f, "{NOT_CHECKED}{what}"),
            Note::NotCheckedBySpec(what) => write!(f, "the specification did not check {what}"),
        }
    }
}

impl fmt::Display for Flaw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}. {}", self.title, self.details)
    }
}
