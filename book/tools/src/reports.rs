//! Checks that the samples of reports have the words that the tests print.
//!
//! Titles, rules and hints are string literals of the harness; what was observed differs from run to run.

use std::fs;

use labbase::Root;
use regex::Regex;
use walkdir::WalkDir;

use crate::block::{blocks, labs, pages_and_documents};

/// Shorter literals would fit anything.
const LENGTH: usize = 12;

/// Returns the lines of samples that no test can print.
pub(crate) fn check(root: &Root) -> Vec<String> {
    let literals = literals(root);
    let is_printed = |text: &str| literals.iter().any(|literal| literal.is_match(text));
    let mut problems = Vec::new();
    for page in pages_and_documents(root) {
        for block in blocks(&page.text).into_iter().filter(|block| block.has("report")) {
            let text = unwrapped(&block.text);
            let texts = text.lines().filter_map(fixed);
            for text in texts.filter(|text| !is_printed(text)) {
                problems.push(format!("{}:{}: no test prints: {text}", page.path, block.line));
            }
        }
    }
    problems
}

/// Joins the lines of each part of a report. A further hint becomes a part of its own.
fn unwrapped(report: &str) -> String {
    let indent = format!("\n{:13}", "");
    report.replace(&format!("{indent}check "), "\n  hint       check ").replace(&indent, " ")
}

/// Returns the part of a line that comes from a literal, if there is one.
fn fixed(line: &str) -> Option<&str> {
    let is_title = !line.starts_with([' ', '.', '$']) && !line.is_empty();
    let rule = || line.strip_prefix("  expected   ");
    let hint = || line.strip_prefix("  hint       check ");
    if is_title { Some(line) } else { rule().or_else(hint) }
}

/// Returns what the string literals of the harness and the labs can print.
fn literals(root: &Root) -> Vec<Regex> {
    let literal = Regex::new(r#""((?:[^"\\]|\\.)*)""#).expect("a valid pattern");
    let hole = Regex::new(r"\\\{[^{}]*\\\}").expect("a valid pattern");
    let mut found = Vec::new();
    let folders = labs(root).into_iter().chain(["harness".to_owned()]);
    for entry in folders.flat_map(|folder| WalkDir::new(root.join(folder))).flatten() {
        if entry.path().extension().is_none_or(|kind| kind != "rs") {
            continue;
        }
        let source = fs::read_to_string(entry.path()).unwrap_or_default();
        for line in joined(&source).lines() {
            let texts: Vec<String> =
                literal.captures_iter(line).map(|found| found[1].replace("\\\"", "\"")).collect();
            // One literal may have several hints.
            for text in texts.iter().flat_map(|text| text.split("\\ncheck ")) {
                let pattern = regex::escape(text);
                let words = hole.replace_all(&pattern, "");
                if words.len() >= LENGTH {
                    let pattern = format!("^{}(; .*)?$", hole.replace_all(&pattern, ".*"));
                    found.extend(Regex::new(&pattern));
                }
            }
        }
    }
    found
}

/// Joins the lines of literals that continue on the next line.
fn joined(source: &str) -> String {
    let mut text = String::new();
    for line in source.lines() {
        let line = if text.ends_with('\n') || text.is_empty() { line } else { line.trim_start() };
        match line.strip_suffix('\\') {
            Some(begin) => text.push_str(begin),
            None => text.extend([line, "\n"]),
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_fixed_words_are_compared() {
        assert_eq!(fixed("no leader"), Some("no leader"));
        assert_eq!(fixed("  expected   a leader"), Some("a leader"));
        assert_eq!(fixed("  hint       check timeouts"), Some("timeouts"));
        assert_eq!(fixed("  observed   S0 leads T4"), None);
        let wrapped = "  hint       check a\n             b\n             check c";
        assert_eq!(unwrapped(wrapped), "  hint       check a b\n  hint       check c");
        assert_eq!(joined("a(\"b \\\n    c\")\nd"), "a(\"b c\")\nd\n");
    }
}
