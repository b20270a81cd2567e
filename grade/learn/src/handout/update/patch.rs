//! Writes `upstream.diff`, which collects the changes that updates have held back.

use anyhow::{Result, bail};
use labworkspace::files::Files;
use labworkspace::files::held::{NO_FILE, PATCH, parse, sections, text_of};

use super::merge::same;
use super::{Changes, Folder, Found, is_inside};

/// `git apply` skips the text before the first change.
const INTRODUCTION: &str = "\
# An update made these changes to raftlab's version of a crate. It did not apply them to yours, because you have edited it.
# You do not need them, and you can ignore or delete this file. To try them, run `git apply upstream.diff`.

";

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
    let Found::File(bytes) = folder.find(PATCH)? else { return Ok(()) };
    let Some(text) = text_of(&bytes) else { return Ok(()) };
    // A section that an update would not have written like this has the user's notes.
    let is_kept = |section: &&str| {
        parse(section)
            .is_none_or(|(path, ours)| !is_inside(sources, &path) || ours.to_string() != *section)
    };
    let rest: String = sections(&text).into_iter().filter(is_kept).collect();
    if rest == text {
        return Ok(());
    }
    changes.has_shortened_patch = true;
    let is_empty = rest.is_empty() || rest == INTRODUCTION;
    if is_empty { folder.remove(PATCH) } else { folder.write(PATCH, rest.as_bytes()) }
}
