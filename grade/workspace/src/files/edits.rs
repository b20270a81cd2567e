//! Decides whether a student has edited a file of the handout. Updates, `grade submit` and `grade points` all ask here.

use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use super::has_extension;

/// Returns `true` if `theirs`, the file at `path` in the lab folder `root`, is the handout's version `ours`.
///
/// What tools do on their own is no edit: line endings, a byte order mark, trailing whitespace, and `cargo fmt`.
pub fn is_unedited(root: &Path, path: &str, theirs: &[u8], ours: &[u8]) -> bool {
    let is_theirs = |ours: &[u8]| theirs == ours || lines(theirs).eq(lines(ours));
    let is_formatted = || rustfmt(root, ours).is_some_and(|ours| is_theirs(&ours));
    is_theirs(ours) || has_extension(path, "rs") && is_formatted()
}

/// Splits `text` into lines, ignoring a byte order mark, trailing whitespace and trailing blank lines.
fn lines(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    let text = text.trim_prefix("\u{feff}".as_bytes());
    text.trim_ascii_end().split(|byte| *byte == b'\n').map(<[u8]>::trim_ascii_end)
}

/// Formats `source` as `cargo fmt` would in `root`. Returns `None` if rustfmt is missing or fails.
fn rustfmt(root: &Path, source: &[u8]) -> Option<Vec<u8>> {
    let mut rustfmt = Command::new("rustfmt");
    rustfmt.arg("--edition=2024").current_dir(root);
    rustfmt.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut rustfmt = rustfmt.spawn().ok()?;
    // This cannot deadlock, because rustfmt reads all of its input before it prints.
    let written = rustfmt.stdin.take()?.write_all(source);
    let output = rustfmt.wait_with_output().ok()?;
    (written.is_ok() && output.status.success()).then_some(output.stdout)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_an_editor_git_or_rustfmt_does_is_not_an_edit() {
        let ours = b"use a::{b};\n\nfn c() {}\n";
        let is_unedited =
            |theirs: &str| is_unedited(Path::new("."), "a.rs", theirs.as_bytes(), ours);
        assert!(is_unedited("use a::{b};\r\n\r\nfn c() {}\r\n"));
        assert!(is_unedited("\u{feff}use a::{b}; \n\t\nfn c() {}"));
        assert!(is_unedited("use a::b;\r\n\r\nfn c() {}\r\n"));
        assert!(!is_unedited("use a::{b};\n\nfn d() {}\n"));
    }
}
