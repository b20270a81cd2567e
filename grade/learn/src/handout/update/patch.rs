//! `upstream.diff`, which collects the changes that updates have held back, oldest first.

use anyhow::{Result, bail};
use labworkspace::files::Files;

use super::merge::same;
use super::{Changes, Folder, Found, is_inside};

pub(super) const PATCH: &str = "upstream.diff";

/// `git apply` skips the text before the first change.
const INTRODUCTION: &str = "\
# An update made these changes to raftlab's version of a crate. It did not apply them to yours, because you have edited it.
# You do not need them, and you can ignore or delete this file. To try them, run `git apply upstream.diff`.

";

const NO_FILE: &str = "/dev/null";

/// Returns the changes to one file, in the format of `git apply`.
pub(super) fn diff(path: &str, old: &Files, new: &Files) -> Vec<u8> {
    let side = |files: &Files, prefix| match files.get(path) {
        Some(contents) => (format!("{prefix}/{path}"), contents.clone()),
        None => (NO_FILE.to_owned(), Vec::new()),
    };
    let ((old_name, old), (new_name, new)) = (side(old, "a"), side(new, "b"));
    let mut options = diffy::DiffOptions::new();
    options.set_original_filename(old_name).set_modified_filename(new_name);
    if same(&old, &new) { Vec::new() } else { options.create_patch_bytes(&old, &new).to_bytes() }
}

pub(super) fn append(folder: &Folder, diffs: &[u8]) -> Result<()> {
    let earlier = match folder.find(PATCH)? {
        Found::Nothing => Vec::new(),
        Found::File(earlier) => earlier,
        Found::Obstacle => bail!("cannot write {PATCH}: move the link or folder of that name"),
    };
    let introduction = if earlier.starts_with(b"#") { "" } else { INTRODUCTION };
    folder.write(PATCH, &[introduction.as_bytes(), &earlier, diffs].concat())
}

/// Removes the changes to `sources`, which is now up to date. Removes the whole file if nothing else is left.
pub(super) fn forget(folder: &Folder, sources: &str, changes: &mut Changes) -> Result<()> {
    let text = read(folder)?;
    let is_kept =
        |section: &&str| parse(section).is_none_or(|(path, _)| !is_inside(sources, &path));
    let rest: String = sections(&text).into_iter().filter(is_kept).collect();
    if rest == text {
        return Ok(());
    }
    changes.has_shortened_patch = true;
    let is_empty = rest.is_empty() || same(rest.as_bytes(), INTRODUCTION.as_bytes());
    if is_empty { folder.remove(PATCH) } else { folder.write(PATCH, rest.as_bytes()) }
}

/// Undoes the changes in `files` one by one, newest first, and returns the files after each step.
pub(super) fn undone(folder: &Folder, mut files: Files) -> Result<Vec<Files>> {
    let (text, mut steps) = (read(folder)?, Vec::new());
    for (path, patch) in sections(&text).into_iter().rev().filter_map(parse) {
        let new = String::from_utf8_lossy(files.get(&path).map_or(&[], Vec::as_slice));
        let Ok(old) = diffy::apply(&new, &patch.reverse()) else { continue };
        if patch.original() == Some(NO_FILE) {
            files.remove(&path);
        } else {
            files.insert(path, old.into_bytes());
        }
        steps.push(files.clone());
    }
    Ok(steps)
}

/// Returns an empty string if there is no such text file.
fn read(folder: &Folder) -> Result<String> {
    let Found::File(bytes) = folder.find(PATCH)? else { return Ok(String::new()) };
    Ok(String::from_utf8(bytes).unwrap_or_default())
}

/// Splits the text before each file's header.
fn sections(text: &str) -> Vec<&str> {
    let headers = text.match_indices("\n--- ").map(|(at, _)| at + 1);
    let starts: Vec<usize> = [0].into_iter().chain(headers).chain([text.len()]).collect();
    starts.array_windows().map(|&[start, end]| &text[start..end]).collect()
}

/// Returns a section's path and changes.
fn parse(section: &str) -> Option<(String, diffy::Patch<'_, str>)> {
    let patch = diffy::Patch::from_str(section).ok()?;
    let path = patch.original()?.strip_prefix("a/").or(patch.modified()?.strip_prefix("b/"))?;
    Some((path.to_owned(), patch))
}
