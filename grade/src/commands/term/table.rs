//! Writes `term.csv` and the score exports. Unknown values are left empty, not written as 0.

use anyhow::Result;

use super::Term;
use super::account::Account;
use super::entry::Entry;
use super::gradings::{Graded, export_name};
use crate::class::export::sheet::{Export, Sheet, Total};
use crate::class::tables::spreadsheet::{self, harmless, number};

const COLUMNS: [&str; 7] =
    ["student", "id", "total", "max_total", "percent", "slip_days_used", "slip_days_left"];

/// The per-assignment columns. Each header is prefixed with the assignment's name.
const OF_ASSIGNMENT: [&str; 5] = ["score", "raw_score", "days_late", "slip_days", "submission"];

impl Term {
    pub(super) fn table(&self) -> Result<String> {
        let mut header = COLUMNS.map(str::to_owned).to_vec();
        for assignment in &self.course.assignments {
            header.extend(OF_ASSIGNMENT.map(|column| format!("{}_{column}", assignment.name)));
        }
        header.push("notes".to_owned());

        let mut writer = spreadsheet::writer();
        writer.write_record(header)?;
        for account in &self.accounts {
            let mut cells = vec![
                harmless(&account.student),
                harmless(&account.id),
                number(account.total),
                number(Some(account.max_total)),
                number(account.percent()),
                days(account.slip_days_left.map(|left| account.slip_days - left)),
                days(account.slip_days_left),
            ];
            for Entry { score, raw_score, days_late, slip_days, submission, .. } in &account.entries
            {
                cells.extend([number(*score), number(*raw_score), days(*days_late)]);
                cells.extend([days(*slip_days), harmless(submission.as_deref().unwrap_or(""))]);
            }
            cells.push(harmless(&self.notes(account)));
            writer.write_record(cells)?;
        }
        spreadsheet::text(writer)
    }

    fn notes(&self, account: &Account) -> String {
        let mut notes: Vec<String> =
            account.other_names.iter().map(|name| format!("also named {name}")).collect();
        for (assignment, entry) in self.course.assignments.iter().zip(&account.entries) {
            notes.extend(
                entry.notes.iter().map(|note| format!("{}: {}", assignment.name, note.text())),
            );
        }
        notes.join("; ")
    }

    /// Returns the template and the scores of the `n`-th assignment's export file, unless there is to be none.
    pub(super) fn export(&self, n: usize) -> Option<(&Sheet, Total, Export<'_>)> {
        let grading @ Graded { sheet, book, .. } = self.gradings[n].as_ref()?;
        let sheet = sheet.as_ref().filter(|_| grading.obstacle().is_none())?;
        let entries = self.accounts.iter().map(|account| &account.entries[n]);
        let scores = entries.filter_map(|entry| entry.member.as_deref().zip(entry.score));
        Some((sheet, book.total(), sheet.export(book.total(), scores)))
    }

    /// Returns the score exports, as pairs of file name and contents. There is one export for each assignment whose
    /// submissions came from a learning platform.
    pub(super) fn sheets(&self) -> Result<Vec<(String, String)>> {
        let mut files = Vec::new();
        for (n, assignment) in self.course.assignments.iter().enumerate() {
            let Some((sheet, total, export)) = self.export(n) else { continue };
            files.push((export_name(assignment, sheet), sheet.text(total, &export)?));
        }
        Ok(files)
    }
}

impl Account {
    pub(super) fn percent(&self) -> Option<f64> {
        self.total.filter(|_| self.max_total > 0.0).map(|total| 100.0 * total / self.max_total)
    }
}

fn days(days: Option<u64>) -> String {
    days.map_or_default(|days| days.to_string())
}
