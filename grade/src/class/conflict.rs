//! A grade on the platform that differs from the grader's score, and the staff's choice between the two.
//!
//! The grader cannot tell an appeal from the platform's automatic 0 for missing work, so it never decides.

use labbase::shell::quoted;
use serde::{Deserialize, Serialize};

use super::note::Note;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Conflict {
    /// The platform's grade.
    pub(super) grade: String,
    /// The grader's score, as the export would write it.
    pub(super) score: String,
    /// Whether the platform's grade stands, or `None` until staff have chosen.
    pub(crate) keeps: Option<bool>,
    /// The chosen one of the two, in the tests' points.
    #[serde(skip)]
    pub(crate) points: Option<f64>,
}

/// The options that settle conflicts.
#[derive(Debug, Clone, Default, PartialEq, clap::Args)]
pub(crate) struct Choices {
    /// Replace every 0 on the platform that differs from the grader's score, such as Canvas's
    /// automatic 0 for work that came late. A 0 that you chose to keep stays.
    #[arg(long)]
    replace_zeros: bool,
    /// Let this student's grade on the platform stand instead of the grader's score, until either
    /// changes. May be given more than once. For `grade term`, write ASSIGNMENT=STUDENT.
    #[arg(long, value_name = "STUDENT")]
    keep_grade: Vec<String>,
    /// Like --keep-grade, but the grader's score replaces the platform's grade.
    #[arg(long, value_name = "STUDENT")]
    replace_grade: Vec<String>,
}

impl Conflict {
    pub(crate) fn note(&self) -> Note {
        match self.keeps {
            None if self.grade == "0" => Note::OtherZero,
            None => Note::OtherGrade,
            Some(true) => Note::GradeKept,
            Some(false) => Note::GradeReplaced,
        }
    }

    /// States both values, and the options that settle the conflict if it is open. `name` is their argument.
    pub(crate) fn describe(&self, name: &str) -> String {
        let (Conflict { grade, score, .. }, name) = (self, quoted(name));
        let both = format!("{grade} on the platform, {score} here");
        match self.keeps {
            None => format!("{both}: pass --keep-grade {name} or --replace-grade {name}"),
            Some(_) => both,
        }
    }
}

impl Choices {
    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        self.keep_grade.iter().chain(&self.replace_grade)
    }

    /// Returns the choices that are written as `ASSIGNMENT=STUDENT`, for one assignment.
    pub(crate) fn within(&self, assignment: &str) -> Choices {
        let student = |it: &String| Some(it.strip_prefix(assignment)?.strip_prefix('=')?.into());
        let [keep_grade, replace_grade] = [&self.keep_grade, &self.replace_grade]
            .map(|names| names.iter().filter_map(student).collect());
        Choices { keep_grade, replace_grade, ..*self }
    }

    /// Returns whether the platform's grade stands. Only naming the student overrides an `earlier` choice.
    pub(super) fn keeps(&self, student: &str, grade: &str, earlier: Option<bool>) -> Option<bool> {
        let is_in = |names: &[String]| names.iter().any(|name| name == student);
        match (is_in(&self.keep_grade), is_in(&self.replace_grade)) {
            (false, false) => earlier.or((self.replace_zeros && grade == "0").then_some(false)),
            (keeps, replaces) => (keeps != replaces).then_some(keeps),
        }
    }
}
