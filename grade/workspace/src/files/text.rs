//! Reads user-supplied text files, whatever their encoding and line endings.

use std::fmt::Display;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

use anyhow::{Context as _, Error, Result, ensure};

/// The maximum size of a text file, in bytes. A gradebook with 5,000 students and 200 assignments is about a third of
/// this size.
pub const MAX_BYTES: usize = 16 << 20;

/// The maximum number of characters of user input to quote in a message.
const EXCERPT: usize = 100;

pub struct Decoded {
    pub text: String,
    /// The name of the encoding, if it had to be guessed.
    pub guess: Option<&'static str>,
}

/// Reads a text file, normalizing line endings to `\n` and blanking out Markdown code fence lines.
pub fn read(file: &Path) -> Result<String> {
    let name = file.display();
    let mut bytes = Vec::new();
    // Limit the read itself, because the size of a pipe is not known in advance.
    let read =
        File::open(file).and_then(|file| file.take(MAX_BYTES as u64 + 1).read_to_end(&mut bytes));
    ensure!(
        read.with_context(|| name.to_string())? <= MAX_BYTES,
        "{name} is larger than {} MiB",
        MAX_BYTES >> 20
    );
    let is_office = bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(b"\xd0\xcf\x11\xe0");
    ensure!(!is_office, "{name} is a workbook or office document; save it as CSV or plain text");
    let Decoded { mut text, guess } = decode(&bytes);
    if let Some(guess) = guess {
        eprintln!("{name} is not UTF-8; reading it as {guess}");
    }
    drop(bytes);
    for end in ["\r\r\n", "\r\n", "\r"] {
        text = text.replace(end, "\n");
    }
    if text.contains("```") {
        let lines = text.split_inclusive('\n');
        text = lines.map(|line| if line.starts_with("```") { "\n" } else { line }).collect();
    }
    Ok(text)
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

/// Decodes text. Recognizes UTF-8 and UTF-16, with or without a byte order mark, and otherwise guesses the encoding.
pub fn decode(bytes: &[u8]) -> Decoded {
    let utf16 = |unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(unit).collect();
        String::from_utf16_lossy(&units)
    };
    let text = match (bytes, str::from_utf8(bytes)) {
        ([0xff, 0xfe, ..] | [1..=0xff, 0, ..], _) => utf16(u16::from_le_bytes),
        ([0xfe, 0xff, ..] | [0, 1..=0xff, ..], _) => utf16(u16::from_be_bytes),
        (_, Ok(text)) => text.to_owned(),
        ([0xef, 0xbb, 0xbf, ..], _) => String::from_utf8_lossy(bytes).into_owned(),
        _ => return guessed(bytes),
    };
    // Concatenated files can also have byte order marks in the middle.
    Decoded { text: text.replace('\u{feff}', ""), guess: None }
}

#[cfg(feature = "formats")]
fn guessed(bytes: &[u8]) -> Decoded {
    use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};

    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    // Stop 64 KiB after the first non-ASCII byte: more input takes seconds and does not improve the guess.
    let start = encoding_rs::Encoding::ascii_valid_up_to(bytes);
    let end = bytes.len().min(start + (1 << 16));
    detector.feed(&bytes[..end], end == bytes.len());
    let encoding: &encoding_rs::Encoding = detector.guess(None, Utf8Detection::Deny);
    Decoded { text: encoding.decode(bytes).0.into_owned(), guess: Some(encoding.name()) }
}

#[cfg(not(feature = "formats"))]
fn guessed(bytes: &[u8]) -> Decoded {
    Decoded { text: bytes.iter().copied().map(char::from).collect(), guess: Some("ISO-8859-1") }
}

/// Applies NFKC normalization. This replaces full-width letters, no-break spaces and the like with their plain forms,
/// and composes accented letters, which macOS decomposes in file names.
pub fn normalized(text: &str) -> String {
    #[cfg(feature = "formats")]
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
