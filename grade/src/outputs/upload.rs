//! Packs the students' feedback folders into the one zip that Canvas or Moodle accepts as a bulk upload.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::Result;

use super::overview::Overview;
use super::results::GRADE;
use super::{FEEDBACK, REPORT, report};
use crate::class::download::recipient::{CANVAS, MOODLE, Recipient};
use crate::class::gradebook::{Gradebook, Row, StudentScore};
use crate::class::matching::folders;
use crate::class::tables::unused::Kind;
use crate::files::ledger::Ledger;
use crate::files::text::{counted, key};
use crate::files::{Files, archive, read_json, workspace};
use crate::maps::grouped;
use crate::policy::Terms;

const MISNAMED: &str = "the reply would not open under the name of the submitted file";

/// Removes the zip of an earlier run, so that a run that fails leaves no outdated scores to upload. A zip without a
/// checksum stays until it can be compared with the new one.
pub(super) fn remove(ledger: &Ledger) -> Result<()> {
    let names = [CANVAS, MOODLE].map(Path::new);
    names.iter().filter(|name| !ledger.is_unverified(name)).try_for_each(|name| ledger.remove(name))
}

/// Writes the zip. A shard writes none.
pub(super) fn write(out: &Path, overview: &Overview) -> Result<()> {
    let ledger = Ledger::new(out);
    let book = overview.book;
    let is_whole = book.rows.iter().all(|row| row.marks.is_some());
    let name = book.recipients.values().next().filter(|_| is_whole).map(Recipient::upload);
    let Some(name) = name else { return Ok(()) };

    let (mut upload, mut addressed) = (Files::new(), BTreeSet::new());
    let mut left_out: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (row, mut files) in shareable(&ledger, overview)? {
        let mut facts = book.unused.of(&row.student);
        let may_be_anothers =
            facts.any(|fact| [Kind::Unmatched, Kind::Contested].contains(&fact.kind));
        let recipient = book.recipients.get(&row.submission).filter(|_| !may_be_anothers);
        let Some(recipient) = recipient.filter(|recipient| recipient.can_open()) else {
            let why = recipient.map_or("the recipient is uncertain", |_| MISNAMED);
            left_out.entry(why).or_default().insert(&row.student);
            continue;
        };
        if !addressed.insert(recipient) {
            continue;
        }
        if let Recipient::Canvas { is_zip, .. } = *recipient {
            let packed =
                if is_zip { archive::zip(&files, |_| 0o644)? } else { archive::pack(&files)? };
            files =
                [(format!("{FEEDBACK}.{}", if is_zip { "zip" } else { "tar.gz" }), packed)].into();
        }
        let path = |file: &str| recipient.path(&row.student, &file.replace('/', "-"));
        upload.extend(files.into_iter().map(|(file, contents)| (path(&file), contents)));
    }
    ledger.write(name, archive::zip(&upload, |_| 0o644)?)?;
    ledger.close()?;
    eprintln!("{name} has the feedback for {}", counted(addressed.len() as u64, "submission"));
    if name == MOODLE {
        eprintln!("upload the scores before {name}: afterwards, Moodle ignores them as outdated");
    }
    for (why, students) in left_out {
        eprintln!("not in {name}, because {why}: {}", Vec::from_iter(students).join("; "));
    }
    Ok(())
}

/// Divides the class into *audiences*, whose members see each other's replies: those who share an upload, or on Canvas a
/// group. Each member is represented by the submission that counts, if they are known and have one.
fn audiences<'a>(overview: &Overview<'a>) -> Vec<Vec<Option<&'a Row>>> {
    let Gradebook { recipients, groups, viewers, .. } = overview.book;
    let is_canvas = recipients.values().any(|recipient| recipient.upload() == CANVAS);
    let known: BTreeSet<&str> = recipients.values().map(Recipient::user).collect();
    let uploads = viewers.iter().flat_map(|upload| upload.1.iter().map(move |it| (&**it, upload)));
    let (uploads, mut positions) = (grouped(uploads), BTreeMap::new());
    let mut all: Vec<(BTreeSet<String>, Vec<_>)> = Vec::new();
    for StudentScore { student, row, .. } in &overview.standings {
        let group = groups.get(*student).filter(|_| is_canvas);
        let mut ties = BTreeSet::from_iter(group.map(|name| format!("group {}", key(name))));
        let mut members = vec![*row];
        for own in overview.rows[student].iter().filter_map(|row| recipients.get(&row.submission)) {
            let shared = uploads.get(own.user()).into_iter().flatten();
            ties.extend(shared.clone().map(|it| it.0.clone()).chain([own.submission().into()]));
            let unknown = shared.flat_map(|it| it.1).find(|user| !known.contains(user.as_str()));
            members.extend(unknown.map(|_| None));
        }
        let tied: BTreeSet<usize> =
            ties.iter().filter_map(|it| positions.get(it)).copied().collect();
        for (more, others) in tied.into_iter().map(|n| std::mem::take(&mut all[n])) {
            ties.extend(more);
            members.splice(..0, others);
        }
        positions.extend(ties.iter().map(|tie| (tie.clone(), all.len())));
        all.push((ties, members));
    }
    all.into_iter().map(|(_, members)| members).collect()
}

/// Returns each submission that counts, with the feedback that its whole audience may see. One member's excuse,
/// extension or note from staff is none of the others' business.
fn shareable<'a>(ledger: &Ledger, overview: &Overview<'a>) -> Result<Vec<(&'a Row, Files)>> {
    let folder = |row: &Row| ledger.folder().join(&row.submission);
    let stem = |test: &Terms| test.about.test.replace("::", ".") + "-";
    let mut shareable = Vec::new();
    for audience in audiences(overview) {
        let read = |row: &&'a Row| Ok((*row, feedback(&folder(row))?));
        let all = audience.iter().flatten().map(read).collect::<Result<Vec<_>>>()?;
        for (row, mut files) in all.clone() {
            for name in files.clone().into_keys() {
                let path = Path::new(&row.submission).join(FEEDBACK).join(&name);
                // A report begins with the name of the member's own folder.
                let copy = |n: usize| {
                    let (text, title) = (all[n].1.get(&name)?, all[n].0.submission.as_bytes());
                    Some(text.strip_prefix(title).unwrap_or(text))
                };
                // A member who has no feedback still shares the work, and so its replays and timelines.
                let is_replay = overview.book.tests.iter().any(|it| name.starts_with(&stem(it)));
                let is_known =
                    all.len() == audience.len() || is_replay && !ledger.is_theirs(&path)?;
                if is_known && (1..all.len()).all(|n| copy(n) == copy(0)) {
                    continue;
                }
                eprintln!("warning: {} is not in the zip, since others may see it", path.display());
                files.remove(&name);
                if name == REPORT {
                    let plain =
                        report::text(&read_json(&folder(row).join(GRADE))?, "", ledger.folder())?;
                    files.insert(name, plain.into_bytes());
                }
            }
            shareable.push((row, files));
        }
    }
    Ok(shareable)
}

/// Returns the feedback in a submission's folder, including any files that staff edited or added.
fn feedback(folder: &Path) -> Result<Files> {
    let mut files = workspace::read(&folder.join(FEEDBACK))?;
    files.retain(|path, _| !folders::is_litter(path));
    Ok(files)
}
