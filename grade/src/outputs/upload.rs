//! Packs the students' feedback folders into the one zip that Canvas or Moodle accepts as a bulk upload.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Result;

use super::overview::Overview;
use super::results::GRADE;
use super::{FEEDBACK, REPORT, report};
use crate::class::gradebook::Row;
use crate::class::recipient::{CANVAS, MOODLE, Recipient};
use crate::class::unused::Kind;
use crate::files::ledger::Ledger;
use crate::files::text::counted;
use crate::files::{Files, archive, has_extension, read_json, workspace};

/// Writes the zip, or removes an earlier one that no longer applies. A shard writes none.
pub(super) fn write(out: &Path, overview: &Overview) -> Result<()> {
    let ledger = Ledger::new(out);
    let Overview { book, circumstances, standings, .. } = overview;
    let is_whole = cfg!(feature = "formats") && book.rows.iter().all(|row| row.marks.is_some());
    let name = circumstances.recipients.values().next().filter(|_| is_whole).map(Recipient::upload);
    [CANVAS, MOODLE]
        .iter()
        .filter(|one| name != Some(one))
        .try_for_each(|one| ledger.remove(one))?;
    let Some(name) = name else { return ledger.close() };

    let mut addressed: BTreeMap<&Recipient, Vec<&Row>> = BTreeMap::new();
    let mut left_out = Vec::new();
    for row in standings.iter().filter_map(|standing| standing.row) {
        let mut facts = circumstances.unused.of(&row.student);
        let may_be_anothers =
            facts.any(|fact| [Kind::Unmatched, Kind::Contested].contains(&fact.kind));
        match circumstances.recipients.get(&row.submission).filter(|_| !may_be_anothers) {
            Some(recipient) => addressed.entry(recipient).or_default().push(row),
            None => left_out.push(&*row.student),
        }
    }
    let mut upload = Files::new();
    for (recipient, rows) in &addressed {
        let files = match (recipient, feedback(out, overview, rows)?) {
            (Recipient::Moodle { .. }, files) => files,
            (Recipient::Canvas { is_zip: true, .. }, files) => {
                [(format!("{FEEDBACK}.zip"), archive::zip(&files)?)].into()
            }
            (Recipient::Canvas { .. }, files) => {
                [(format!("{FEEDBACK}.tar.gz"), archive::pack(&files)?)].into()
            }
        };
        let path = |file: &str| recipient.path(&rows[0].student, &file.replace('/', "-"));
        upload.extend(files.into_iter().map(|(file, contents)| (path(&file), contents)));
    }
    ledger.write(name, archive::zip(&upload)?)?;
    ledger.close()?;
    eprintln!("{name} has the feedback for {}", counted(addressed.len() as u64, "submission"));
    if !left_out.is_empty() {
        eprintln!("not in {name}, because the recipient is uncertain: {}", left_out.join("; "));
    }
    Ok(())
}

/// Returns the files that all of `rows` may see, including any that staff edited or added. Several rows are the members of
/// a group.
fn feedback(out: &Path, overview: &Overview, rows: &[&Row]) -> Result<Files> {
    let folder = out.join(&rows[0].submission);
    let mut files = workspace::read(&folder.join(FEEDBACK))?;
    // Superseded reports, and what editors and file managers leave behind.
    files.retain(|path, _| {
        !has_extension(path, "old")
            && !path.ends_with('~')
            && !path.split('/').any(|name| name.starts_with('.'))
    });
    // One member's excuse or extension is none of the others' business.
    let preface = |row: &&Row| {
        report::preface(
            overview.book,
            overview.circumstances,
            row,
            overview.book.score(row).unwrap_or(0.0),
        )
    };
    if rows[1..].iter().any(|row| preface(row) != preface(&rows[0])) {
        let shared = report::with_preface(&read_json(&folder.join(GRADE))?, "")?;
        files.insert(REPORT.to_owned(), shared.into_bytes());
    }
    Ok(files)
}
