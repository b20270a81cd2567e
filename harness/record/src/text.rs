//! Reads text files that people may have edited, in whichever encoding their editor or shell has saved them.

use std::path::Path;
use std::{fs, io};

/// Reads a file as text, without a byte order mark and with `\n` at the end of each line.
///
/// The file may be in UTF-8, in UTF-16 (as `>` in Windows PowerShell writes it), or else in Latin-1.
///
/// # Errors
///
/// If the file cannot be read, or is invalid UTF-16.
pub fn read_text(path: &Path) -> io::Result<String> {
    let text = decode(fs::read(path)?)?;
    Ok(text.trim_start_matches('\u{feff}').replace("\r\n", "\n").replace('\r', "\n"))
}

fn decode(bytes: Vec<u8>) -> io::Result<String> {
    // Without a byte order mark, UTF-16 shows in the first character: these files begin with ASCII.
    let unit = match bytes[..] {
        [0xff, 0xfe, ..] | [1..=0x7f, 0, ..] => u16::from_le_bytes,
        [0xfe, 0xff, ..] | [0, 1..=0x7f, ..] => u16::from_be_bytes,
        _ => {
            let latin_1 = |bytes: &[u8]| bytes.iter().copied().map(char::from).collect();
            return Ok(String::from_utf8(bytes).unwrap_or_else(|error| latin_1(error.as_bytes())));
        }
    };
    let (pairs, rest) = bytes.as_chunks();
    let units: Vec<u16> = pairs.iter().copied().map(unit).collect();
    let text = String::from_utf16(&units).ok().filter(|_| rest.is_empty());
    text.ok_or_else(|| io::Error::new(io::ErrorKind::InvalidData, "it is not valid UTF-16"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usual_encodings_give_the_same_text() {
        for text in ["seed é", "\u{feff}seed é"] {
            assert_eq!(decode(text.into()).unwrap(), text);
            for bytes in [u16::to_le_bytes, u16::to_be_bytes] {
                assert_eq!(decode(text.encode_utf16().flat_map(bytes).collect()).unwrap(), text);
            }
        }
        assert_eq!(decode(b"seed \xe9".to_vec()).unwrap(), "seed é");
        assert!(decode(b"\xff\xfes\0e".to_vec()).is_err(), "half a character");
    }
}
