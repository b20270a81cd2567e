//! What `history.json` remembers about one file, and how each run updates it.

use std::mem::{replace, take};

use anyhow::Result;
use serde::{Deserialize, Serialize};

use super::decisions::{Decision, Decisions, is_nobody};
use super::finding::Finding;
use super::identity::Identity;
use super::objection::{Answer, Holders, Now, Then, has_lost_a_candidate, names, objection};
use super::owners::Owners;
use super::register::Register;
use crate::class::tables::people::Person;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Past {
    /// The students who last had the file, including a group's members who have left since. Empty if nobody had it,
    /// or if its uploader may have had unknown partners.
    pub(super) students: Vec<Identity>,
    #[serde(flatten)]
    pub(super) reading: Reading,
    /// The reading from before a change to the roster, for as long as the file waits. Undoing the change ends the wait.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) questioned: Option<Reading>,
    /// The [answers](super::decisions::answer) that count, and those that staff have followed by another.
    pub(super) answers: Vec<String>,
    pub(super) outdated: Vec<String>,
    #[serde(flatten, skip_serializing)]
    pub(super) version_1: Suspension,
}

/// The students to whom a file's name pointed.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(super) struct Reading {
    /// Those whom it matched.
    pub(super) fits: Vec<Identity>,
    /// Everyone who had a key in the name. Empty if the match was applied, since a rival no longer matters then.
    pub(super) candidates: Vec<Identity>,
}

/// How version 1 kept the answers that named someone who had left.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Suspension {
    suspended: Vec<String>,
    before: [Vec<Identity>; 2],
}

/// A file as this run finds it.
pub(super) struct Case<'a, 'o> {
    /// The file's name in `matches.csv`.
    pub(super) cell: &'a str,
    pub(super) found: &'a Finding<'o>,
    /// Everyone who has a key in the name, or is suggested.
    pub(super) candidates: Vec<&'o Person>,
    /// `--accept-suggestions` was passed.
    pub(super) accepts: bool,
}

pub(super) enum Review<'o> {
    /// The file waits again, for this reason.
    Objection(String),
    Decision(Decision<'o>),
    /// Staff have not decided, so the match applies if there is one.
    Undecided,
}

/// What staff have done to a file's answers since the previous run.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Edit {
    None,
    Answered,
    Cleared,
    /// Unlike clearing another answer, this does not say that the file may go to others than its former students.
    ClearedNobody,
}

impl Past {
    pub(super) fn upgrade(&mut self) {
        let Suspension { suspended, before: [fits, candidates] } = take(&mut self.version_1);
        if !suspended.is_empty() {
            (self.answers, self.questioned) = (suspended, Some(Reading { fits, candidates }));
        }
    }

    /// Checks a file against its past, and remembers what this run has found.
    pub(super) fn review<'o>(
        &mut self,
        case: &Case<'_, 'o>,
        table: &mut Decisions,
        owners: &'o Owners,
        register: &Register,
    ) -> Result<Review<'o>> {
        self.retire(case.cell, table);
        let edit = self.replace_answers(table.answers(case.cell));
        let answer = match table.about(case.cell, "", owners) {
            Ok(Some(Some(people))) => Answer::Students(people),
            Ok(Some(None)) => Answer::Wait,
            Ok(None) if self.outdated.is_empty() => Answer::None,
            // Staff have cleared the answer in the file's new row.
            Ok(None) => Answer::Void,
            // The same answer was valid in the previous run, so its student has left.
            Err(_) if edit == Edit::None => Answer::Void,
            Err(error) => return Err(error),
        };

        let baseline = self.baseline(edit);
        let (then, now) = (self.then(&baseline, register), case.now(&answer, edit));
        if let Some(change) = objection(&then, &now) {
            self.reading = Reading::default().with(&now, register);
            self.questioned = Some(baseline);
            table.reopen(case.cell);
            let given_to = self.given_to(register);
            return Ok(Review::Objection(format!("the roster has changed {change}{given_to}")));
        }
        self.remember(&baseline, &then, &now, register);

        Ok(match answer {
            Answer::Students(people) => Review::Decision(Some(people)),
            Answer::Wait => Review::Decision(None),
            Answer::None => Review::Undecided,
            Answer::Void => {
                table.reopen(case.cell);
                Review::Undecided
            }
        })
    }

    fn replace_answers(&mut self, answers: Vec<String>) -> Edit {
        let old = replace(&mut self.answers, answers);
        if self.answers == old {
            Edit::None
        } else if !self.answers.is_empty() {
            Edit::Answered
        } else if old.iter().any(|answer| is_nobody(answer)) {
            Edit::ClearedNobody
        } else {
            Edit::Cleared
        }
    }

    /// Returns the earlier reading that today's is compared with.
    fn baseline(&self, edit: Edit) -> Reading {
        let Some(mut before_the_wait) = self.questioned.clone() else {
            return self.reading.clone();
        };
        match edit {
            Edit::None => before_the_wait,
            // Staff have answered with the previous run's roster in mind.
            Edit::Answered => self.reading.clone(),
            // Clearing decides nothing, so the rivals on both rosters still count.
            Edit::Cleared | Edit::ClearedNobody => {
                before_the_wait.candidates.extend_from_slice(&self.reading.candidates);
                before_the_wait
            }
        }
    }

    /// Stores what the next run will compare with, for a file without an objection.
    fn remember(&mut self, baseline: &Reading, then: &Then, now: &Now, register: &Register) {
        self.reading = Reading::default().with(now, register);
        self.questioned = None;
        match now.answer {
            // A student whom the decision has overruled is no newcomer if they leave and return.
            Answer::Students(_) => self.reading = baseline.with(now, register),
            Answer::None if !now.fits.is_empty() => self.reading.candidates.clear(),
            // The file still waits. The student who left must count as a rival once the name fits someone.
            Answer::None if has_lost_a_candidate(then, now) => {
                self.questioned = Some(baseline.with(now, register));
            }
            Answer::None | Answer::Wait | Answer::Void => {}
        }
    }

    /// Records whose the file now is.
    pub(super) fn settle(&mut self, people: &[&Person], register: &Register) {
        let people = names(people);
        // A dropped member may return, and so may the author of a file that became nobody's when they left.
        let is_same = register.names(&self.students) == people;
        self.students.retain(|old| is_same && register.find(old).is_none());
        self.students = register.with(&self.students, &people);
    }

    /// Records that the student whom the name matched may have unknown partners. See [`Holders::Uploader`].
    pub(super) fn expect_partners(&mut self) {
        self.students.clear();
    }

    /// Makes `table` ignore the answers that staff have followed by another.
    fn retire(&mut self, cell: &str, table: &mut Decisions) {
        // Filling in the file's new row is an answer. So is deleting it, which confirms the old one.
        if self.questioned.is_some() && !table.has_open_row(cell) {
            self.outdated.append(&mut self.answers);
        }
        // An answer that staff have overwritten is new if they write it again.
        let written = table.answers(cell);
        self.outdated.retain(|answer| written.contains(answer));
        table.retire(cell, &self.outdated);
    }

    fn then<'r>(&self, known: &Reading, register: &'r Register) -> Then<'r> {
        let was_matched = !known.fits.is_empty() && known.candidates.is_empty();
        let holders = match self.students.len() {
            0 if was_matched => Holders::Uploader(register.names(&known.fits)),
            0 => Holders::Nobody,
            1 => Holders::Student(register.names(&self.students)),
            _ => Holders::Group(register.names(&self.students)),
        };
        Then {
            holders,
            fits: register.names(&known.fits),
            candidates: register.names(&known.candidates),
            has_a_candidate_left: known.candidates.iter().any(|old| register.find(old).is_none()),
        }
    }

    /// Continues a reason with the students who had the file.
    fn given_to(&self, register: &Register) -> String {
        let name = |old: &Identity| {
            let has_namesake = register.find(old).is_none() && register.has_name(&old.name);
            old.name.clone() + if has_namesake { " with another ID" } else { "" }
        };
        let names = self
            .students
            .iter()
            .filter(|old| !old.name.is_empty())
            .map(name)
            .collect::<Vec<_>>()
            .join(" and ");
        if names.is_empty() { names } else { format!("; it was given to {names}") }
    }
}

impl<'o> Case<'_, 'o> {
    fn now<'a>(&'a self, answer: &'a Answer<'o>, edit: Edit) -> Now<'a, 'o> {
        let Finding { owner, people, evidence } = self.found;
        let fits = names(people);
        let suggested = owner.map_or_default(|owner| names(&owner.members));
        let proposed = if self.accepts && fits.is_empty() { &suggested } else { &fits }.clone();
        let is_answer_new = matches!(edit, Edit::Answered | Edit::Cleared);
        let candidates = names(&self.candidates);
        Now { answer, is_answer_new, fits, evidence, suggested, proposed, candidates }
    }
}

impl Reading {
    /// Returns this reading, with the students of today's added.
    fn with(&self, now: &Now, register: &Register) -> Reading {
        Reading {
            fits: register.with(&self.fits, &now.fits),
            candidates: register.with(&self.candidates, &now.candidates),
        }
    }
}
