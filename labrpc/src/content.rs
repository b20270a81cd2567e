//! Renders a message as text for observers. The format is JSON, with printable byte strings shown as strings.
//!
//! Messages are rendered only after a call to [`Network::show_contents`](crate::Network::show_contents).

mod names;

use std::io::{self, Write};
use std::sync::Arc;

use serde::Serialize;
use serde_json::Serializer;
use serde_json::ser::{CharEscape, CompactFormatter, Formatter};

use self::names::Named;

/// Maximum length of a rendered message, in bytes. Longer output is truncated, which makes it invalid JSON.
const LONGEST: usize = 4096;

/// Maximum number of bytes shown for each string or byte string in a message.
const LONGEST_STRING: usize = 64;

pub(crate) fn show<T: Serialize>(value: &T) -> Arc<str> {
    let mut text = Text(Vec::new());
    let mut serializer = Serializer::with_formatter(&mut text, Short::default());
    // This fails only if the text is too long, or for maps with keys that JSON does not support.
    let whole = Named(value).serialize(&mut serializer).is_ok();
    let mut text = String::from_utf8_lossy_owned(text.0);
    if !whole {
        text.push_str(" ...");
    }
    text.into()
}

/// A writer that fails when the text gets too long.
struct Text(Vec<u8>);

impl Write for Text {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.0.len() + bytes.len() > LONGEST {
            return Err(io::Error::other("long enough"));
        }
        self.0.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A formatter for compact JSON, which truncates long strings.
#[derive(Default)]
struct Short {
    /// Length of the current string so far, in bytes.
    string: usize,
}

impl Formatter for Short {
    fn begin_string<W: ?Sized + Write>(&mut self, writer: &mut W) -> io::Result<()> {
        self.string = 0;
        writer.write_all(b"\"")
    }

    fn write_string_fragment<W: ?Sized + Write>(
        &mut self,
        writer: &mut W,
        fragment: &str,
    ) -> io::Result<()> {
        let Some(left) = LONGEST_STRING.checked_sub(self.string) else { return Ok(()) };
        self.string += fragment.len();
        if fragment.len() <= left {
            return writer.write_all(fragment.as_bytes());
        }
        let shown = &fragment[..fragment.floor_char_boundary(left)];
        write!(writer, "{shown}...")
    }

    fn write_char_escape<W: ?Sized + Write>(
        &mut self,
        writer: &mut W,
        escape: CharEscape,
    ) -> io::Result<()> {
        if self.string > LONGEST_STRING {
            return Ok(());
        }
        CompactFormatter.write_char_escape(writer, escape)
    }

    fn write_byte_array<W: ?Sized + Write>(
        &mut self,
        writer: &mut W,
        bytes: &[u8],
    ) -> io::Result<()> {
        let shown = &bytes[..bytes.len().min(LONGEST_STRING)];
        let printable = |byte: &u8| matches!(byte, b' '..=b'~') && !matches!(byte, b'"' | b'\\');
        if !shown.iter().all(printable) {
            return write!(writer, "\"({} bytes)\"", bytes.len());
        }
        writer.write_all(b"\"")?;
        writer.write_all(shown)?;
        if shown.len() < bytes.len() {
            write!(writer, "... ({} bytes)", bytes.len())?;
        }
        writer.write_all(b"\"")
    }
}

#[cfg(test)]
mod tests {
    use labgob::Bytes;

    use super::*;

    #[derive(Serialize)]
    struct Append {
        term: u64,
        entries: Vec<(u64, Bytes)>,
    }

    fn append(command: Vec<u8>) -> Append {
        Append { term: 3, entries: vec![(2, Bytes::from(command))] }
    }

    #[test]
    fn bytes_are_text_where_they_are_text() {
        assert_eq!(&*show(&append(b"put x".into())), r#"{"term":3,"entries":[[2,"put x"]]}"#);
        assert_eq!(&*show(&append(vec![0, 1])), r#"{"term":3,"entries":[[2,"(2 bytes)"]]}"#);
    }

    #[test]
    fn a_unit_struct_keeps_its_name() {
        #[derive(Serialize)]
        struct WrongGroup;
        #[derive(Serialize)]
        struct Reply {
            error: Option<WrongGroup>,
        }
        assert_eq!(&*show(&Err::<(), _>(WrongGroup)), r#"{"Err":"WrongGroup"}"#);
        assert_eq!(&*show(&Ok::<_, WrongGroup>(())), r#"{"Ok":"()"}"#);
        assert_eq!(&*show(&Reply { error: Some(WrongGroup) }), r#"{"error":"WrongGroup"}"#);
        assert_eq!(&*show(&Reply { error: None }), r#"{"error":null}"#);
    }

    #[test]
    fn long_contents_are_truncated() {
        let text = show(&append(vec![b'.'; 1000]));
        assert!(text.ends_with(r#"... (1000 bytes)"]]}"#) && text.len() < 150, "{text}");
        let text = show(&"é".repeat(100));
        assert!(text.ends_with(r#"...""#) && text.len() < 100, "{text}");
        assert!(show(&"\"a".repeat(100)).ends_with(r#"...""#));
        let text = show(&vec![7_u64; 10_000]);
        assert!(text.ends_with(" ...") && text.len() <= LONGEST + 4, "{}", text.len());
    }
}
