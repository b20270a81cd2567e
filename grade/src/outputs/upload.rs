//! Packs the students' feedback folders into the one zip that Canvas or Moodle accepts as a bulk upload.

use std::collections::{BTreeMap, BTreeSet};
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

/// Removes the zip of an earlier run, so that a run that fails leaves no outdated scores to upload. A zip without a
/// checksum stays until it can be compared with the new one.
pub(super) fn remove(ledger: &Ledger) -> Result<()> {
    let names = [CANVAS, MOODLE].map(Path::new);
    names.iter().filter(|name| !ledger.is_unverified(name)).try_for_each(|name| ledger.remove(name))
}

/// Writes the zip. A shard writes none.
pub(super) fn write(out: &Path, overview: &Overview) -> Result<()> {
    let ledger = Ledger::new(out);
    let Overview { book, circumstances, standings, .. } = overview;
    let is_whole = cfg!(feature = "formats") && book.rows.iter().all(|row| row.marks.is_some());
    let name = circumstances.recipients.values().next().filter(|_| is_whole).map(Recipient::upload);
    let Some(name) = name else { return Ok(()) };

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
        let files = match (recipient, shared_feedback(&ledger, rows)?) {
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

/// Returns the feedback that all of `rows` have in common. Several rows are the members of a group, and one member's
/// excuse, extension or note from staff is none of the others' business.
fn shared_feedback(ledger: &Ledger, rows: &[&Row]) -> Result<Files> {
    let folder = |row: &Row| ledger.folder().join(&row.submission);
    let all = rows.iter().map(|row| feedback(&folder(row))).collect::<Result<Vec<_>>>()?;
    let mut shared = Files::new();
    for name in all.iter().flat_map(Files::keys).collect::<BTreeSet<_>>() {
        // A report's first line names the member's own folder.
        let title = usize::from(name == REPORT);
        let lines = |n: usize| Some(all[n].get(name)?.split(|byte| *byte == b'\n').skip(title));
        if (1..all.len()).all(|n| lines(0).zip(lines(n)).is_some_and(|(a, b)| a.eq(b))) {
            shared.insert(name.clone(), all[0][name].clone());
            continue;
        }
        if name == REPORT {
            let plain = report::with_preface(&read_json(&folder(rows[0]).join(GRADE))?, "")?;
            shared.insert(name.clone(), plain.into_bytes());
        }
        for (row, _) in rows.iter().zip(&all).filter(|(_, files)| files.contains_key(name)) {
            let path = Path::new(&row.submission).join(FEEDBACK).join(name);
            if name != REPORT || ledger.is_edited(&path)? {
                eprintln!(
                    "warning: {} is not in the zip, because the copies of the group's members differ",
                    path.display()
                );
            }
        }
    }
    Ok(shared)
}

/// Returns the feedback in a submission's folder, including any files that staff edited or added.
fn feedback(folder: &Path) -> Result<Files> {
    let mut files = workspace::read(&folder.join(FEEDBACK))?;
    // Superseded reports, and what editors and file managers leave behind.
    files.retain(|path, _| {
        !has_extension(path, "old")
            && !path.ends_with('~')
            && !path.split('/').any(|name| name.starts_with('.'))
    });
    Ok(files)
}
