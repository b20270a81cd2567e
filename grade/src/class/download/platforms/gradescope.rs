//! Parses Gradescope downloads. A download has one folder per submission, such as `submission_90210`. The folder names
//! do not identify the students, so Gradescope's grade export is needed too.
//!
//! A course-wide export has the columns `TITLE`, `TITLE - Max Points`, `TITLE - Submission Time` and
//! `TITLE - Lateness (H:M:S)` for each assignment. Lateness is measured from the student's own deadline.

use anyhow::{Result, ensure};

use crate::class::download::adapter::{Adapter, Hints, Upload, is_number, number_as_name};
use crate::class::download::entry::Account;
use crate::class::download::item::Item;
use crate::class::tables::columns::Column;
use crate::class::tables::table::{Row, Table};
use crate::files::text::key;

pub(super) const EXPORT: &str = "from Gradescope, download this assignment's grades as CSV (under \
    Review Grades) and pass the file as both --roster and --times";

/// In a course-wide export, a column header may consist of an assignment title and one of these three suffixes.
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

    fn exports(&self) -> &'static str {
        EXPORT
    }
}

/// Returns `true` if `text` looks like the contents of a download's index file, `submission_metadata.yml`.
pub(super) fn is_index(text: &str) -> bool {
    text.lines().take(5).any(|line| line.trim() == ":submitters:")
}

/// Returns the assignment titles in a course-wide export.
fn titles(headers: &[String]) -> Vec<&str> {
    headers.iter().filter_map(|header| header.strip_suffix(LATENESS)).collect()
}

/// Returns a table's normalized headers.
///
/// In a course-wide export, each time header and lateness header starts with an assignment title. This function removes
/// the title from the two headers of the assignment being graded, so that those columns are recognized. `named` is the
/// title of that assignment. If `named` is `None`, titles are removed only if the export has a single assignment.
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

/// Returns `true` if `header` names a column about the results of an assignment, a question or the whole course.
pub(super) fn is_about_scores(headers: &[String], header: &str) -> bool {
    [LATENESS, TIME, MAXIMUM, " pts)"].iter().any(|end| header.ends_with(end))
        || header.starts_with("Total Lateness")
        || is_assignment(headers, header)
}

/// Returns `true` if `header` is an assignment title, meaning that the table also has a `HEADER - Max Points` column.
pub(super) fn is_assignment(headers: &[String], header: &str) -> bool {
    headers.iter().any(|other| other.strip_suffix(MAXIMUM) == Some(header))
}

/// Fails if `table` is a course-wide export and none of its assignments has been selected for grading.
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
