//! The summary of a term. Its length does not depend on the size of the class.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use super::Term;
use super::account::Account;
use super::entry::{Entry, Note};
use super::gradings::Graded;
use crate::class::grade::rounded;

/// A list names at most this number of students. `term.csv` has all.
const NAMED: usize = 3;

impl Term {
    pub(super) fn summary(&self) -> Result<String, fmt::Error> {
        let mut text = String::new();
        self.assignments(&mut text)?;
        self.totals(&mut text)?;
        self.attention(&mut text)?;
        Ok(text)
    }

    fn assignments(&self, text: &mut String) -> fmt::Result {
        let names = self.course.assignments.iter().map(|one| &*one.name);
        let width = names.clone().chain(["assignment"]).map(str::len).max().unwrap_or(0);
        writeln!(
            text,
            "{:width$}  scores    mean      of  late  slip days  grading",
            "assignment"
        )?;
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
            let more = if who.len() > NAMED { "; ..." } else { "" };
            let named = who[..who.len().min(NAMED)].join("; ");
            writeln!(text, "{} ({}): {named}{more}", note.text(), who.len())?;
            if let Some(remedy) = note.remedy() {
                writeln!(text, "  {remedy}")?;
            }
        }
        for (assignment, grading) in self.course.assignments.iter().zip(&self.gradings) {
            if let Some(warning) = grading.as_ref().and_then(other_maximum) {
                writeln!(text, "{}: {warning}", assignment.name)?;
            }
        }
        Ok(())
    }
}

/// Returns a warning if the assignment has other points on the platform.
fn other_maximum(grading: &Graded) -> Option<String> {
    let (sheet, most) = (grading.sheet.as_ref()?, rounded(grading.book.max_score()));
    let maximum = sheet.other_maximum(most)?;
    Some(format!("the platform has {maximum} points, not {most}; repeat the grading with --scale"))
}

fn mean(values: &[f64]) -> String {
    match values.len() {
        0 => "-".to_owned(),
        count => rounded(values.iter().sum::<f64>() / count as f64).to_string(),
    }
}
