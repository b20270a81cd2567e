//! Reads `upstream.diff`, which collects the changes that updates have held back from edited crates, oldest first.
//!
//! An update replaces the pristine copy even if it holds a crate. Only this patch can then tell the crate's outdated
//! files from edited ones. Users may delete it, so its committed versions count too.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use diffy::Patch;

use super::edits::is_unedited;
use super::workspace::PRISTINE;
use super::{Files, tarball};

pub const PATCH: &str = "upstream.diff";

/// The name of a file that one side of a change lacks.
pub const NO_FILE: &str = "/dev/null";

/// The versions in which updates have left each held file. `None` means that they did not create it.
pub type Versions = BTreeMap<String, BTreeSet<Option<Vec<u8>>>>;

/// Returns the outdated versions of the files in `root`, whose current pristine copy is `pristine`.
///
/// Once a whole folder has been committed up to date, going back to an older version is an edit. Reading commits is
/// slow, so this looks only at those that change the patch or one of `folders`.
pub fn versions(root: &Path, pristine: &Files, folders: &[&str]) -> Versions {
    let mut versions = Versions::new();
    let arguments = [&["rev-list", "--reverse", "HEAD", "--", PATCH], folders].concat();
    let commits = git(root, &arguments).unwrap_or_default();
    let mut unpacked = BTreeMap::new();
    for commit in String::from_utf8_lossy(&commits).lines() {
        let read = |path: &str| git(root, &["cat-file", "blob", &format!("{commit}:./{path}")]);
        let patch = read(PATCH);
        if (patch.is_some() || !versions.is_empty())
            && let Some(id) = git(root, &["rev-parse", &format!("{commit}:./{PRISTINE}")])
            && let Some(pristine) =
                unpacked.entry(id).or_insert_with(|| tarball::unpack(&read(PRISTINE)?).ok())
        {
            let is_behind = |(path, ours): (&String, &Vec<u8>)| {
                read(path).map_or(versions.contains_key(path), |theirs| {
                    !is_unedited(root, path, &theirs, ours)
                })
            };
            let mut held: BTreeSet<String> = versions.keys().map(|path| folder(path)).collect();
            held.retain(|held| {
                pristine.iter().filter(|(path, _)| path.starts_with(held)).any(is_behind)
            });
            versions.retain(|path, _| held.contains(&folder(path)));
            undo(&patch.unwrap_or_default(), pristine, &mut versions);
        }
    }
    undo(&fs::read(root.join(PATCH)).unwrap_or_default(), pristine, &mut versions);
    versions
}

/// Returns the source folder that `path` is in, such as `raft/src/`.
pub fn folder(path: &str) -> String {
    path.split_inclusive('/').take(2).collect()
}

/// Undoes a patch's changes to `pristine`, newest first, and adds each result to `versions`.
fn undo(patch: &[u8], pristine: &Files, versions: &mut Versions) {
    let (text, mut files) = (text_of(patch).unwrap_or_default(), Files::new());
    for (path, changes) in sections(&text).into_iter().rev().filter_map(parse) {
        let new = String::from_utf8_lossy(
            files.get(&path).or(pristine.get(&path)).map_or(&[], Vec::as_slice),
        );
        let Ok(old) = diffy::apply(&new, &changes.reverse()) else { continue };
        let version = (changes.original() != Some(NO_FILE)).then(|| old.clone().into_bytes());
        versions.entry(path.clone()).or_default().insert(version);
        files.insert(path, old.into_bytes());
    }
}

/// Returns a patch with LF line ends, or `None` if `git diff` or `diff -r` has written in it. That is the user's work.
pub fn text_of(patch: &[u8]) -> Option<String> {
    let text = String::from_utf8_lossy(patch).replace("\r\n", "\n");
    (!text.lines().any(|line| line.starts_with("diff "))).then_some(text)
}

/// Splits a patch before each file's header.
pub fn sections(text: &str) -> Vec<&str> {
    let headers = text.match_indices("\n--- ").map(|(at, _)| at + 1);
    let starts: Vec<usize> = [0].into_iter().chain(headers).chain([text.len()]).collect();
    starts.array_windows().map(|&[start, end]| &text[start..end]).collect()
}

/// Returns a section's path and changes. Its lines must end in LF.
pub fn parse(section: &str) -> Option<(String, Patch<'_, str>)> {
    let patch = Patch::from_str(section).ok()?;
    let path = patch.original()?.strip_prefix("a/").or(patch.modified()?.strip_prefix("b/"))?;
    Some((path.to_owned(), patch))
}

/// Returns `None` if git is missing, or if the folder is not in a repository.
fn git(root: &Path, arguments: &[&str]) -> Option<Vec<u8>> {
    let mut git = Command::new("git");
    git.args(arguments).current_dir(root).stdin(Stdio::null());
    // In a git hook, these variables may point to another repository.
    git.env_remove("GIT_DIR").env_remove("GIT_WORK_TREE");
    git.output().ok().filter(|output| output.status.success()).map(|output| output.stdout)
}
