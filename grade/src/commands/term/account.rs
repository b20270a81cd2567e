//! Computes each student's score on each assignment, and the number of slip days spent on it.
//!
//! Assignments are processed in deadline order. If the submission that counts is late, it uses as many slip days as it
//! needs, up to the student's balance and the assignment's limit.
//!
//! Sometimes the number of slip days spent is unknown, for example because a submission has no time. The next
//! assignment is then scored once for every possible balance, and a result is kept only if it is the same in all cases.

use std::collections::BTreeSet;

use anyhow::Result;

use super::entry::{Entry, Note, Outcome, agreed, common};
use super::gradings::Graded;
use super::scorer::Scorer;
use super::students::Student;
use crate::policy::course::Course;
use crate::policy::late::Counts;

/// A student's results for the term. A field is `None` if its value cannot be determined yet.
#[derive(Debug)]
pub(super) struct Account {
    pub(super) student: String,
    pub(super) id: String,
    /// Other names under which the student appears in a grading run.
    pub(super) other_names: Vec<String>,
    /// The student's result for each of the course's assignments, in the same order.
    pub(super) entries: Vec<Entry>,
    /// The sum of the student's weighted scores, leaving out assignments that are excused or not graded yet.
    pub(super) total: Option<f64>,
    pub(super) max_total: f64,
    pub(super) slip_days: u64,
    pub(super) slip_days_left: Option<u64>,
}

/// Computes the term results of every student who has not dropped the course.
pub(super) fn settle(
    course: &Course,
    gradings: &[Option<Graded>],
    students: &[Student],
    counts: Counts,
) -> Result<Vec<Account>> {
    let students: Vec<&Student> = students.iter().filter(|one| !one.exception.dropped).collect();
    let mut scorers = Vec::new();
    for (n, (assignment, grading)) in course.assignments.iter().zip(gradings).enumerate() {
        scorers
            .push(grading.as_ref().map(|one| Scorer::new(n, assignment, one, &students, counts)));
    }
    students.iter().map(|student| account(course, &mut scorers, student)).collect()
}

fn account(course: &Course, scorers: &mut [Option<Scorer>], student: &Student) -> Result<Account> {
    let slip_days = course.slip_days + student.exception.extra_slip_days;
    let mut balances = BTreeSet::from([slip_days]);
    let (mut entries, mut total, mut max_total) = (Vec::new(), Some(0.0), 0.0);
    let last_graded = scorers.iter().rposition(Option::is_some);

    for (n, (assignment, scorer)) in course.assignments.iter().zip(scorers).enumerate() {
        let is_excused = student.exception.excused.contains(&assignment.name)
            || (scorer.as_ref().is_some_and(|scorer| scorer.is_excused(student))
                && !student.exception.score.contains_key(&assignment.name));
        let mut outcomes = Vec::new();
        let mut left = BTreeSet::new();
        for balance in &balances {
            let most = assignment.rules.max_slip_days.unwrap_or(u64::MAX).min(*balance);
            let available = if assignment.due.is_some() { most } else { 0 };
            let outcome = match scorer {
                _ if is_excused => Outcome::spending_nothing(Entry::noted(Note::Excused)),
                Some(scorer) => scorer.outcome(student, available)?,
                None if Some(n) < last_graded => Outcome::unknown(Entry::default(), available),
                None => Outcome::spending_nothing(Entry::default()),
            };
            left.extend(outcome.spent.iter().map(|spent| balance - spent));
            outcomes.push(outcome);
        }
        balances = left;

        let mut entry = agreed(&outcomes);
        match scorer {
            Some(scorer) if !is_excused => {
                scorer.remark(student, &mut entry);
                let most = scorer.max_score();
                let weight = assignment.weight.unwrap_or(most);
                let weighted = |score| if most > 0.0 { weight * score / most } else { 0.0 };
                total = total.zip(entry.score).map(|(total, score)| total + weighted(score));
                max_total += weighted(most);
            }
            _ => {
                let has_grade = scorer.as_ref().is_some_and(|it| it.has_grade(student));
                entry.notes.extend(has_grade.then_some(Note::NotExcusedThere));
                entry.slip_days = None;
            }
        }
        entries.push(entry);
    }
    Ok(Account {
        student: student.name.clone(),
        id: student.id().unwrap_or_default().to_owned(),
        other_names: student.other_names(),
        entries,
        total,
        max_total,
        slip_days,
        slip_days_left: common(balances.iter().map(|balance| Some(*balance))),
    })
}
