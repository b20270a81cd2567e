//! Checks the handout for leftovers from the staff workspace: staff pages, mutant IDs and stale line references.

use labworkspace::files::{Files, has_extension};

/// Returns a message for each file or line in `tree` that is meant only for staff, or that is incorrect in a handout.
pub(super) fn remnants(tree: &Files) -> Vec<String> {
    let staff = tree.keys().filter(|path| path.starts_with("book/") && path.contains("/staff/"));
    let mut found: Vec<String> = staff.map(|path| format!("{path} is a staff-only page")).collect();
    for (path, contents) in tree {
        let Ok(text) = str::from_utf8(contents) else { continue };
        let is_manifest = path.ends_with("Cargo.toml");
        let is_page =
            has_extension(path, "md") && (path.starts_with("book/") || path == "README.md");
        for (number, line) in (1..).zip(text.lines()) {
            let what = if is_manifest && line.contains("reference solution") {
                "mentions the solution"
            } else if !is_page {
                continue;
            } else if line.contains("staff/") || line.contains("/mutants/") {
                "refers to a staff-only file"
            } else if line.split(|c: char| !c.is_ascii_alphanumeric()).any(is_patch_number) {
                "mentions a mutant ID"
            } else if quotes_a_changed_line(line, tree) {
                "quotes a line that has changed"
            } else {
                continue;
            };
            found.push(format!("{path}:{number} {what}: {}", line.trim()));
        }
    }
    found
}

/// Returns true if `word` is a mutant ID, such as `R50`, `K201` or `R49b`.
fn is_patch_number(word: &str) -> bool {
    let Some(rest) = word.strip_prefix(['R', 'K']) else { return false };
    let digits = rest.trim_suffix('b');
    (2..=3).contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns true if `line` cites a source location, such as `raft/src/raft.rs:64`, that appears to be out of date. A
/// citation counts as up to date only if the cited line in `tree` has a `todo!`, a `spawn` call or a test's `run` call.
fn quotes_a_changed_line(line: &str, tree: &Files) -> bool {
    let quoted = |word: &str| {
        let (file, rest) = word.split_once(".rs:")?;
        let number = rest.split(|c: char| !c.is_ascii_digit()).next()?.parse::<usize>().ok()?;
        let text = String::from_utf8_lossy(tree.get(&format!("{file}.rs"))?);
        Some(text.lines().nth(number.checked_sub(1)?).unwrap_or_default().to_owned())
    };
    let words = line.split(|c: char| !(c.is_ascii_alphanumeric() || "/._:".contains(c)));
    let expected = ["todo!(", "spawn(", ".run(", ".run_kv("];
    words.filter_map(quoted).any(|line| !expected.iter().any(|what| line.contains(what)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use labworkspace::fixtures::files;

    #[test]
    fn staff_only_content_is_detected() {
        let found = remnants(&files([
            ("raft/Cargo.toml", "description = \"the reference solution\"\n"),
            ("raft/src/lib.rs", "fn f() { todo!(\"Part 3A\") }\nfn g() {}\n"),
            ("book/en/src/staff/index.md", ""),
            ("book/en/src/index.md", "[For staff](staff/index.md)\n"),
            (
                "book/en/src/hunts.md",
                "| no leader | R02, K201 |\npatch -p1 < raft/mutants/wrong/x\n",
            ),
            ("README.md", "  raft/src/lib.rs:1: Part 3A\n  raft/src/lib.rs:2: Part 3A\n"),
        ]));
        let expected = [
            "book/en/src/staff/index.md is a staff-only page",
            "README.md:2 quotes a line that has changed: raft/src/lib.rs:2: Part 3A",
            "book/en/src/hunts.md:1 mentions a mutant ID: | no leader | R02, K201 |",
            "book/en/src/hunts.md:2 refers to a staff-only file: patch -p1 < raft/mutants/wrong/x",
            "book/en/src/index.md:1 refers to a staff-only file: [For staff](staff/index.md)",
            "raft/Cargo.toml:1 mentions the solution: description = \"the reference solution\"",
        ];
        assert_eq!(found, expected);
    }
}
