//! What `history.json` remembers about one file, and how each run updates it.

use std::mem::take;

use anyhow::Result;
use serde::{Deserialize, Serialize};

use super::decisions::{Decision, Decisions, is_nobody};
use super::identity::Identity;
use super::objection::{Answer, Names, Now, Then, has_lost_a_rival, objection};
use super::owners::{Finding, Owners};
use super::people::Person;
use super::register::Register;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Past {
    /// The students who last had the file, including a group's members who have left since.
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
    /// Those whom the rule chose.
    pub(super) fits: Vec<Identity>,
    /// Everyone who had a key in the name.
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
    /// `--accept-suggestions` was passed.
    pub(super) accepts: bool,
}

pub(super) enum Review<'o> {
    /// The file waits again, for this reason.
    Objection(String),
    Decision(Decision<'o>),
    /// The rule applies.
    Undecided,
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
        Case { cell, found, accepts }: Case,
        table: &mut Decisions,
        owners: &'o Owners,
        register: &Register,
    ) -> Result<Review<'o>> {
        self.retire(cell, table);
        let answers = table.answers(cell);
        let is_answer_new = answers != self.answers;
        // Clearing `nobody` does not say that the file may go to others than its former students.
        let clears_nobody = answers.is_empty() && self.answers.iter().any(|old| is_nobody(old));
        self.answers = answers;
        let (answer, review) = match table.about(cell, "", owners) {
            Err(error) if is_answer_new => return Err(error),
            Ok(None) if self.outdated.is_empty() => (Answer::None, Review::Undecided),
            Ok(None) | Err(_) => (Answer::Void, Review::Undecided),
            Ok(Some(None)) => (Answer::Wait, Review::Decision(None)),
            Ok(Some(Some(people))) => {
                (Answer::Students(names(&people)), Review::Decision(Some(people)))
            }
        };

        // A new answer responds to the latest run. An old one is compared with the roster that it was last valid for.
        // Clearing one decides nothing, so the rivals from both still count.
        let known = match self.questioned.take() {
            Some(known) if !is_answer_new => known,
            Some(Reading { fits, candidates }) if self.answers.is_empty() => {
                Reading { fits, candidates: [candidates, self.reading.candidates.clone()].concat() }
            }
            _ => self.reading.clone(),
        };
        let suggested = found.owner.map_or(&[][..], |owner| &owner.members);
        let now = Now {
            answer,
            is_answer_new: is_answer_new && !clears_nobody,
            fits: names(&found.people),
            suggested: names(suggested),
            proposed: names(if accepts && found.people.is_empty() {
                suggested
            } else {
                &found.people
            }),
            candidates: names(&found.candidates),
            is_fact: found.is_fact,
            has_both_keys: found.has_both_keys,
        };
        let then = self.then(&known, register);
        let objection = objection(&then, &now);

        let latest = || Reading::default().with(&now, register);
        (self.reading, self.questioned) = match now.answer {
            _ if objection.is_some() => (latest(), Some(known)),
            // A student whom the decision has overruled may leave and return.
            Answer::Students(_) => (known.with(&now, register), None),
            Answer::None if !now.fits.is_empty() => {
                (Reading { fits: register.with(&[], &now.fits), candidates: Vec::new() }, None)
            }
            Answer::None if has_lost_a_rival(&then, &now) => {
                (latest(), Some(known.with(&now, register)))
            }
            _ => (latest(), None),
        };
        if objection.is_some() || matches!(now.answer, Answer::Void) {
            table.reopen(cell);
        }
        let Some(objection) = objection else { return Ok(review) };
        let change = objection.change();
        Ok(Review::Objection(format!("the roster has changed {change}{}", self.given_to(register))))
    }

    /// Records whose the file now is.
    pub(super) fn settle(&mut self, people: &[&Person], register: &Register) {
        let people = names(people);
        // A dropped member may return, and so may the author of a file that became nobody's when they left.
        let is_same = register.names(&self.students) == people;
        self.students.retain(|old| is_same && register.find(old).is_none());
        self.students = register.with(&self.students, &people);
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
        Then {
            students: (!self.students.is_empty()).then(|| register.names(&self.students)),
            was_a_groups: self.students.len() > 1,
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

impl Reading {
    fn with(&self, now: &Now, register: &Register) -> Reading {
        Reading {
            fits: register.with(&self.fits, &now.fits),
            candidates: register.with(&self.candidates, &now.candidates),
        }
    }
}

pub(super) fn names<'p>(people: &[&'p Person]) -> Names<'p> {
    people.iter().map(|one| &*one.name).collect()
}
