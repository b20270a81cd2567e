//! A grade on the platform that an export may not replace by itself, and the staff's choice about it.
//!
//! The grader cannot tell an appeal from the platform's automatic 0 for missing work, so it never decides.

use labbase::shell::quoted;

use crate::class::note::{Note, Remedy};

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Conflict {
    /// The platform's grade.
    pub(crate) grade: String,
    /// No table shows the cell, so `grade` is the score that was last exported.
    pub(crate) is_presumed: bool,
    /// The grader exported `grade` itself.
    pub(crate) is_own: bool,
    /// The grader's score, as the export would write it.
    pub(crate) score: String,
    /// Whether the platform's grade stands, or `None` until staff have chosen.
    pub(crate) keeps: Option<bool>,
    /// The chosen one of the two, in the tests' points.
    pub(crate) points: Option<f64>,
}

/// The options that let an export do more than fill in scores and raise its own.
#[derive(Debug, Clone, Default, PartialEq, clap::Args)]
pub(crate) struct Choices {
    /// In this export, replace every 0 on the platform that differs from the grader's score, such
    /// as Canvas's automatic 0 for work that came late. A 0 that you chose to keep stays.
    #[arg(long)]
    replace_zeros: bool,
    /// In this export, replace this student's grade on the platform with the grader's score. May be
    /// given more than once. For `grade term`, write ASSIGNMENT=STUDENT.
    #[arg(long, value_name = "STUDENT")]
    pub(crate) replace_grade: Vec<String>,
    /// Like --replace-grade, but the platform's grade counts instead of the grader's score, also in
    /// later commands, until either changes.
    #[arg(long, value_name = "STUDENT")]
    pub(crate) keep_grade: Vec<String>,
    /// In this export, put a 0 into the blank cell of each student who handed in nothing, once late
    /// work would earn them nothing. Pass it only if the whole class's files were graded.
    #[arg(long)]
    pub(crate) zero_missing: bool,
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

    pub(crate) fn values(&self) -> String {
        let place = if self.is_presumed { "in the last export" } else { "on the platform" };
        format!("{} {place}, {} here", self.grade, self.score)
    }

    /// Returns the options that settle the conflict if it is open. `name` is their argument.
    pub(crate) fn remedies(&self, name: &str) -> Vec<Remedy> {
        let (Conflict { grade, score, keeps: None, .. }, name) = (self, quoted(name)) else {
            return Vec::new();
        };
        vec![
            Remedy::new(&format!("keep the platform's {grade}"), &format!("--keep-grade {name}")),
            Remedy::new(&format!("replace it with {score}"), &format!("--replace-grade {name}")),
        ]
    }
}

impl Choices {
    /// Returns what settles every [`Note::OtherZero`] at once.
    pub(crate) fn for_zeros() -> Remedy {
        Remedy::new("replace all of these zeros", "--replace-zeros")
    }

    /// Returns what replaces the grader's own grades of these students at once, if there are several. They may all fall
    /// after a change to the policy.
    pub(crate) fn for_grades(names: &[impl AsRef<str>]) -> Option<Remedy> {
        let option = |name| format!("--replace-grade {}", quoted(name));
        let options: Vec<_> = names.iter().map(AsRef::as_ref).map(option).collect();
        (names.len() > 1)
            .then(|| Remedy::new("replace all that the grader exported itself", &options.join(" ")))
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &String> {
        self.keep_grade.iter().chain(&self.replace_grade)
    }

    /// Returns the choices that are written as `ASSIGNMENT=STUDENT`, for one assignment.
    pub(crate) fn within(&self, assignment: &str) -> Choices {
        let student = |it: &String| Some(it.strip_prefix(assignment)?.strip_prefix('=')?.into());
        let [keep_grade, replace_grade] = [&self.keep_grade, &self.replace_grade]
            .map(|names| names.iter().filter_map(student).collect());
        Choices { replace_grade, keep_grade, ..*self }
    }

    /// Returns whether the platform's grade stands. Only naming the student overrides an earlier decision to keep it.
    pub(crate) fn keeps(&self, student: &str, grade: &str, is_kept: bool) -> Option<bool> {
        let is_in = |names: &[String]| names.iter().any(|name| name == student);
        if is_in(&self.replace_grade) {
            Some(false)
        } else if is_kept || is_in(&self.keep_grade) {
            Some(true)
        } else {
            (self.replace_zeros && grade == "0").then_some(false)
        }
    }
}
