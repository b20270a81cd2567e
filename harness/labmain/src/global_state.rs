//! Checks whether the tests or the solution may keep state in their process, such as a static. Tests or parallel seeds
//! that share a process would share that state, so a verdict could depend on the order of the tests or the number of
//! cores.
//!
//! This check is a plain text search, because a false positive only costs time. The grader's source scan cannot replace
//! it: that scan does not read the tests.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use labscan::course::Course;
use labscan::rubric::Action;
use memchr::memmem;

use crate::functions::TestFn;

/// What would share a process.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sharing {
    Seeds,
    Tests,
}

/// A thread-local variable is declared with this word too. In a solution, the scan finds all other state, unless the course
/// allows some of its findings.
const STATIC: &[&str] = &["static"];

/// The words that reveal state that a test function may leave to the next one. Changing an environment variable needs
/// `unsafe`.
const LEFT_BEHIND: &[&str] = &[
    "static",
    "unsafe",
    "std::thread",
    "set_current_dir",
    "set_hook",
    "set_logger",
    "set_boxed_logger",
    "set_max_level",
    "set_global_default",
    "env_logger",
    "tracing_subscriber",
];

/// Returns `true` if these tests, their neighbouring modules or the solution crates may keep state in their process.
pub(crate) fn may_be_used(tests: &[&TestFn], course: &Course, sharing: Sharing) -> bool {
    let folder_of = |test: &&TestFn| {
        let file = Path::new(test.file);
        let lab = course.labs.iter().find(|lab| file.starts_with(course.root.locate(&lab.tests)));
        lab.map_or(file.with_file_name(""), |lab| PathBuf::from(&lab.tests))
    };
    let folders: BTreeSet<PathBuf> = tests.iter().map(folder_of).collect();
    let signs = if sharing == Sharing::Tests { LEFT_BEHIND } else { STATIC };
    let crates: BTreeSet<_> = course.labs.iter().flat_map(|lab| &lab.crates).collect();
    course.rubric.scan.values().any(|action| *action == Action::Allow)
        || tests.iter().any(|test| !course.root.join(test.file).exists())
        || folders.iter().any(|folder| is_in(&course.root.join(folder), signs))
        || crates.iter().any(|name| is_in(&course.root.join(name).join("src"), STATIC))
}

fn is_in(path: &Path, signs: &[&str]) -> bool {
    if path.extension().is_some_and(|extension| extension == "rs") {
        return fs::read_to_string(path).map_or(true, |source| has_a_sign(&source, signs));
    }
    let mut entries = fs::read_dir(path).into_iter().flatten().flatten();
    !path.ends_with("target") && entries.any(|entry| is_in(&entry.path(), signs))
}

fn has_a_sign(source: &str, signs: &[&str]) -> bool {
    let is_in_word = |c: char| c.is_alphanumeric() || "_'".contains(c);
    signs.iter().any(|sign| {
        memmem::find_iter(source.as_bytes(), sign).any(|start| {
            let (before, after) = (&source[..start], &source[start + sign.len()..]);
            let line = before.rsplit('\n').next().unwrap_or_default();
            let is_comment = line.split_whitespace().any(|word| word.starts_with("//"));
            !is_comment && !before.ends_with(is_in_word) && !after.starts_with(is_in_word)
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_words_in_code_count() {
        let has_one = |source| has_a_sign(source, STATIC);
        assert!(has_one("// Counts.\nfn f() { g(\"http://a\"); static\nN: u8 = 0; }"));
        assert!(!has_one("/// A static.\nfn is_static(a: &'static str, statics: u8) {} // static"));
    }
}
