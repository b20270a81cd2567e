//! The rule for what an export may change on the platform.
//!
//! Without a choice in the same command, an export only fills a blank cell with a score that was earned, or raises a
//! grade other than 0 that is the grader's own. A lower score may come from an input that staff forgot to pass, and a 0
//! may be a penalty for misconduct.

use std::path::Path;

use anyhow::{Result, bail, ensure};

use super::conflict::{Choices, Conflict};
use super::exported::{Kept, Memory, Record, is_above};
use super::sheet::{Export, Sheet, Total};
use crate::class::tables::spreadsheet::number;

/// What a student's final score rests on.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Basis {
    /// A submission, or a score that staff have set.
    Work,
    /// Nothing was handed in, but there is still time.
    Awaited,
    /// Nothing was handed in, and it is too late.
    Missed,
}

/// What an export does about one student.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Verdict {
    Export,
    /// Nothing was handed in, and the cell stays blank.
    NoZero,
    /// Nothing was handed in, and the platform has the 0 already.
    HasZero,
    /// The tables with the assignment's column lack the student, whose cell may therefore hold anything.
    Unlisted,
    Conflict(Conflict),
}

impl Verdict {
    pub(crate) fn is_exported(&self) -> bool {
        matches!(self, Verdict::Export | Verdict::Conflict(Conflict { keeps: Some(false), .. }))
    }

    pub(crate) fn conflict(&self) -> Option<&Conflict> {
        if let Verdict::Conflict(conflict) = self { Some(conflict) } else { None }
    }
}

impl Sheet {
    /// Decides what the export does with a student's final score. Returns `None` if there is to be no export, or if the
    /// student has no id for it.
    pub(crate) fn judge(
        &self,
        total: Total,
        student: &str,
        points: f64,
        basis: Basis,
    ) -> Option<Verdict> {
        let export = self.export(total, [(student, points)].into_iter());
        let score = number(Some(export.scores.first().filter(|_| self.misfit(total).is_none())?.1));
        let memory = self.memory(student);
        let unopposed = match basis {
            _ if self.is_unlisted(student) => Verdict::Unlisted,
            Basis::Work => Verdict::Export,
            Basis::Missed if self.choices.zero_missing => Verdict::Export,
            _ if self.shown.contains_key(student) => Verdict::HasZero,
            _ => Verdict::NoZero,
        };
        let Some(grade) = self.presumed_grade(student, &memory, &score) else {
            return Some(unopposed);
        };

        let kept = Kept { grade, score };
        let is_kept = memory.kept.as_ref() == Some(&kept);
        let Kept { grade, score } = kept;
        let is_own = memory.owns(&grade);
        let is_raise = is_own && grade != "0" && is_above(&score, &grade);
        let keeps = match self.choices.keeps(student, &grade, is_kept) {
            Some(true) => Some(true),
            _ if grade == score || is_raise => return Some(unopposed),
            Some(false) if unopposed == Verdict::Unlisted => return Some(unopposed),
            keeps => keeps,
        };
        let kept_points = || Some(grade.parse::<f64>().ok()? / self.factor(total));
        let points = keeps.and_then(|keeps| if keeps { kept_points() } else { Some(points) });
        let is_presumed = memory.kept.is_none() && self.shown.get(student) != Some(&grade);
        let keeps = points.and(keeps);
        Some(Verdict::Conflict(Conflict { grade, is_presumed, is_own, score, keeps, points }))
    }

    /// Returns the student's grade on the platform, or `None` for a blank cell. If no table shows the cell, it is taken
    /// to have the grade that staff have kept, or else the last export if `score` would lower that.
    fn presumed_grade(&self, student: &str, memory: &Memory, score: &str) -> Option<String> {
        let shown = self.shown.get(student);
        if self.shows_cell_of(student) {
            return shown.cloned();
        }
        let higher = memory.exported.as_ref().filter(|last| is_above(last, score));
        let higher = higher.filter(|_| !self.is_unlisted(student));
        memory.kept.as_ref().map(|kept| &kept.grade).or(higher).or(shown).cloned()
    }

    fn shows_cell_of(&self, student: &str) -> bool {
        self.unlisted.is_some() && !self.is_unlisted(student)
    }

    fn memory(&self, student: &str) -> Memory {
        let id = self.id(student);
        self.record.of(&id).or(self.inherited.of(&id))
    }

    /// Applies the command line's choices. Fails if they name someone whom this sheet does not have.
    pub(crate) fn choose(&mut self, choices: Choices) -> Result<()> {
        if let Some(name) = choices.names().find(|name| !self.rows.contains_key(*name)) {
            bail!("{} has no student `{name}`; copy the name from the summary", self.file);
        }
        for name in &choices.keep_grade {
            ensure!(
                !choices.replace_grade.contains(name),
                "--keep-grade and --replace-grade both name `{name}`; omit one"
            );
        }
        self.choices = choices;
        Ok(())
    }

    /// Learns what the export `file` has had, and what `source` has had: the export of a run that this one builds on.
    pub(crate) fn recall(&mut self, file: Option<&Path>, source: Option<&Path>) -> Result<()> {
        let read = |file| Record::read(file, self.id_column(), self.header.len() - 1);
        let (record, inherited) = (file.map(read).transpose()?, source.map(read).transpose()?);
        (self.record, self.inherited) = (record.unwrap_or_default(), inherited.unwrap_or_default());
        Ok(())
    }

    /// Makes the source's record this export's own, unless it has one, so that later commands need no source.
    pub(crate) fn adopt_source(&mut self) {
        if self.record == Record::default() {
            self.record = self.inherited.clone();
        }
    }

    /// Records that `file` has `export`, and which of the `conflicts` staff have settled by keeping the platform's grade.
    pub(crate) fn remember<'a>(
        &self,
        file: &Path,
        export: &Export,
        conflicts: impl IntoIterator<Item = (&'a str, &'a Conflict)>,
    ) -> Result<()> {
        let mut record = self.record.clone();
        for student in self.rows.keys().filter(|student| self.shows_cell_of(student)) {
            if let Some(Memory { kept, .. }) = record.students.get_mut(&self.id(student)) {
                kept.take_if(|kept| self.shown.get(student) != Some(&kept.grade));
            }
        }
        for (student, Conflict { grade, score, keeps, .. }) in conflicts {
            let (id, kept) =
                (self.id(student), Kept { grade: grade.clone(), score: score.clone() });
            // A grading run's decision is not copied, since that run may change it.
            let is_own = self.choices.keep_grade.iter().any(|name| name == student);
            if *keeps == Some(false) || *keeps == Some(true) && is_own {
                record.students.entry(id).or_default().kept = is_own.then_some(kept);
            }
        }
        for (student, score) in &export.scores {
            let (before, score) = (self.memory(student), number(Some(*score)));
            let memory = record.students.entry(self.id(student)).or_default();
            memory.replaced = if self.shows_cell_of(student) {
                self.shown.get(*student).filter(|it| before.owns(it) && **it != score).cloned()
            } else {
                before.replaced
            };
            memory.exported = Some(score);
        }
        record.write(file)
    }
}
