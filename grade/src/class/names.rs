//! Finds submissions, and their students, by the names of files and folders. `grade/CLASS.md` lists the layouts.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{fs, iter};

use anyhow::{Context as _, Result, ensure};

use super::Entry;
use crate::hash;
use crate::workspace::resolved;

/// Files and folders that are beside the folders of the submissions' results.
const RESERVED: [&str; 6] =
    ["build", "grading.json", "gradebook.json", "grades.csv", "students.csv", "summary.txt"];

/// Returns the submissions at these paths. One is named after its student; if a student has several, `@` and a label
/// follow.
pub(super) fn entries(paths: &[PathBuf]) -> Result<Vec<Entry>> {
    let absolute = |path: &PathBuf| {
        path.metadata().and_then(|_| resolved(path)).with_context(|| path.display().to_string())
    };
    let paths: Vec<PathBuf> = paths.iter().map(absolute).collect::<Result<_>>()?;
    let mut by_student: BTreeMap<String, Vec<Entry>> = BTreeMap::new();
    for path in &paths {
        let is_shared = stem(path) == "submission"
            || paths.iter().any(|other| other != path && other.file_name() == path.file_name());
        let named = path.parent().filter(|_| is_shared && path.is_file()).unwrap_or(path);
        // The folders may be those of students, or of two exports.
        ensure!(
            named == path || owner(&stem(path)).1.is_empty(),
            "{}: several folders have this file of an export; pass it once, or pass the students' folders",
            path.display()
        );
        let (student, aliases) = owner(&stem(named));
        let is_allowed =
            !student.starts_with('.') && !student.is_empty() && !RESERVED.contains(&&*student);
        ensure!(is_allowed, "{}: a student cannot be named `{student}`", path.display());
        for path in submissions_at(path)? {
            let (name, student, aliases) = (student.clone(), student.clone(), aliases.clone());
            let entry = Entry { name, student, aliases, path, time: None, earlier: 0 };
            by_student.entry(entry.student.clone()).or_default().push(entry);
        }
    }
    // An export may have a report beside an archive, which must not count as the last submission.
    let is_work = |entry: &Entry| entry.path.is_dir() || is_packed(&entry.path);
    for own in by_student.values_mut().filter(|own| own.iter().any(is_work)) {
        for other in own.extract_if(.., |entry| !is_work(entry)) {
            eprintln!("{}: skipped, since it is not a .tar.gz archive", other.path.display());
        }
    }
    for own in by_student.values_mut().filter(|own| own.len() > 1) {
        let labels: Vec<String> = own.iter().map(|entry| label(&entry.path)).collect();
        for (entry, label) in own.iter_mut().zip(&labels) {
            entry.name = format!("{}@{label}", entry.student);
            // Otherwise one student's `lab.tgz` and `lab.tar.gz` would stop the grading of the class.
            if labels.iter().filter(|other| *other == label).count() > 1 {
                let file = entry.path.file_name().unwrap_or_default().as_encoded_bytes();
                entry.name = format!("{}~{}", entry.name, hash::of_parts([file]));
            }
        }
    }
    let entries: Vec<Entry> = by_student.into_values().flatten().collect();
    let mut names = BTreeSet::new();
    for Entry { name, student, path, .. } in &entries {
        ensure!(
            names.insert(name),
            "{}: two submissions of `{student}` have this name",
            path.display()
        );
    }
    Ok(entries)
}

/// Returns the archives and workspaces in a student's folder, or else the path itself.
fn submissions_at(path: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    if path.is_dir() && !path.join("raft/src").exists() {
        for child in fs::read_dir(path).with_context(|| path.display().to_string())? {
            let child = child?;
            // This type is that of a link itself, which could lead to another student's work.
            let (kind, path) = (child.file_type()?, child.path());
            let is_work = (kind.is_file() && is_packed(&path))
                || (kind.is_dir() && path.join("raft/src").exists());
            if is_work && !stem(&path).starts_with('.') {
                found.push(path);
            }
        }
    }
    Ok(if found.is_empty() { vec![path.to_owned()] } else { found })
}

fn is_packed(path: &Path) -> bool {
    path.extension().is_some_and(|ending| ending == "gz" || ending == "tgz")
}

/// Returns a key that orders names alphabetically, and the numbers in them by value: `ada@9` before `ada@10`.
pub(super) fn order(name: &str) -> Vec<u8> {
    let mut key = Vec::new();
    for part in name.as_bytes().chunk_by(|a, b| a.is_ascii_digit() && b.is_ascii_digit()) {
        let width = if part[0].is_ascii_digit() { 20_usize } else { 0 };
        key.extend(iter::repeat_n(b'0', width.saturating_sub(part.len())));
        key.extend(part);
    }
    key
}

fn stem(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    [".tar.gz", ".tgz"].iter().find_map(|kind| name.strip_suffix(kind)).unwrap_or(&name).to_owned()
}

/// Returns what tells a student's submissions apart. Students choose it, so it is made short and plain.
fn label(path: &Path) -> String {
    let stem = stem(path);
    let label = canvas(&stem).map_or(&*stem, |(_, _, upload)| upload);
    let label = label.split_once("_assignsubmission_file_").map_or(label, |(_, file)| file);
    let plain = |c: char| if c.is_alphanumeric() || "-.".contains(c) { c } else { '_' };
    label.chars().take(40).map(plain).collect()
}

/// Returns the student that a name stands for, and the student's aliases.
fn owner(name: &str) -> (String, Vec<String>) {
    // Canvas comes first, because students choose the end of a name, and could make it look like one of Moodle's.
    match canvas(name).map(|(name, id, _)| (name, id)).or_else(|| moodle(name)) {
        Some((name, id)) => (format!("{name}_{id}"), vec![name.to_owned(), id.to_owned()]),
        None => (name.to_owned(), Vec::new()),
    }
}

/// Splits `lovelaceada_LATE_1815_90210_submission` into the student's name and id, and the id of the upload.
fn canvas(name: &str) -> Option<(&str, &str, &str)> {
    let mut parts = name.split('_');
    let name = parts.next()?;
    let id = parts.find(|part| !part.eq_ignore_ascii_case("late"))?;
    let (upload, _file) = (parts.next()?, parts.next()?);
    (is_number(id) && is_number(upload)).then_some((name, id, upload))
}

/// Splits `Ada Lovelace_1815_assignsubmission_file` into the student's name and id.
fn moodle(name: &str) -> Option<(&str, &str)> {
    name.split_once("_assignsubmission_file")?.0.rsplit_once('_')
}

fn is_number(text: &str) -> bool {
    text.parse::<u64>().is_ok()
}
