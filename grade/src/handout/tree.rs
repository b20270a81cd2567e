//! Creates the trees for students and for external graders: selects files of the workspace, and edits some.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};

use crate::submission::has_extension;
use crate::workspace::{self, Files, LAB_CRATES};

/// Files and folders that are handed out. A new file must be added here if students need it.
const HANDED_OUT: [&str; 43] = [
    ".config/",
    ".gitattributes",
    ".gitignore",
    ".vscode/",
    "CHANGELOG.md",
    "Cargo.lock",
    "Cargo.toml",
    "LICENSE-APACHE",
    "LICENSE-MIT",
    "book/",
    "clippy.toml",
    "grade/Cargo.toml",
    "grade/clippy.toml",
    "grade/src/",
    "kvraft/Cargo.toml",
    "labgob/",
    "labrpc/",
    "labrt/",
    "harness/linearize/",
    "raft/Cargo.toml",
    "raftapi/",
    "raftd/Cargo.toml",
    "raftd/clippy.toml",
    "raftd/src/",
    "rustfmt.toml",
    "tests/Cargo.toml",
    "harness/disk/",
    "harness/host/",
    "harness/log/",
    "harness/page/",
    "harness/real/",
    "harness/record/",
    "harness/runner/",
    "harness/spec/",
    "harness/stress/",
    "harness/system/",
    "harness/tester/",
    "harness/world/",
    "harness/run/",
    "tests/filters.rs",
    "tests/lab/",
    "harness/timeline/Cargo.toml",
    "harness/timeline/src/",
];

/// What external graders need in addition: hidden tests and the policy.
const GRADER_FILES: [&str; 2] = [HIDDEN, "grade.toml"];

pub(super) const HIDDEN: &str = "tests/hidden/";

/// Exceptions: pages for staff, and code that needs a working Raft, such as systematic exploration and the scenarios
/// of the book's figures.
const EXCLUDED: [&str; 4] =
    ["book/en/src/staff/", "book/scenarios/", "book/zh/src/staff/", "tests/lab/search.rs"];

/// Files in this folder replace those with the same path in the workspace: the skeleton, README and Makefile.
const OVERLAY: &str = "staff/handout/";

/// The reader of a tree. No reader gets the solution.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reader {
    /// Students do not get the hidden tests.
    Student,
    /// An external grader, such as Gradescope.
    Grader,
}

/// Comments around lines that are removed from every tree.
const STAFF_LINES: [&str; 2] = ["staff: from here", "staff: to here"];

/// Comments around lines that are removed for students.
const HIDDEN_LINES: [&str; 2] = ["hidden: from here", "hidden: to here"];

/// Reads the staff's workspace. In a git repository it skips untracked files. Lines end in LF, even if those of
/// the checkout do not.
pub fn staff(root: &Path) -> Result<Files> {
    let mut files = workspace::read(root)?;
    if root.join(".git").exists() {
        let mut git = Command::new("git");
        let output = git.args(["ls-files", "-z"]).current_dir(root).output();
        let output = output.context("git cannot be run, and this is a git repository")?;
        let error = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "git ls-files: {}", error.trim());
        let names = String::from_utf8_lossy(&output.stdout);
        let known: BTreeSet<&str> = names.split_terminator('\0').collect();
        files.retain(|path, _| known.contains(path.as_str()));
    }
    for contents in files.values_mut() {
        if let Ok(text) = str::from_utf8(contents)
            && !text.contains('\0')
        {
            *contents = text.replace("\r\n", "\n").into_bytes();
        }
    }
    ensure!(
        !skeleton(&files).is_empty(),
        "{} is not the staff's workspace: it has no skeleton",
        root.display()
    );
    Ok(files)
}

pub(super) fn hand_out(staff: &Files, reader: Reader) -> Result<Files> {
    let mut tree = Files::new();
    for (path, contents) in staff.iter().filter(|(path, _)| is_handed_out(path, reader)) {
        let mut contents = without(STAFF_LINES, path, contents)?;
        if reader == Reader::Student {
            contents = without(HIDDEN_LINES, path, &contents)?;
        }
        tree.insert(path.clone(), without_staff(path, contents));
    }
    tree.extend(skeleton(staff));
    let folders: BTreeSet<&str> =
        tree.keys().filter_map(|path| path.strip_suffix("/Cargo.toml")).collect();
    let manifest = tree.get("Cargo.toml").context("there is no Cargo.toml")?;
    let manifest = with_members(&String::from_utf8_lossy(manifest), &folders)?;
    // Without another version, cargo would confuse the crates of the two trees in a shared target folder.
    let version = concat!("\nversion = \"", env!("CARGO_PKG_VERSION"));
    let manifest = manifest.replacen(version, &format!("{version}+handout"), 1);
    tree.insert("Cargo.toml".to_owned(), manifest.into_bytes());
    Ok(tree)
}

/// Returns the files of the overlay, with the paths they get in the tree.
pub(super) fn skeleton(staff: &Files) -> Files {
    let overlaid = |path: &String| path.strip_prefix(OVERLAY).map(str::to_owned);
    staff.iter().filter_map(|(path, text)| Some((overlaid(path)?, text.clone()))).collect()
}

pub(super) fn is_hidden(path: &str) -> bool {
    path.starts_with(HIDDEN)
}

fn is_handed_out(path: &str, reader: Reader) -> bool {
    let named = |entry: &str| path == entry || (entry.ends_with('/') && path.starts_with(entry));
    let any = |entries: &[&str]| entries.iter().any(|entry| named(entry));
    (any(&HANDED_OUT) && !any(&EXCLUDED)) || (reader == Reader::Grader && any(&GRADER_FILES))
}

/// Removes the lines between the comments `begin` and `end`, and the comments.
fn without([begin, end]: [&str; 2], path: &str, contents: &[u8]) -> Result<Vec<u8>> {
    let Ok(text) = str::from_utf8(contents) else { return Ok(contents.to_vec()) };
    let mut kept = String::new();
    let mut inside = false;
    for line in text.split_inclusive('\n') {
        let comment = line
            .trim()
            .trim_start_matches(['/', '#', ' ', '<', '!', '-'])
            .trim_end_matches(['-', '>', ' ']);
        if comment == begin || comment == end {
            ensure!(inside == (comment == end), "{path}: `{comment}` has no counterpart");
            inside = !inside;
        } else if !inside {
            kept.push_str(line);
        }
    }
    ensure!(!inside, "{path}: `{begin}` has no counterpart");
    Ok(kept.into_bytes())
}

const WORKSPACE_LINTS: &str = "[lints]\nworkspace = true\n";

/// Students' crates have no lints about style or documentation. `clippy.toml` adds what escapes the simulation.
const STUDENT_LINTS: &str =
    "[lints]\nrust.unsafe_code = \"deny\"\nclippy.significant_drop_in_scrutinee = \"warn\"\n";

/// Removes links to the staff's pages and to buggy servers from pages of the book, and mentions of the solution and
/// the staff's lints from manifests.
fn without_staff(path: &str, contents: Vec<u8>) -> Vec<u8> {
    let is_page = path.starts_with("book/") && has_extension(path, "md");
    if !is_page && !path.ends_with("Cargo.toml") {
        return contents;
    }
    let text = String::from_utf8_lossy(&contents);
    if !is_page {
        let is_students =
            path.split_once('/').is_some_and(|(folder, _)| LAB_CRATES.contains(&folder));
        return text
            .replace(WORKSPACE_LINTS, if is_students { STUDENT_LINTS } else { WORKSPACE_LINTS })
            .replace(": the reference solution, which students replace with their own", "")
            .into_bytes();
    }
    let is_staffs = |line: &&str| line.contains("](staff/") || line.contains("< staff/mutants");
    // The last column of the tables on this page has the numbers of buggy servers.
    let has_numbers = path.ends_with("debugging/symptoms.md");
    let narrow = |line: &str| match line.trim_end().trim_end_matches('|').rsplit_once('|') {
        Some((rest, _)) if has_numbers && line.starts_with('|') => format!("{rest}|\n"),
        _ => line.to_owned(),
    };
    let kept = text.split_inclusive('\n').filter(|line| !is_staffs(line));
    let kept = kept.map(narrow).collect::<String>();
    // The skeleton that a page quotes is in the student's own sources.
    kept.replace(",from=staff/handout/", ",from=").into_bytes()
}

/// Removes members that are not in the tree from the manifest of the workspace.
fn with_members(manifest: &str, folders: &BTreeSet<&str>) -> Result<String> {
    const MEMBERS: &str = "\nmembers = [";
    let (before, rest) = manifest.split_once(MEMBERS).context("Cargo.toml lists no members")?;
    let (members, after) = rest.split_once(']').context("the list of members does not end")?;
    let members: Vec<&str> = members
        .split(',')
        .map(str::trim)
        .filter(|name| folders.contains(name.trim_matches('"')))
        .collect();
    Ok(format!("{before}{MEMBERS}{}]{after}", members.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_between_comments_are_removed() {
        let without = |text: &str| without(STAFF_LINES, "x", text.as_bytes());
        // On one line, because this file is itself handed out.
        let text = "a\n// staff: from here\nb\n  // staff: to here\n<!-- staff: from here -->\n# staff: to here\nc\n";
        assert_eq!(without(text).unwrap(), b"a\nc\n");
        for half in ["// staff: from here\n", "x\n# staff: to here\n"] {
            assert!(without(half).is_err(), "{half}");
        }
    }
}
