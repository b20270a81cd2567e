//! Gradescope: a folder `submission_90210` for each submission. The table of scores says whose it is.
//!
//! The scores of a whole course have the columns `TITLE`, `TITLE - Max Points`, `TITLE - Submission Time` and
//! `TITLE - Lateness (H:M:S)` for each assignment. A lateness is counted from the student's own deadline.

use anyhow::{Result, ensure};

use crate::class::adapter::{Adapter, Hints, Upload, is_number, number_as_name};
use crate::class::columns::Column;
use crate::class::entry::Account;
use crate::class::item::Item;
use crate::class::table::{Row, Table};
use crate::files::text::key;

pub(super) const EXPORT: &str = "from Gradescope, download this assignment's grades as CSV (under \
    Review Grades) and pass the file as both --roster and --times";

/// What follows a title in the scores of a course.
const LATENESS: &str = " - Lateness (H:M:S)";
const TIME: &str = " - Submission Time";
const MAXIMUM: &str = " - Max Points";

fn number(name: &str) -> Option<&str> {
    name.strip_prefix("submission_").filter(|id| is_number(id))
}

pub(super) struct Gradescope;

impl Adapter for Gradescope {
    fn has_mark(&self, name: &str) -> bool {
        number(name).is_some()
    }

    fn uploads(&self, items: Vec<Item>, _: &Hints) -> Result<Vec<Upload>> {
        let upload = |item: Item| Upload {
            account: number(&item.name).map(|id| Account::new("", id)),
            ..Upload::plain(item)
        };
        Ok(items.into_iter().map(upload).collect())
    }

    fn id(&self, table: &Table, row: &Row) -> Option<String> {
        table.id(row, Column::SubmissionId).or_else(|| number_as_name(table, row))
    }

    fn has_written(&self, table: &Table) -> bool {
        table.has(Column::SubmissionId)
    }

    fn exports(&self) -> Option<&'static str> {
        Some(EXPORT)
    }
}

/// Returns `true` for the text of `submission_metadata.yml`.
pub(super) fn is_index(text: &str) -> bool {
    text.lines().take(5).any(|line| line.trim() == ":submitters:")
}

/// Returns the titles of the assignments in the scores of a course.
fn titles(headers: &[String]) -> Vec<&str> {
    headers.iter().filter_map(|header| header.strip_suffix(LATENESS)).collect()
}

/// Returns the keys of a table's headers. In the scores of a course, the time and the lateness of the named or only
/// assignment lose their title.
pub(super) fn keys(headers: &[String], named: Option<&str>) -> Vec<String> {
    let mut titles = titles(headers);
    if let Some(named) = named {
        titles.retain(|title| key(title) == key(named));
    }
    let key_of = |header: &String| match titles[..] {
        [title] => key(header
            .strip_prefix(title)
            .filter(|end| [TIME, LATENESS].contains(end))
            .unwrap_or(header)),
        _ => key(header),
    };
    headers.iter().map(key_of).collect()
}

/// Returns `true` if one of these headers belongs to an assignment, to a question, or to the total.
pub(super) fn is_about_scores(headers: &[String], header: &str) -> bool {
    [LATENESS, TIME, MAXIMUM, " pts)"].iter().any(|end| header.ends_with(end))
        || header.starts_with("Total Lateness")
        || is_assignment(headers, header)
}

/// Returns `true` if one of these headers is the title of an assignment.
pub(super) fn is_assignment(headers: &[String], header: &str) -> bool {
    headers.iter().any(|other| other.strip_suffix(MAXIMUM) == Some(header))
}

/// Fails for the scores of a course if it is unknown which of their assignments is graded.
pub(in crate::class) fn check_assignment_is_known(table: &Table) -> Result<()> {
    let titles = titles(&table.header.cells);
    ensure!(
        titles.is_empty() || table.has(Column::Lateness),
        "{} has lateness columns for `{}`; select the assignment with --assignment or its `title` \
         in grade.toml, or {EXPORT}",
        table.name,
        titles.join("`, `")
    );
    Ok(())
}
