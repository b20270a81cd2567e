//! Finds the student's changes outside the folders that are submitted.

use std::collections::BTreeMap;

use labbase::Root;
use labworkspace::files::edits::is_unedited;
use labworkspace::files::workspace::{HELD, is_source_of};
use labworkspace::files::{Files, has_extension};
use labworkspace::labs::{BESIDE, Labs};

use crate::commands::switch;

/// If many files are ignored for the same reason, only this many are named in the output.
const MAX_NAMED: usize = 5;

/// Finds the files outside the submitted folders that differ from the handout. Maps each file's path to a note that
/// explains how the grader treats the file.
pub(crate) fn elsewhere(
    root: &Root,
    pristine: &Files,
    present: &Files,
    labs: &Labs,
) -> BTreeMap<String, String> {
    let (written, supplied) = (labs.written(), labs.supplied());
    let verb = if written.len() == 1 { "is" } else { "are" };
    let only = format!("only {}/src {verb} handed in", written.join("/src and "));
    let mut changes = BTreeMap::new();
    for path in pristine.keys().filter(|path| !path.starts_with(HELD)).chain(present.keys()) {
        let is_supplied = |name: &&str| {
            is_source_of(name, path) || path.starts_with(&format!("{name}/{BESIDE}/"))
        };
        let what = match (pristine.get(path), present.get(path)) {
            _ if written.iter().any(|name| is_source_of(name, path)) => continue,
            (Some(old), Some(new))
                if is_unedited(root.path(), path, &unswitched(path, new), old) =>
            {
                continue;
            }
            (Some(_), Some(_)) if supplied.iter().any(is_supplied) => {
                "you changed it; grading uses this crate as it was supplied"
            }
            (Some(_), Some(_)) => "you changed it; grading uses the original",
            (Some(_), None) => "you deleted it; grading restores it",
            (None, _) if has_extension(path, "rs") => &only,
            (None, _) => continue,
        };
        changes.insert(path.clone(), what.to_owned());
    }
    changes
}

/// Returns the handout, with the student's copy of each file that differs only in line endings or formatting. A build
/// of these files can reuse the student's build of the harness.
pub(super) fn as_checked_out(root: &Root, pristine: &Files, present: &Files) -> Files {
    let mut files = pristine.clone();
    for (path, ours) in files.iter_mut().filter(|(path, _)| !path.starts_with(HELD)) {
        if let Some(new) = present.get(path).filter(|new| is_unedited(root.path(), path, new, ours))
        {
            ours.clone_from(new);
        }
    }
    files
}

/// Returns the crates that the student has not started: those whose source files are all unchanged from the handout.
/// New files do not count, because they are not compiled until an existing file refers to them.
pub(super) fn untouched_crates<'a>(
    root: &Root,
    pristine: &Files,
    present: &Files,
    labs: &'a Labs,
) -> Vec<&'a str> {
    let is_untouched = |name: &&str| {
        let mut handed_out = pristine.iter().filter(|(path, _)| is_source_of(name, path));
        handed_out.all(|(path, old)| {
            present.get(path).is_some_and(|new| is_unedited(root.path(), path, new, old))
        })
    };
    labs.written().into_iter().filter(is_untouched).collect()
}

/// Returns a file as it was before `grade use` switched its crate to the supplied version.
fn unswitched(path: &str, contents: &[u8]) -> Vec<u8> {
    let undone = path.ends_with("/Cargo.toml").then(|| switch::undone(contents));
    undone.flatten().unwrap_or_else(|| contents.to_vec())
}

/// Lists the ignored paths with their reasons. If many share a reason, only the first few are named.
pub(super) fn listed(ignored: &BTreeMap<String, String>) -> String {
    let mut by_reason: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (path, why) in ignored {
        by_reason.entry(why).or_default().push(path);
    }
    let mut lines = Vec::new();
    for (why, paths) in by_reason {
        let named = if paths.len() > MAX_NAMED + 1 { MAX_NAMED } else { paths.len() };
        lines.extend(paths[..named].iter().map(|path| format!("ignored: {path}: {why}\n")));
        if named < paths.len() {
            lines.push(format!("ignored: {} more files: {why}\n", paths.len() - named));
        }
    }
    lines.concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use labworkspace::fixtures::files;

    #[test]
    fn a_version_that_was_held_back_is_not_missing() {
        let pristine = files([("a.rs", "1\n"), (".held/0/a.rs", "2\n")]);
        let present = files([("a.rs", "1\n")]);
        assert_eq!(elsewhere(&Root::new("."), &pristine, &present, &Labs::default()), [].into());
    }

    #[test]
    fn a_long_list_is_cut_short() {
        let pristine: Files = (100..776).map(|n| (format!("book/{n}.md"), Vec::new())).collect();
        let listed = listed(&elsewhere(
            &Root::new("."),
            &pristine,
            &files([("x.rs", "")]),
            &Labs::default(),
        ));
        assert_eq!(listed.lines().count(), 7, "{listed}");
        assert!(listed.contains("ignored: 671 more files: you deleted it"), "{listed}");
        assert!(listed.contains("ignored: x.rs: only raft/src and kvraft/src are handed in"));
    }
}
