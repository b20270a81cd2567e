//! Converts file names to text in a way that keeps distinct names distinct.
//!
//! Archives rarely record the encoding of their file names, and a name is too short to guess its encoding. Bytes that
//! are not valid UTF-8 are therefore escaped, as in `\xD0`. Control characters are escaped too, because the names are
//! printed.

use std::fmt::Write as _;
use std::path::Path;

/// Converts a file system name or path to text.
pub(crate) fn of_file(name: &[u8]) -> String {
    let mut text = String::new();
    for chunk in name.utf8_chunks() {
        for c in chunk.valid().chars() {
            if c.is_control() || c == '\\' {
                escape(c.to_string().as_bytes(), &mut text);
            } else {
                text.push(c);
            }
        }
        escape(chunk.invalid(), &mut text);
    }
    text
}

/// Converts a native relative path to text, with `/` as the separator.
pub(crate) fn of_path(path: &Path) -> String {
    path.iter().map(|name| of_file(name.as_encoded_bytes())).collect::<Vec<_>>().join("/")
}

fn escape(bytes: &[u8], text: &mut String) {
    for byte in bytes {
        let _ = write!(text, "\\x{byte:02X}");
    }
}

/// Converts an archive member's path to text, with a single `/` between components.
///
/// Backslashes are converted to `/`, because some Windows programs use them as separators. The exception is a backslash
/// that appears to be the last byte of a multibyte character, which is possible in Shift JIS, GBK and Big5.
pub(crate) fn of_member(path: &[u8]) -> String {
    let (is_utf8, has_slashes) = (str::from_utf8(path).is_ok(), path.contains(&b'/'));
    let ends_a_character = |at: usize| {
        let is_after_a_lead = !is_utf8 && at > 0 && !path[at - 1].is_ascii();
        is_after_a_lead && (has_slashes || path.get(at + 1) == Some(&b'\\'))
    };
    let slashed = path.iter().enumerate().map(|(at, byte)| match byte {
        b'\\' if !ends_a_character(at) => b'/',
        _ => *byte,
    });
    let text = of_file(&slashed.collect::<Vec<u8>>());
    text.split('/').filter(|name| !["", "."].contains(name)).collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_cannot_imitate_an_escaped_one() {
        assert_eq!(of_file(b"\xd0\xc2 \xb0\n"), r"\xD0\xC2 \xB0\x0A");
        assert_eq!(of_file(r"新\xD0".as_bytes()), r"新\x5CxD0");
    }

    #[test]
    fn a_backslash_separates_names_unless_it_ends_a_character() {
        assert_eq!(of_member(r".\José\raft//src".as_bytes()), "José/raft/src");
        // `é` in code page 437.
        assert_eq!(of_member(b"Jos\x82\\raft\\src"), r"Jos\x82/raft/src");
        // `表示` and `表` in Shift JIS.
        assert_eq!(of_member(b"\x95\x5c\x8e\xa6/raft"), r"\x95\x5C\x8E\xA6/raft");
        assert_eq!(of_member(b"\x95\x5c\\raft"), r"\x95\x5C/raft");
    }
}
