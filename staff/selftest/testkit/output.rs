//! What a command printed, and the failure report in it.

use std::process;

/// What a command printed, with standard error merged into standard output.
pub struct Output(pub String);

impl Output {
    /// Asserts that the output contains these words, wherever its lines are wrapped.
    #[track_caller]
    pub fn has(&self, words: &str) -> &Output {
        assert!(self.count(words) > 0, "expected `{words}` in:\n{}", self.0);
        self
    }

    #[track_caller]
    pub fn lacks(&self, words: &str) -> &Output {
        assert!(self.count(words) == 0, "unexpected `{words}` in:\n{}", self.0);
        self
    }

    pub fn count(&self, words: &str) -> usize {
        crate::words(&self.0).matches(words).count()
    }

    /// Returns the text after the last such label of a report, such as the command after `rerun`.
    #[track_caller]
    pub fn field(&self, label: &str) -> String {
        let text = self.0.replace("\\\n", " ");
        let label = format!("{label:<11}");
        let found = text.lines().rev().find_map(|line| line.trim_start().strip_prefix(&label));
        found.unwrap_or_else(|| panic!("no `{label}` in:\n{text}")).to_owned()
    }
}

pub fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Returns a process's standard output, followed by its standard error.
pub fn printed(output: process::Output) -> String {
    text(&[output.stdout, output.stderr].concat())
}

/// Returns the words of a text, with one space between them.
pub fn words(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the report that a failing test printed, from its title to the `rerun` line.
pub fn report(output: &process::Output) -> String {
    let printed = String::from_utf8_lossy(&output.stdout);
    let lines: Vec<&str> = printed.lines().collect();
    let end = lines.iter().position(|line| line.trim_start().starts_with("rerun "));
    let end = end.unwrap_or_else(|| panic!("no report in:\n{printed}"));
    let start = lines[..end].iter().rposition(|line| !line.starts_with(' ')).unwrap();
    // A long command continues on further lines.
    let end = end + lines[end..].iter().take_while(|line| line.ends_with('\\')).count();
    lines[start..=end].join("\n")
}

/// Joins the lines of each part of a report.
pub fn unwrapped(report: &str) -> String {
    report.replace(&format!(" \\\n{:13}", ""), " ").replace(&format!("\n{:13}", ""), " ")
}
