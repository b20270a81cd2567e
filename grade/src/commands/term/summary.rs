//! Formats the summary that `grade term` prints. The summary's length does not grow with the size of the class.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use super::account::Account;
use super::entry::{Entry, Note};
use super::gradings::Graded;
use super::{TABLE, Term};
use crate::class::grade::rounded;
use crate::files::text::counted;
use crate::policy::time::Time;

/// The maximum number of students that the summary names in one list. The rest can be found in `term.csv`.
const NAMED: usize = 3;

const HOW_TO_REVIEW: &str =
    "  Before you upload, read the scan's findings in the grading run's index.html. To accept them,
  repeat `grade run` with --reviewed SUBMISSION. Otherwise set `score` in --exceptions.
";

impl Term {
    pub(super) fn summary(&self) -> Result<String, fmt::Error> {
        let mut text = String::new();
        self.assignments(&mut text)?;
        self.totals(&mut text)?;
        self.attention(&mut text)?;
        Ok(text)
    }

    /// Returns a warning about scores with unreviewed scan findings, or an empty string if there are none.
    pub(super) fn unreviewed(&self) -> Result<String, fmt::Error> {
        let mut text = String::new();
        for (n, assignment) in self.course.assignments.iter().enumerate() {
            let entries = self.accounts.iter().map(|account| &account.entries[n]);
            let entries = entries
                .filter(|entry| entry.score.is_some() && entry.notes.contains(&Note::Findings));
            let names: Vec<&str> =
                entries.filter_map(|entry| entry.submission.as_deref()).collect();
            if names.is_empty() {
                continue;
            }
            let place = match self.gradings[n].as_ref().and_then(|graded| graded.sheet.as_ref()) {
                Some(sheet) => format!("{}-{}", assignment.name, sheet.file),
                None => format!("{} in {TABLE}", assignment.name),
            };
            let scores = counted(names.len() as u64, "unreviewed score");
            writeln!(text, "warning: {place} has {scores}: {}", first_names(&names))?;
        }
        if !text.is_empty() {
            text.push_str(HOW_TO_REVIEW);
        }
        Ok(text)
    }

    fn assignments(&self, text: &mut String) -> fmt::Result {
        let names = self.course.assignments.iter().map(|one| &*one.name);
        let width = names.clone().chain(["assignment"]).map(str::len).max().unwrap_or(0);
        writeln!(text, "{:width$}  scores    mean     max  late  slip days  folder", "assignment")?;
        for (n, (name, grading)) in names.zip(&self.gradings).enumerate() {
            let Some(grading) = grading else {
                writeln!(text, "{name:width$}  not graded yet")?;
                continue;
            };
            let entries: Vec<&Entry> = self.accounts.iter().map(|one| &one.entries[n]).collect();
            let scores: Vec<f64> = entries.iter().filter_map(|entry| entry.score).collect();
            let late = entries.iter().filter(|entry| entry.days_late > Some(0)).count();
            let late = self.course.assignments[n].due.map_or("-".to_owned(), |_| late.to_string());
            writeln!(
                text,
                "{name:width$}  {:>6}  {:>6}  {:>6}  {late:>4}  {:>9}  {}",
                scores.len(),
                mean(&scores),
                rounded(grading.book.max_score()),
                entries.iter().filter_map(|entry| entry.slip_days).sum::<u64>(),
                grading.folder.display()
            )?;
        }
        Ok(())
    }

    fn totals(&self, text: &mut String) -> fmt::Result {
        let percents: Vec<f64> = self.accounts.iter().filter_map(Account::percent).collect();
        write!(text, "\n{} of {} students have a total", percents.len(), self.accounts.len())?;
        if !percents.is_empty() {
            write!(text, ": mean {} %", mean(&percents))?;
        }
        if self.course.slip_days > 0 {
            let spent = self.accounts.iter().filter(|one| one.slip_days_left == Some(0)).count();
            write!(text, "; out of slip days: {spent}")?;
        }
        writeln!(text)
    }

    fn attention(&self, text: &mut String) -> fmt::Result {
        let mut lists: BTreeMap<Note, Vec<String>> = BTreeMap::new();
        for (n, assignment) in self.course.assignments.iter().enumerate() {
            for account in &self.accounts {
                for note in &account.entries[n].notes {
                    let who = format!("{} in {}", account.student, assignment.name);
                    lists.entry(*note).or_default().push(who);
                }
            }
        }
        for (note, who) in lists {
            writeln!(text, "{} ({}): {}", note.text(), who.len(), first_names(&who))?;
            if let Some(remedy) = note.remedy() {
                writeln!(text, "  {remedy}")?;
            }
        }
        for (assignment, grading) in self.course.assignments.iter().zip(&self.gradings) {
            let Some(grading) = grading else { continue };
            for warning in
                other_maximum(grading).into_iter().chain(other_deadline(grading, assignment.due))
            {
                writeln!(text, "{}: {warning}", assignment.name)?;
            }
        }
        Ok(())
    }
}

/// Returns a warning if the platform has a different maximum score for the assignment than the grading run does.
fn other_maximum(grading: &Graded) -> Option<String> {
    let (sheet, most) = (grading.sheet.as_ref()?, rounded(grading.book.max_score()));
    let maximum = sheet.other_maximum(most)?;
    Some(format!(
        "the platform's maximum is {maximum} points, not {most}; rerun `grade run` with --scale"
    ))
}

/// Returns a note if the students' reports counted late days from another deadline than `due`.
fn other_deadline(grading: &Graded, due: Option<Time>) -> Option<String> {
    let used = grading.book.late.as_ref().map(|late| late.due);
    let shown = |due: Option<Time>| due.map_or("none".to_owned(), String::from);
    (used != due && (used.is_some() || !grading.stands_alone)).then(|| {
        let (due, used) = (shown(due), shown(used));
        format!("the policy's deadline ({due}) differs from the grading run's\n  that run used {used}; these scores follow the policy")
    })
}

fn first_names(names: &[impl Borrow<str>]) -> String {
    let more = if names.len() > NAMED { "; ..." } else { "" };
    names[..names.len().min(NAMED)].join("; ") + more
}

fn mean(values: &[f64]) -> String {
    match values.len() {
        0 => "-".to_owned(),
        count => rounded(values.iter().sum::<f64>() / count as f64).to_string(),
    }
}
