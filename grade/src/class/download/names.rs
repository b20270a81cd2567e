//! Turns paths into submissions, each with a student and a unique name.

use std::collections::{BTreeMap, BTreeSet};
use std::iter;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use labbase::Root;

use super::adapter::Upload;
use super::entry::{Attempt, Entry};
use super::item::{Item, children, file_name, stem};
use super::paths;
use super::platforms::{self, Platform, blackboard, canvas, moodle};
use super::spelling::Spelling;
use crate::class::export::sheet;
use crate::class::lateness::deadlines::{Claim, Mark};
use crate::class::matching::words::{SHORT, without_digits};
use crate::class::options::Layout;
use crate::class::reserved;
use crate::class::tables::people::Person;
use crate::class::tables::table::Table;
use crate::class::tables::unused::{Fact, Kind};
use crate::files::{has_extension, hash, text};
use crate::labs::Labs;
use crate::policy::time::Written;
use crate::submission::{NoWorkspace, Submission};

/// Names that are already taken in the output folder, and so cannot be used for a submission's results folder.
const RESERVED: [&[&str]; 3] = [
    &["build", "grading.json", reserved::HISTORY, reserved::MATCHES],
    &reserved::FILES,
    &sheet::FILES,
];

/// Returns the uploads at these paths, and their platform.
pub(crate) fn uploads(
    paths: &[PathBuf],
    chosen: Option<Platform>,
    roster: Option<&Table>,
    layout: Layout,
    spelling: &Spelling,
) -> Result<(Platform, Vec<Upload>)> {
    let mut items = paths::items(paths, spelling)?;
    if layout == Layout::Class && chosen != Some(Platform::Plain) {
        items = in_downloads(&items, roster, spelling)?.unwrap_or(items);
    }
    let (platform, uploads) = platforms::read(items, chosen, roster)?;
    if layout == Layout::Class && chosen.is_none() && platform == Platform::Plain {
        // An unrecognized download is either a list of files, or a single folder.
        let paths = match paths {
            [folder] => children(folder).unwrap_or_default(),
            files => files.to_vec(),
        };
        blackboard::check_language(
            &paths.into_iter().map(|path| spelling.item(path)).collect::<Vec<_>>(),
        )?;
    }
    let plain = uploads.iter().filter(|upload| upload.account.is_none());
    paths::check_plain(&plain.map(|upload| &upload.item).collect::<Vec<_>>())?;
    Ok((platform, uploads))
}

/// Returns the combined contents of `folders`, if each one is a download from a platform. A download holds a whole
/// class's uploads. Returns `None` if any item is something else, such as one student's work.
fn in_downloads(
    folders: &[Item],
    roster: Option<&Table>,
    spelling: &Spelling,
) -> Result<Option<Vec<Item>>> {
    let mut all = Vec::new();
    for folder in folders {
        if !folder.path.is_dir() || Platform::marked_in(&folder.name).is_some() {
            return Ok(None);
        }
        let items: Vec<Item> =
            children(&folder.path)?.into_iter().map(|path| spelling.item(path)).collect();
        if !platforms::is_download(&folder.path, &items, roster) {
            return Ok(None);
        }
        all.extend(items);
    }
    Ok(Some(all))
}

/// Selects the submissions among the uploads, and names each after its student. If a student has several submissions,
/// they are named `STUDENT@LABEL`.
pub(crate) fn entries(
    platform: Platform,
    uploads: Vec<Upload>,
    layout: Layout,
    labs: &Labs,
    spelling: &Spelling,
) -> Result<Vec<Entry>> {
    // Canvas marks late uploads in their file names. If no upload is marked, the assignment may have no deadline on
    // Canvas, so an unmarked upload is not necessarily on time.
    let has_marks =
        platform == Platform::Canvas && uploads.iter().any(|one| canvas::is_late(&one.item.name));
    let mut by_student: BTreeMap<String, Vec<Entry>> = BTreeMap::new();
    for upload in uploads {
        let recipient = platform.adapter().recipient(&upload);
        let Upload { item, student, account, attempt } = upload;
        let is_reserved = RESERVED.iter().any(|names| names.contains(&&*student));
        let is_allowed = !student.starts_with('.') && !student.is_empty() && !is_reserved;
        ensure!(is_allowed, "{}: a student cannot be named `{student}`", item.show());
        let mark = if canvas::is_late(&item.name) { Mark::LATE } else { Mark::NotLate };
        let claim =
            if has_marks && account.is_some() { Claim::marked(mark) } else { Claim::default() };
        let paths = match layout {
            Layout::Single => vec![item.path],
            Layout::Class => submissions_at(&item.path, labs)?,
        };
        let entry = |path: PathBuf| Entry {
            name: student.clone(),
            student: student.clone(),
            author: student.clone(),
            account: account.clone(),
            attempt: attempt.clone(),
            recipient: recipient.clone(),
            file: spelling.of(&path),
            path,
            claim,
            ..Entry::default()
        };
        by_student.entry(student.clone()).or_default().extend(paths.into_iter().map(entry));
    }
    for own in by_student.values_mut().filter(|own| own.len() > 1) {
        skip_what_is_not_work(own, labs);
        if own.len() > 1 {
            add_labels(own);
        }
    }
    let entries = by_student.into_values().flatten();
    Ok(entries.map(|it| Entry { name: fitted(&it.name), base: fitted(&it.name), ..it }).collect())
}

/// Shortens a name that is too long for a results folder. File systems allow 255 bytes, and `~2` may be appended.
fn fitted(name: &str) -> String {
    if name.len() <= 250 {
        return name.to_owned();
    }
    format!("{}-{}", &name[..name.floor_char_boundary(160)], hash::of_parts([name.as_bytes()]))
}

/// Leaves out uploads such as `2026001-report.pdf`, once the roster has shown that their author also submitted work.
pub(crate) fn leave_out_attachments(entries: &mut [Entry], labs: &Labs) {
    entries.sort_by(|a, b| a.student.cmp(&b.student));
    // Uploads with the same name have already been checked.
    let differ = |own: &&mut [Entry]| own.iter().any(|entry| entry.author != own[0].author);
    for own in entries.chunk_by_mut(|a, b| a.student == b.student).filter(differ) {
        let mut work = own.to_vec();
        skip_what_is_not_work(&mut work, labs);
        for entry in own {
            if let Some(kept) = work.iter().find(|kept| kept.name == entry.name) {
                entry.skipped.clone_from(&kept.skipped);
            } else {
                (entry.is_left_out, entry.student) = (true, entry.file.clone());
            }
        }
    }
}

/// Returns the student number in the name of each submission, as it was typed, if a student's submissions disagree about
/// it. `entries` must be sorted by student.
pub(crate) fn differing_numbers(entries: &[Entry], people: &[Person]) -> BTreeMap<String, String> {
    /// A run of digits that is this many edits from the student's number is a mistyped number.
    const TYPOS: usize = 2;
    let runs = |text: &str| {
        let runs = text.split(|c: char| !c.is_ascii_digit()).map(|run| run.trim_start_matches('0'));
        runs.filter(|run| run.len() > SHORT).map(str::to_owned).collect::<Vec<_>>()
    };
    let people: BTreeMap<_, _> = people.iter().map(|person| (&person.name, person)).collect();
    let mut all = BTreeMap::new();
    for own in entries.chunk_by(|a, b| a.student == b.student).filter(|own| own.len() > 1) {
        let person = people.get(&own[0].student).into_iter();
        let ids: Vec<_> = person
            .flat_map(|it| it.own_ids.iter().chain([&it.given]))
            .flat_map(|id| runs(id))
            .collect();
        let typos = |run: &String| ids.iter().map(|id| strsim::damerau_levenshtein(id, run)).min();
        let number = |entry: &Entry| {
            let closest = runs(&entry.name).into_iter().min_by_key(typos);
            closest.filter(|run| typos(run).is_some_and(|count| count <= TYPOS)).unwrap_or_default()
        };
        let mut first = BTreeMap::new();
        let is_misread = |entry: &Entry| {
            let alike = (entry.time, without_digits(&entry.name));
            entry.attempt.is_none()
                && *first.entry(alike).or_insert_with(|| number(entry)) != number(entry)
        };
        if own.iter().any(is_misread) {
            all.extend(own.iter().map(|entry| (entry.name.clone(), number(entry))));
        }
    }
    all
}

/// Checks that no two submissions would share a results folder.
pub(crate) fn check_unique(entries: &[Entry]) -> Result<()> {
    let mut names = BTreeSet::new();
    for Entry { name, path, .. } in entries {
        ensure!(names.insert(name), "{}: two submissions are named `{name}`", path.display());
    }
    Ok(())
}

/// Returns the submissions at `path`. If `path` is a folder that holds several archives or workspaces, returns its
/// children. Otherwise returns just `path`.
fn submissions_at(path: &Path, labs: &Labs) -> Result<Vec<PathBuf>> {
    let root = Root::new(path);
    let is_workspace = labs.first_crates().iter().any(|name| root.join(name).join("src").exists());
    let found = if path.is_dir() && !is_workspace { children(path)? } else { Vec::new() };
    let has_several =
        found.len() > 1 && found.iter().filter(|child| is_work(child, labs)).count() > 1;
    Ok(if has_several { found } else { vec![path.to_owned()] })
}

/// Removes a student's uploads that contain no workspace, such as a report next to an archive, so that they do not
/// count as the last submission. If that would remove all uploads, one is kept so that staff review it.
fn skip_what_is_not_work(own: &mut Vec<Entry>, labs: &Labs) {
    let mut others: Vec<Entry> = own.extract_if(.., |entry| !is_work(&entry.path, labs)).collect();
    if own.is_empty() {
        own.push(others.remove(0));
    }
    let last = own.iter().filter_map(turn).max();
    for other in others {
        let is_later = other.attempt.is_some()
            && own.iter().all(|graded| graded.attempt != other.attempt)
            // If this upload cannot be dated, assume that it came after the graded ones, so that staff review it.
            && turn(&other).is_none_or(|turn| Some(turn) > last);
        let kind =
            if is_later && has_code(&other.path, labs) { Kind::LaterCode } else { Kind::Upload };
        let folders = labs.first_crates().join("/src or ");
        let subject = format!("{}, which has no {folders}/src", with_contents(&other));
        own[0].skipped.push(Fact::new(kind, &subject, ""));
    }
}

/// Returns a key for sorting a student's uploads by time, or `None` if the file name has no usable id or timestamp.
fn turn(entry: &Entry) -> Option<Vec<u8>> {
    match entry.attempt.as_ref()? {
        Attempt::File(id) | Attempt::Answer { id, .. } => Some(order(id)),
        Attempt::At(time) => Some(order(&Written::sortable(time)?)),
    }
}

/// Returns a file's name, or a folder's name followed by a summary of its contents.
fn with_contents(Entry { path, file, .. }: &Entry) -> String {
    let Ok(inside) = children(path) else { return file.clone() };
    let names: Vec<String> = inside.iter().map(|child| file_name(child)).collect();
    format!("{file} ({})", text::excerpt(&names.join(", ")))
}

/// Returns `true` if `path` is a Rust file or contains one. Call this only for a path that contains no workspace.
fn has_code(path: &Path, labs: &Labs) -> bool {
    let read = Submission::read(path, labs).map_err(anyhow::Error::downcast);
    has_extension(&file_name(path), "rs")
        || matches!(read, Err(Ok(NoWorkspace { has_rust: true, .. })))
}

/// Returns `true` if `path` should be treated as a submission: it contains a workspace, it cannot be read (and so might
/// contain one), or it is an archive with Rust files.
fn is_work(path: &Path, labs: &Labs) -> bool {
    match Submission::read(path, labs).map_err(anyhow::Error::downcast) {
        Err(Ok(NoWorkspace { has_rust, .. })) => has_rust && path.is_file(),
        _ => true,
    }
}

fn add_labels(own: &mut [Entry]) {
    let labels: Vec<String> = own.iter().map(label).collect();
    for (entry, label) in own.iter_mut().zip(&labels) {
        entry.name = format!("{}@{label}", entry.student);
        // Disambiguate duplicate labels. Otherwise one student's `lab.tgz` and `lab.tar.gz` would abort the whole
        // grading run.
        if labels.iter().filter(|other| *other == label).count() > 1 {
            let file = entry.path.file_name().unwrap_or_default().as_encoded_bytes();
            entry.name = format!("{}~{}", entry.name, hash::of_parts([file]));
        }
    }
}

/// Returns the label that distinguishes a student's submissions. The label is truncated and sanitized, because it may
/// come from a file name that the student chose.
fn label(entry: &Entry) -> String {
    let stem = stem(entry.file.as_ref());
    let label = match &entry.attempt {
        Some(Attempt::File(id) | Attempt::Answer { id, .. }) => id.clone(),
        Some(Attempt::At(time)) => Written::sortable(time).unwrap_or_else(|| time.clone()),
        None => canvas::file_id(&stem)
            .unwrap_or_else(|| moodle::own_name(&stem).unwrap_or(&stem).to_owned()),
    };
    let plain = |c: char| if c.is_alphanumeric() || "-.".contains(c) { c } else { '_' };
    label.chars().take(40).map(plain).collect()
}

/// Returns a natural sort key, which compares numbers by value: `ada@9` sorts before `ada@10`.
pub(crate) fn order(name: &str) -> Vec<u8> {
    let mut key = Vec::new();
    for part in name.as_bytes().chunk_by(|a, b| a.is_ascii_digit() && b.is_ascii_digit()) {
        let width = if part[0].is_ascii_digit() { 20_usize } else { 0 };
        key.extend(iter::repeat_n(b'0', width.saturating_sub(part.len())));
        key.extend(part);
    }
    key
}
