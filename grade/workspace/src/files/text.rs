//! Reads and normalizes user-supplied text.

use std::fmt::Display;
use std::path::Path;

use anyhow::{Context as _, Error, Result, anyhow, ensure};

/// The maximum size of a text file, in bytes. A gradebook with 5,000 students and 200 assignments is about a third of
/// this size.
pub const MAX_BYTES: usize = 16 << 20;

/// The maximum number of characters of user input to quote in a message.
const EXCERPT: usize = 100;

/// Reads a settings file, such as `grade.toml`. The result is [`tidied`].
pub fn read(file: &Path) -> Result<String> {
    decode(&bytes(file)?).with_context(|| file.display().to_string())
}

/// Decodes a settings file, which is UTF-8 or has a byte order mark. The result is [`tidied`].
pub fn decode(bytes: &[u8]) -> Result<String> {
    Ok(tidied(&labbase::decode(bytes.to_vec())?))
}

/// Reads a text file without decoding it.
pub fn bytes(file: &Path) -> Result<Vec<u8>> {
    let name = file.display();
    let bytes =
        labbase::read_within(file, MAX_BYTES >> 20).map_err(|error| anyhow!("{name}: {error}"))?;
    let is_office = bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"\xd0\xcf\x11\xe0");
    ensure!(!is_office, "{name} is a workbook or office document; save it as CSV or plain text");
    Ok(bytes)
}

/// Normalizes line endings to `\n`, blanks out Markdown code fences, and removes byte order marks, which concatenated
/// files also have in the middle.
pub fn tidied(text: &str) -> String {
    let mut text = text.replace('\u{feff}', "");
    for end in ["\r\r\n", "\r\n", "\r"] {
        text = text.replace(end, "\n");
    }
    text.split_inclusive('\n')
        .map(|line| if line.starts_with("```") { "\n" } else { line })
        .collect()
}

/// Truncates `text` for quoting in a message.
pub fn excerpt(text: &str) -> String {
    clip(text, EXCERPT, "…")
}

/// Shortens a parser error, which would otherwise quote the offending line and value in full.
pub fn brief(error: impl Display) -> Error {
    /// The maximum number of characters per line. This is enough for an error to list all valid keys of a table.
    const LINE: usize = 500;
    const LINES: usize = 10;
    let lines: Vec<String> =
        error.to_string().lines().take(LINES).map(|line| clip(line, LINE, "…")).collect();
    Error::msg(lines.join("\n"))
}

/// Truncates `text` to `longest` characters, and appends `mark` if anything was cut off.
pub fn clip(text: &str, longest: usize, mark: &str) -> String {
    match text.char_indices().nth(longest) {
        Some((end, _)) => format!("{}{mark}", &text[..end]),
        None => text.to_owned(),
    }
}

/// Applies NFKC normalization. This replaces full-width letters, no-break spaces and the like with their plain forms,
/// and composes accented letters, which macOS decomposes in file names.
pub fn normalized(text: &str) -> String {
    #[cfg(feature = "unicode")]
    if !text.is_ascii() {
        return unicode_normalization::UnicodeNormalization::nfkc(text).collect();
    }
    text.to_owned()
}

/// Returns the letters and digits of a name in lower case, so that `Extra days` equals `extra_days`.
pub fn key(name: &str) -> String {
    normalized(name).to_lowercase().chars().filter(|c| c.is_alphanumeric()).collect()
}

pub fn counted(count: u64, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}
