//! Finds submissions, and their students, by the names of files and folders. `grade/CLASS.md` lists the layouts.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{fs, iter};

use anyhow::{Context as _, Result, ensure};

use super::{Entry, Layout, sheet};
use crate::archive::stream::without_ending;
use crate::labs::Labs;
use crate::outputs::results;
use crate::submission::{NoWorkspace, Submission};
use crate::workspace::resolved;
use crate::{hash, text};

/// Files and folders that are beside the folders of the submissions' results.
const RESERVED: [&[&str]; 3] = [&["build", "grading.json"], &results::FILES, &sheet::FILES];

/// What Gradescope, macOS and Windows put beside the submissions of an export.
const NOBODYS: [&str; 5] =
    ["submission_metadata.yml", "__MACOSX", ".DS_Store", "Thumbs.db", "desktop.ini"];

/// What the name of a file in an export says about its student.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Account {
    pub(super) platform: Platform,
    /// Empty for Gradescope.
    pub(super) name: String,
    /// The id of the user on Canvas, of the participant in this assignment on Moodle, of the submission on Gradescope.
    pub(super) id: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Platform {
    Canvas,
    Moodle,
    Gradescope,
}

/// Returns the submissions at these paths. One is named after its student; if a student has several, `@` and a label
/// follow.
pub(super) fn entries(paths: &[PathBuf], layout: Layout, labs: &Labs) -> Result<Vec<Entry>> {
    let absolute = |path: &PathBuf| {
        path.metadata().and_then(|_| resolved(path)).with_context(|| path.display().to_string())
    };
    let mut paths: Vec<PathBuf> = paths.iter().map(absolute).collect::<Result<_>>()?;
    for other in paths.extract_if(.., |path| NOBODYS.contains(&&*file_name(path))) {
        eprintln!("{}: skipped, since it is no student's", other.display());
    }
    let mut by_student: BTreeMap<String, Vec<Entry>> = BTreeMap::new();
    for path in &paths {
        let entry = entry(path, &paths)?;
        let own = by_student.entry(entry.student.clone()).or_default();
        match layout {
            Layout::Single => own.push(entry),
            Layout::Class => {
                own.extend(
                    submissions_at(path, labs)?
                        .into_iter()
                        .map(|path| Entry { path, ..entry.clone() }),
                );
            }
        }
    }
    for own in by_student.values_mut().filter(|own| own.len() > 1) {
        skip_what_is_not_work(own, labs);
        if own.len() > 1 {
            add_labels(own);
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

/// Names the student of one of the `paths`.
fn entry(path: &Path, paths: &[PathBuf]) -> Result<Entry> {
    let name = stem(path);
    let has_same_name =
        |other: &PathBuf| other.parent() != path.parent() && stem(other) == name && other.is_file();
    let is_shared = name == "submission" || paths.iter().any(has_same_name);
    let named = path.parent().filter(|_| is_shared && path.is_file()).unwrap_or(path);
    // The folders may be those of students, or of two exports.
    ensure!(
        named == path || owner(&name).1.is_none(),
        "{}: several folders have this file of an export; pass it once, or pass the students' folders",
        path.display()
    );
    let (student, account) = owner(&stem(named));
    let is_allowed =
        !student.starts_with('.') && !student.is_empty() && !RESERVED.concat().contains(&&*student);
    ensure!(is_allowed, "{}: a student cannot be named `{student}`", path.display());
    Ok(Entry {
        name: student.clone(),
        student,
        account,
        path: path.to_owned(),
        time: None,
        earlier: 0,
    })
}

/// Returns the archives and workspaces in a student's folder if there are several, or else the path itself.
fn submissions_at(path: &Path, labs: &Labs) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    let is_workspace = labs.first_crates().iter().any(|name| path.join(name).join("src").exists());
    if path.is_dir() && !is_workspace {
        for child in fs::read_dir(path).with_context(|| path.display().to_string())? {
            let child = child?;
            let name = file_name(&child.path());
            // This type is that of a link itself, which could lead to another student's work.
            let kind = child.file_type()?;
            let is_clutter = name.starts_with('.') || name == "target" || NOBODYS.contains(&&*name);
            if (kind.is_file() || kind.is_dir()) && !is_clutter {
                found.push(child.path());
            }
        }
    }
    if found.len() > 1 {
        found.retain(|child| is_work(child, labs));
    }
    Ok(if found.len() > 1 { found } else { vec![path.to_owned()] })
}

/// An export may have a report or a text beside an archive, which must not count as the last submission. A student
/// who has only these keeps one, so that staff look at it.
fn skip_what_is_not_work(own: &mut Vec<Entry>, labs: &Labs) {
    let mut others: Vec<Entry> = own.extract_if(.., |entry| !is_work(&entry.path, labs)).collect();
    if own.is_empty() {
        own.push(others.remove(0));
    }
    for other in others {
        let folders = labs.first_crates().join("/src or ");
        eprintln!("{}: skipped, since it has no {folders}/src", other.path.display());
    }
}

/// Returns `true` if a path has a workspace, or may have one that cannot be read.
fn is_work(path: &Path, labs: &Labs) -> bool {
    match Submission::read_for(path, labs).map_err(anyhow::Error::downcast) {
        Err(Ok(NoWorkspace { has_rust, .. })) => has_rust && path.is_file(),
        _ => true,
    }
}

fn add_labels(own: &mut [Entry]) {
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

fn file_name(path: &Path) -> String {
    text::decode(path.file_name().unwrap_or_default().as_encoded_bytes()).text
}

fn stem(path: &Path) -> String {
    let name = file_name(path);
    without_ending(&name).unwrap_or(&name).to_owned()
}

/// Returns what tells a student's submissions apart. Students choose it, so it is made short and plain.
fn label(path: &Path) -> String {
    let stem = stem(path);
    let label = canvas(&stem).map_or(&*stem, |upload| upload.id);
    let label = label.split_once("_assignsubmission_file_").map_or(label, |(_, file)| file);
    let plain = |c: char| if c.is_alphanumeric() || "-.".contains(c) { c } else { '_' };
    label.chars().take(40).map(plain).collect()
}

/// Returns the student that a name stands for, and the student's account if it is a name of an export.
fn owner(name: &str) -> (String, Option<Account>) {
    // Canvas comes first, because students choose the end of a name, and could make it look like one of Moodle's.
    let (platform, user, id) = if let Some(upload) = canvas(name) {
        (Platform::Canvas, upload.user, upload.user_id)
    } else if let Some((user, id)) = moodle(name) {
        (Platform::Moodle, user, id)
    } else if let Some(id) = name.strip_prefix("submission_").filter(|id| is_number(id)) {
        let account =
            Account { platform: Platform::Gradescope, name: String::new(), id: id.to_owned() };
        return (name.to_owned(), Some(account));
    } else {
        return (name.to_owned(), None);
    };
    (format!("{user}_{id}"), Some(Account { platform, name: user.to_owned(), id: id.to_owned() }))
}

/// A file in an export of Canvas.
struct Upload<'a> {
    user: &'a str,
    user_id: &'a str,
    id: &'a str,
}

/// Splits `lovelaceada_LATE_1815_90210_submission`, `lovelaceada_1815_text.html` or `LATE_anon_aB3xZ_90210_submission`.
fn canvas(name: &str) -> Option<Upload<'_>> {
    let mut parts = name.strip_prefix("LATE_").unwrap_or(name).split('_');
    let user = parts.next()?;
    let user_id = parts.find(|part| !part.eq_ignore_ascii_case("late"))?;
    let id = parts.next()?;
    let is_file = is_number(id) && parts.next().is_some();
    let is_page = ["text.html", "link.html"].contains(&id);
    let is_user = is_number(user_id) || user == "anon";
    (is_user && (is_file || is_page)).then_some(Upload { user, user_id, id })
}

/// Splits `Ada Lovelace_1815_assignsubmission_file` or `.._onlinetext` into the student's name and id.
fn moodle(name: &str) -> Option<(&str, &str)> {
    name.split_once("_assignsubmission_")?.0.rsplit_once('_')
}

pub(super) fn is_number(text: &str) -> bool {
    text.parse::<u64>().is_ok()
}
