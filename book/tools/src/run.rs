//! Checks that the commands in the book run and print what it shows.
//!
//! Commands that both languages have are run once. Blocks marked `scratch` may apply patches: they run in
//! `target/book-scratch`, to which the workspace is copied again for each page.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use labbase::Root;
use regex::Regex;

use crate::block::{Block, Page, blocks, pages_and_documents};

/// Returns the commands that fail or print something else.
pub(crate) fn check(root: &Root, only: Option<&str>) -> Vec<String> {
    let root = match root.path().canonicalize() {
        Ok(root) => Root::new(root),
        Err(error) => return vec![format!("{}: {error}", root.path().display())],
    };
    let mut problems = Vec::new();
    let mut done = BTreeSet::new();
    let is_chosen = |page: &Page| only.is_none_or(|only| page.path.contains(only));
    for page in pages_and_documents(&root).filter(is_chosen) {
        let mut scratch = None;
        for block in blocks(&page.text).iter().filter(|block| block.has("run")) {
            if !done.insert((page.name.clone(), block.text.clone())) {
                continue;
            }
            let folder = if block.has("scratch") {
                scratch.get_or_insert_with(|| copy(&root)).clone()
            } else {
                Ok(root.path().to_owned())
            };
            let place = format!("{}:{}", page.path, block.line);
            eprintln!("{place}: {}", block.text.lines().next().unwrap_or_default());
            if let Err(problem) = folder.and_then(|folder| run(block, &folder)) {
                problems.push(format!("{place}: {problem}"));
            }
        }
    }
    if let (Some(only), true) = (only, done.is_empty()) {
        problems.push(format!("{only}: no page with this in its path has commands to run"));
    }
    problems
}

/// Copies all files that git does not ignore. Identical files stay, so that the harness is not built for each page.
fn copy(root: &Root) -> Result<PathBuf, String> {
    let to = root.join("target/book-scratch");
    let script = r#"
        set -e
        mkdir -p "$1" && cd "$1"
        find . -path ./target -prune -o ! -type d ! -exec cmp -s {} "$OLDPWD/{}" ';' -exec rm {} +
        find . -mindepth 1 ! -path './target/*' -type d -empty -delete
        cd "$OLDPWD"
        git ls-files -z --cached --others --exclude-standard | tar --null --files-from=- --create |
            tar --extract --touch --skip-old-files --directory "$1"
    "#;
    let status = Command::new("bash")
        .args(["-c", script, "copy"])
        .arg(&to)
        .current_dir(root.path())
        .status()
        .map_err(|error| format!("bash: {error}"))?;
    if status.success() { Ok(to) } else { Err(format!("{} cannot be written", to.display())) }
}

fn run(block: &Block, folder: &Path) -> Result<(), String> {
    if !block.has("console") {
        return match execute(&block.text, folder)? {
            (true, _) => Ok(()),
            (false, output) => Err(format!("it fails:\n{output}")),
        };
    }
    // All commands run even if one of them fails, because the last one may remove a patch.
    let mut problem = None;
    for (command, expected) in commands(&block.text) {
        let (_, output) = execute(&command, folder)?;
        if let Some(line) = missing(&expected, &output) {
            let says = || format!("`{command}` does not print `{line}`, but\n{output}");
            problem.get_or_insert_with(says);
        }
    }
    problem.map_or(Ok(()), Err)
}

/// Runs a script. Returns whether it succeeded, and everything that it printed.
fn execute(script: &str, folder: &Path) -> Result<(bool, String), String> {
    let output = Command::new("bash")
        .args(["-euo", "pipefail", "-c", &format!("exec 2>&1\n{script}")])
        .current_dir(folder)
        .env("CARGO_TERM_COLOR", "never")
        .env("RUST_BACKTRACE", "0")
        .stdin(Stdio::null())
        .output()
        .map_err(|error| format!("bash: {error}"))?;
    Ok((output.status.success(), String::from_utf8_lossy_owned(output.stdout)))
}

/// Returns each command, and the output that is shown for it.
fn commands(text: &str) -> Vec<(String, Vec<String>)> {
    let mut commands: Vec<(String, Vec<String>)> = Vec::new();
    for line in text.lines() {
        if let Some(command) = line.strip_prefix("$ ") {
            commands.push((command.to_owned(), Vec::new()));
        } else if let Some((command, expected)) = commands.last_mut() {
            if command.ends_with('\\') {
                command.push('\n');
                command.push_str(line);
            } else {
                expected.push(line.trim_end().to_owned());
            }
        }
    }
    commands
}

/// Returns the first expected line that is not in the output after the previous ones. Durations are ignored.
fn missing(expected: &[String], output: &str) -> Option<String> {
    let took = Regex::new(r"\d+(\.\d+)? ?s\b").expect("a regular expression");
    let plain = |line: &str| took.replace_all(line.trim_end(), "_ s").into_owned();
    let mut lines = output.lines().map(plain);
    let mut wanted = expected.iter().filter(|line| line.as_str() != "..." && !line.is_empty());
    let mut printed_later = |line: &str| {
        let line = plain(line);
        lines.any(|printed| printed == line)
    };
    wanted.find(|line| !printed_later(line)).cloned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_must_be_in_order() {
        let text = "$ echo a; echo b\na\n...\nb\n$ ls \\\n  -l\n";
        let commands = commands(text);
        assert_eq!(commands[1].0, "ls \\\n  -l");
        assert_eq!(missing(&commands[0].1, "x\na\nb\n"), None);
        assert_eq!(missing(&commands[0].1, "b\na\n"), Some("b".into()));
        assert_eq!(missing(&["ok in 0.21 s".into()], "ok in 13 s\n"), None);
    }

    #[test]
    fn unknown_pages_are_an_error() {
        let root = Root::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
        let problems = check(&root, Some("debugging/indx"));
        assert_eq!(problems, ["debugging/indx: no page with this in its path has commands to run"]);
    }

    #[test]
    fn failing_scripts_are_found() {
        let here = std::env::temp_dir();
        let block = |text: &str| Block { line: 1, words: vec!["sh".into()], text: text.into() };
        assert_eq!(run(&block("true\n"), &here), Ok(()));
        assert!(run(&block("false\ntrue\n"), &here).is_err());
    }
}
