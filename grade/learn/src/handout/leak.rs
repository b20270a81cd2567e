//! Checks that the handout contains no code from the solutions or other secret files.

use std::collections::{BTreeMap, BTreeSet};

use labworkspace::files::Files;
use labworkspace::labs::{Labs, crates_of};

use super::Reader;

/// The minimum length of a line that the leak check considers, in bytes and excluding indentation. Shorter lines often
/// match by coincidence.
const MIN_LENGTH: usize = 24;

/// The number of consecutive secret lines that counts as a leak. Short lines between them are ignored.
const RUN: usize = 3;

/// Returns the lines that `reader` must not see, each mapped to its `path:line`.
///
/// The lines come from the solution crates (including their own tests and examples) and the mutants. If students can
/// read the tree, they also come from the hidden tests. Lines that also appear in a skeleton are not secret.
pub(super) fn secrets(staff: &Files, labs: &Labs, reader: Reader) -> BTreeMap<String, String> {
    let is_in =
        |folders: &[String], path: &str| folders.iter().any(|folder| path.starts_with(folder));
    let mut secret = Vec::new();
    let mut hidden = Vec::new();
    let mut tests = Vec::new();
    let mut skeletons = Vec::new();
    for name in crates_of(labs.all()) {
        secret.extend(["examples", "src", "tests"].map(|folder| format!("{name}/{folder}/")));
    }
    for lab in labs.all() {
        secret.extend(
            ["right", "wrong", "hollow"].map(|folder| format!("{}/{folder}/", lab.mutants)),
        );
        hidden.push(lab.hidden());
        tests.push(format!("{}/", lab.tests));
        skeletons.extend(lab.skeleton.values().map(|folder| format!("{folder}/")));
    }
    let lines_in = |folders: &[String]| -> BTreeSet<String> {
        let files = staff.iter().filter(|(path, _)| is_in(folders, path) && !is_in(&hidden, path));
        files.flat_map(|(_, contents)| lines_that_count(contents)).map(|(_, line)| line).collect()
    };
    let in_tests = lines_in(&tests);
    let in_skeletons = lines_in(&skeletons);

    let mut secrets = BTreeMap::new();
    // Process the mutants' patches last. A patch may quote a solution, and such lines must be traced to the solution.
    let mut files = Vec::from_iter(staff);
    files.sort_by_key(|(path, _)| labs.all().iter().any(|lab| path.starts_with(&lab.mutants)));
    for (path, contents) in files {
        let is_hidden = is_in(&hidden, path) && reader != Reader::Grader;
        if !is_hidden && !is_in(&secret, path) {
            continue;
        }
        for (number, line) in lines_that_count(contents) {
            // A hidden test may share lines with a visible test, and those lines are not secret.
            let is_public = in_skeletons.contains(&line) || (is_hidden && in_tests.contains(&line));
            if !is_public {
                secrets.entry(line).or_insert_with(|| format!("{path}:{number}"));
            }
        }
    }
    secrets
}

/// Returns the secret lines that must not appear in `supplied`, the finished solutions that students receive.
///
/// This is like `secrets`, but takes no lines from the supplied files. It takes none from the mutants' patches either,
/// because the patches quote those files.
pub(super) fn not_supplied(
    staff: &Files,
    labs: &Labs,
    reader: Reader,
    supplied: &Files,
) -> BTreeMap<String, String> {
    let mut others = staff.clone();
    others.retain(|path, contents| {
        let is_supplied = supplied.get(path).is_some_and(|own| {
            labs.without_additions(path, contents).is_ok_and(|rest| own.ends_with(&rest))
        });
        !is_supplied && !labs.all().iter().any(|lab| path.starts_with(&lab.mutants))
    });
    let mut secrets = secrets(&others, labs, reader);
    // Ignore `//!` docs, because a supplied crate and a secret crate may have similar examples there. The examples only
    // call the crates' APIs, so they reveal nothing about a solution.
    secrets.retain(|line, _| !line.starts_with("//!"));
    secrets
}

/// Returns a message for each leak in `tree`. A leak is a sequence of at least `RUN` secret lines. Each message quotes
/// the leak's first line, and gives that line's location both in `tree` and in the secret files.
pub(super) fn leaks(secrets: &BTreeMap<String, String>, tree: &Files) -> Vec<String> {
    let mut leaks = Vec::new();
    for (path, contents) in tree {
        let lines = lines_that_count(contents);
        let is_secret = |(_, line): &(usize, String)| secrets.contains_key(line);
        for run in lines.chunk_by(|a, b| is_secret(a) == is_secret(b)) {
            let (number, line) = &run[0];
            if let Some(origin) = secrets.get(line)
                && run.len() >= RUN
            {
                leaks.push(format!("{path}:{number} matches {origin}: {line}"));
            }
        }
    }
    leaks
}

/// Returns the lines that the leak check considers, with their 1-based line numbers. Indentation and diff markers are
/// removed, and short lines and imports are skipped.
pub(super) fn lines_that_count(contents: &[u8]) -> Vec<(usize, String)> {
    let text = String::from_utf8_lossy(contents);
    let lines = text.lines().map(|line| line.trim_prefix(['+', '-']).trim());
    let counts = |line: &str| line.len() >= MIN_LENGTH && !line.starts_with("use ");
    let numbered = (1..).zip(lines).filter(|(_, line)| counts(line));
    numbered.map(|(number, line)| (number, line.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use labworkspace::fixtures::files;

    const SOLUTION: &str = "\
fn bake_a_cake(&mut self, oven: &Oven) {
    let dough = self.flour + self.eggs;
    let warm = oven.heat_up_to(Degrees(180));
    self.cake = warm.bake(dough, Minutes(40));
}
";

    #[test]
    fn three_lines_of_the_solution_are_a_leak() {
        let skeleton = "fn bake_a_cake(&mut self, oven: &Oven) {\n    todo!()\n}\n";
        let staff = files([
            ("raft/src/election.rs", SOLUTION),
            ("staff/handout/raft/src/election.rs", skeleton),
        ]);
        let secrets = secrets(&staff, &Labs::default(), Reader::Student);
        let copied = format!("//! A harness.\n\nmod tests {{\n{SOLUTION}}}\n");
        let two = "let dough = self.flour + self.eggs;\nself.cake = warm.bake(dough, Minutes(40));";
        let tree = files([("labrpc/src/lib.rs", &copied), ("labrpc/src/end.rs", two)]);
        let first = "let dough = self.flour + self.eggs;";
        assert_eq!(
            leaks(&secrets, &tree),
            [format!("labrpc/src/lib.rs:5 matches raft/src/election.rs:2: {first}")]
        );
    }

    #[test]
    fn hidden_tests_may_be_similar_to_visible_ones() {
        let own = "let never_asked_before = cluster.one();\n".repeat(3);
        let staff = files([
            ("tests/lab/raft_3B.rs", SOLUTION),
            ("tests/hidden/raft_3B.rs", &format!("{SOLUTION}{own}")),
        ]);
        let secrets = secrets(&staff, &Labs::default(), Reader::Student);
        assert_eq!((leaks(&secrets, &staff).len(), secrets.len()), (1, 1));
    }
}
