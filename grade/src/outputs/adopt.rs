//! Recognizes the grader's own files when an output folder has no checksums. Otherwise, those files would be mistaken
//! for a user's files or edits.
//!
//! This module renders the current output formats, so it cannot be part of `compat`, which is a lower layer.

use std::fs;
use std::path::Path;

use anyhow::Result;

use super::details::{AllDetails, Details};
use super::overview::Overview;
use super::results::{GRADE, class_files};
use super::{FEEDBACK, Formats, csv, gradescope, stem};
use crate::class::circumstances::Circumstances;
use crate::class::grade::Grade;
use crate::class::gradebook::{FINDINGS, Gradebook};
use crate::class::reserved::{GRADEBOOK, SUMMARY};
use crate::class::spreadsheet;
use crate::compat::wording::{as_released, with_released_layout, with_workspace_paths};
use crate::files::ledger::Ledger;
use crate::files::read_json;

/// Recognizes which class-wide files the grader wrote, when the output folder has no checksums. Such a folder comes
/// from an earlier release, or was copied without its hidden files.
///
/// A file counts as unedited if it can be regenerated from the gradebook and the grades.
pub(super) fn adopt_class(
    ledger: &Ledger,
    book: &Gradebook,
    circumstances: &Circumstances,
) -> Result<()> {
    let mut details = AllDetails::new();
    // Earlier releases wrote the summary without remarks. Reproduce that summary now, while `details` is still empty.
    let earlier_summary = Overview::new(book, circumstances, &details).in_full();
    for row in book.rows.iter().filter(|row| row.marks.is_some()) {
        let folder = ledger.folder().join(&row.submission);
        if let Ok(grade) = read_json(&folder.join(GRADE)) {
            details.insert(row.submission.clone(), Details::of(&grade, &folder));
        }
    }
    // In the CSV files of earlier releases, scan findings did not set `needs_staff`.
    let earlier_grades = csv::submissions_by(book, |marks| marks.needs_staff)?;
    let mut standings = book.standings_in(circumstances);
    for standing in &mut standings {
        standing.notes.retain(|note| *note != FINDINGS);
    }
    let earlier_students = csv::students_of(book, &standings)?;

    // The staff reports of earlier releases did not list a submission's ignored files.
    let without_ignored = |(name, own): (&String, &Details)| {
        (
            name.clone(),
            Details { ignored: String::new(), ignored_code: String::new(), ..own.clone() },
        )
    };
    let fewer: AllDetails = details.iter().map(without_ignored).collect();
    let shorter = class_files(&Overview::new(book, circumstances, &fewer))?;

    let files = class_files(&Overview::new(book, circumstances, &details))?;
    for ((name, text), (_, shorter)) in files.into_iter().zip(shorter) {
        match name {
            GRADEBOOK => {}
            SUMMARY => {
                let [earlier, later] = [&earlier_summary, &shorter].map(|text| with_commas(text));
                adopt(ledger, name, &[&earlier, &later, &shorter, &text])?;
            }
            // Earlier releases added a byte order mark to tables that contained accented characters.
            _ => {
                let plain = text.trim_start_matches('\u{feff}');
                let tables = [plain, &earlier_grades, &earlier_students];
                let mut versions = tables.map(str::to_owned).to_vec();
                versions.extend(tables.map(spreadsheet::with_mark));
                versions.extend([shorter, text]);
                adopt(ledger, name, &versions)?;
            }
        }
    }
    adopt_as_it_is(ledger, Path::new(GRADEBOOK))
}

/// Returns a summary as earlier releases wrote it, with commas between all names.
fn with_commas(summary: &str) -> String {
    let line =
        |line: &str| if line.contains("): ") { line.replace("; ", ", ") } else { line.to_owned() };
    summary.split_inclusive('\n').map(line).collect()
}

/// Like [`adopt_class`], but recognizes the files that the grader wrote for one submission. The replay files of failed
/// tests cannot be regenerated for comparison, so they are recognized by name alone.
pub(super) fn adopt_submission(
    ledger: &Ledger,
    folder: &Path,
    grade: &Grade,
    formats: &Formats,
    preface: &str,
) -> Result<()> {
    let labelled = with_released_layout(grade);
    // Earlier releases showed scan findings only in Gradescope's staff-only data.
    let unremarked = Grade { findings: Vec::new(), ..labelled.clone() };
    let listed = gradescope::listing(&unremarked, &grade.findings)?;
    let released = formats.of(&unremarked, "")?.into_iter().zip(formats.of(&labelled, preface)?);
    for (output, (earlier, later)) in formats.of(grade, preface)?.into_iter().zip(released) {
        let versions = [&listed, &earlier.text, &output.text, &later.text];
        adopt(ledger, folder.join(output.name), &versions)?;
    }
    for failed in grade.tests.iter().filter_map(|test| test.first_failure()) {
        for ending in ["html", "replay", "txt"] {
            let name = format!("{}.{ending}", stem(failed));
            adopt_as_it_is(ledger, &folder.join(FEEDBACK).join(name))?;
        }
    }
    adopt_as_it_is(ledger, &folder.join(GRADE))
}

/// Records checksums for the file `name`. `versions` lists the texts that the grader may have written to it. Each text
/// gets a checksum for the current wording, and one for each released wording. The file counts as unedited if it matches
/// any of these checksums.
///
/// If none matches, the file is assumed to be an edited copy of the last text in `versions`, in the oldest wording.
/// [`Ledger::write_report`] uses that text to decide whether the file is up to date.
fn adopt(ledger: &Ledger, name: impl AsRef<Path>, versions: &[impl AsRef<str>]) -> Result<()> {
    let current = versions.iter().map(AsRef::as_ref);
    let wordings = [str::to_owned, with_workspace_paths, as_released];
    let all: Vec<_> = wordings.iter().flat_map(|reword| current.clone().map(reword)).collect();
    ledger.adopt(name, &all)
}

fn adopt_as_it_is(ledger: &Ledger, name: &Path) -> Result<()> {
    fs::read(ledger.folder().join(name)).map_or(Ok(()), |contents| ledger.adopt(name, &[contents]))
}

#[test]
fn a_report_that_cites_the_staff_workspace_is_not_edited() {
    let folder = tempfile::tempdir().unwrap();
    let ledger = Ledger::new(folder.path());
    let is_edited = |name: &str, text: &str| {
        fs::write(folder.path().join(name), text).unwrap();
        adopt(&ledger, name, &["see book/en/src/raft/3a.md"]).unwrap();
        ledger.is_theirs(name).unwrap()
    };
    assert!(!is_edited("released.txt", "see raft/book/en/3a.md"));
    assert!(is_edited("annotated.txt", "see raft/book/en/3a.md, and me"));
}
