//! Writes one report per student, showing that student's late penalties. The penalties depend on how many slip days the
//! student has spent on other assignments, so a single grading run cannot compute them.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use super::Term;
use super::account::Account;
use super::entry::Entry;
use crate::class::grade::rounded;
use crate::class::note::Note;
use crate::files::text::counted;
use crate::outputs::FEEDBACK;

/// The maximum number of characters of a student's name to use in a file name.
const NAME: usize = 50;

impl Term {
    /// Returns the path and the text of each student's report.
    pub(super) fn reports(&self) -> Result<Vec<(String, String)>, fmt::Error> {
        let plain = |c: char| if c.is_alphanumeric() || c == '-' { c } else { '_' };
        let mut bearers: BTreeMap<String, usize> = BTreeMap::new();
        let mut files = Vec::new();
        for account in &self.accounts {
            let mut name: String = account.student.chars().take(NAME).map(plain).collect();
            // Add a number to a duplicate file name. Compare names in lower case, because some file systems are
            // case-insensitive.
            let count = bearers.entry(name.to_lowercase()).or_default();
            *count += 1;
            if *count > 1 {
                write!(name, "~{count}")?;
            }
            files.push((format!("{FEEDBACK}/{name}.txt"), self.report(account)?));
        }
        Ok(files)
    }

    fn report(&self, account: &Account) -> Result<String, fmt::Error> {
        let mut text =
            format!("{}: {}\n", account.student, points(account.total, account.max_total));
        if let Some(left) = account.slip_days_left.filter(|_| account.slip_days > 0) {
            writeln!(text, "slip days left: {left} of {}", account.slip_days)?;
        }
        for (n, assignment) in self.course.assignments.iter().enumerate() {
            let Some(grading) = &self.gradings[n] else { continue };
            let Entry { score, raw_score, days_late, slip_days, notes, .. } = &account.entries[n];
            writeln!(text, "\n{}: {}", assignment.name, points(*score, grading.book.max_score()))?;
            if let Some(days @ 1..) = *days_late {
                writeln!(text, "  {} late", counted(days, "day"))?;
            }
            if let Some(days @ 1..) = *slip_days {
                writeln!(text, "  {} spent", counted(days, "slip day"))?;
            }
            let own = raw_score.zip(*score).filter(|_| !notes.contains(&Note::GradeKept.into()));
            if let Some((raw, score)) = own.filter(|(raw, score)| raw > score) {
                let lost = rounded(raw - score);
                writeln!(
                    text,
                    "  {lost} of your {} points are deducted for lateness",
                    rounded(raw)
                )?;
            }
            for note in notes {
                writeln!(text, "  {}", note.text())?;
            }
        }
        Ok(text)
    }
}

fn points(score: Option<f64>, most: f64) -> String {
    match score {
        Some(score) => format!("{} of {} points", rounded(score), rounded(most)),
        None => "no score".to_owned(),
    }
}
