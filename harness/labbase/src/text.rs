//! Reads text files that users may have edited, and decodes them without guessing.

use std::borrow::Cow;
use std::fs::File;
use std::hint::black_box;
use std::io::{self, Read as _};
use std::path::Path;

/// The maximum file size, in MiB. The JSON for the longest runs is about a fifth of this.
pub const MAX_FILE_MIB: usize = 512;

/// The approximate memory needed to parse one line of a file, in bytes. It is used to reject files that would not fit.
const MEMORY_PER_LINE: usize = 512;

/// The number of bytes that an excerpt keeps from the start of a long text. It keeps half as many from the end.
const EXCERPT: usize = 160;

/// Reads a text file, removing any byte order mark and normalizing line endings to `\n`.
///
/// # Errors
///
/// Returns an error if the file cannot be read or [decoded](decode), exceeds [`MAX_FILE_MIB`], or does not fit in memory.
pub fn read_text(path: &Path) -> io::Result<String> {
    read_text_within(path, MAX_FILE_MIB)
}

/// Like [`read_text`], but with a size limit of `mib` MiB.
///
/// # Errors
///
/// Fails in the same cases as [`read_text`].
pub fn read_text_within(path: &Path, mib: usize) -> io::Result<String> {
    let bytes = read_within(path, mib)?;
    // Converting the encoding or the line endings copies the text, and may make it larger.
    ensure_memory(bytes.len().saturating_mul(4))?;
    let mut text = decode(bytes)?;
    if text.contains('\r') {
        text = text.replace("\r\n", "\n");
        text = text.replace('\r', "\n");
    }
    ensure_memory(text.lines().count().saturating_mul(MEMORY_PER_LINE))?;
    Ok(text)
}

/// Reads a file without decoding it.
///
/// # Errors
///
/// Returns an error if the file cannot be read, or is larger than `mib` MiB.
pub fn read_within(path: &Path, mib: usize) -> io::Result<Vec<u8>> {
    let most = (mib as u64).saturating_mul(1 << 20);
    let file = File::open(path)?;
    let size = file.metadata()?.len();
    let mut bytes = Vec::new();
    // Limit the read as well as checking the size, because a pipe or a device reports no size and may never end.
    if size <= most {
        file.take(most.saturating_add(1)).read_to_end(&mut bytes)?;
    }
    if size.max(bytes.len() as u64) > most {
        let message = format!("the file is larger than {mib} MiB");
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
    }
    bytes.shrink_to_fit();
    Ok(bytes)
}

/// Checks that this process can allocate another `bytes` bytes. This lets the caller report an error, whereas a failed
/// allocation would abort the process.
///
/// # Errors
///
/// Returns an error if the memory is not available, for example because of `ulimit -v`.
#[doc(hidden)]
pub fn ensure_memory(bytes: usize) -> io::Result<()> {
    let mut probe = Vec::<u8>::new();
    let reserved = probe.try_reserve_exact(bytes);
    black_box(&probe);
    reserved.map_err(|_| {
        let mib = bytes.div_ceil(1 << 20);
        let message = format!("cannot allocate about {mib} MiB of memory");
        io::Error::new(io::ErrorKind::OutOfMemory, message)
    })
}

/// Makes text from a file safe to quote in a message. Long text is shortened to its start and end, and control
/// characters other than tabs are replaced with `?`.
///
/// `text` may also be a whole error message that contains a quotation from a file.
pub fn excerpt(text: &str) -> String {
    let shown = if text.chars().nth(2 * EXCERPT).is_some() {
        let start = &text[..text.floor_char_boundary(EXCERPT)];
        let end = &text[text.ceil_char_boundary(text.len() - EXCERPT / 2)..];
        Cow::Owned(format!("{start} ... {end}"))
    } else {
        Cow::Borrowed(text)
    };
    shown.replace(|c: char| c.is_control() && c != '\t', "?")
}

/// Decodes UTF-8, or UTF-16 with a byte order mark, which `>` writes in Windows PowerShell. Removes the mark.
///
/// # Errors
///
/// Returns an error for any other encoding, since a guess could change a name or a value.
pub fn decode(bytes: Vec<u8>) -> io::Result<String> {
    let text = match bytes[..] {
        [0xff, 0xfe, ..] => String::from_utf16le(&bytes).ok(),
        [0xfe, 0xff, ..] => String::from_utf16be(&bytes).ok(),
        // UTF-16 without a mark would pass for UTF-8.
        [0, ..] | [_, 0, ..] => None,
        _ => String::from_utf8(bytes).ok(),
    };
    let message = "the file is not UTF-8; save it as UTF-8";
    let mut text = text.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, message))?;
    text.drain(..text.len() - text.trim_start_matches('\u{feff}').len());
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_utf_8_needs_no_byte_order_mark() {
        let marked = "\u{feff}seed é";
        for text in ["seed é", marked] {
            assert_eq!(decode(text.into()).unwrap(), "seed é");
        }
        for bytes in [u16::to_le_bytes, u16::to_be_bytes] {
            let utf16 = |text: &str| decode(text.encode_utf16().flat_map(bytes).collect());
            assert_eq!(utf16(marked).unwrap(), "seed é");
            assert!(utf16("seed").is_err());
        }
        assert!(decode(b"seed \xe9".to_vec()).is_err(), "Latin-1");
        assert!(decode(b"\xff\xfes\0e".to_vec()).is_err(), "half a character");
    }

    #[test]
    fn a_file_without_an_end_is_refused() {
        let error = read_text_within(Path::new("/dev/zero"), 1).unwrap_err();
        assert_eq!(error.to_string(), "the file is larger than 1 MiB");
    }

    #[test]
    fn an_excerpt_keeps_both_ends() {
        assert_eq!(excerpt("a\x1b b"), "a? b");
        let short = excerpt(&format!("line 7: {} at column 9", "é".repeat(9000)));
        assert!(short.len() < 250 && short.starts_with("line 7: é") && short.ends_with("column 9"));
    }
}
