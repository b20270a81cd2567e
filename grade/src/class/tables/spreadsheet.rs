//! Decodes the tables that spreadsheet programs save, and writes CSV files that they will not misinterpret.

use std::path::Path;

use anyhow::{Context as _, Result};
use csv::{Terminator, Writer, WriterBuilder};
use encoding_rs::{Encoding, UTF_8};

use crate::class::grade::rounded;
use crate::files::text;

pub(crate) fn writer() -> Writer<Vec<u8>> {
    WriterBuilder::new().terminator(Terminator::CRLF).from_writer(Vec::new())
}

/// Returns the writer's output as a string, without a byte order mark.
pub(crate) fn text(writer: Writer<Vec<u8>>) -> Result<String> {
    Ok(String::from_utf8(writer.into_inner()?)?)
}

/// Prepends a byte order mark, without which Excel does not read a table as UTF-8.
pub(crate) fn with_mark(table: &str) -> String {
    format!("\u{feff}{table}")
}

pub(crate) fn number(points: Option<f64>) -> String {
    points.map_or_default(|points| rounded(points).to_string())
}

/// Escapes text so that a spreadsheet does not interpret it as a formula. This works even if the spreadsheet trims
/// cells or splits them at `;`.
pub(crate) fn harmless(field: &str) -> String {
    let is_skipped = |c: char| c.is_whitespace() || c.is_control() || c == '"';
    let mut escaped = String::new();
    for piece in field.split_inclusive([';', '\t', '\r', '\n']) {
        // Moodle uses a lone dash to mean "no value", so leave it unescaped.
        if field != "-"
            && piece.trim_start_matches(is_skipped).starts_with(|c| "=+-@＝＋－＠".contains(c))
        {
            escaped.push('\'');
        }
        escaped.push_str(piece);
    }
    escaped
}

/// Reads a table that is UTF-8, has a byte order mark, or is in the `named` encoding.
pub(crate) fn read(file: &Path, named: Option<&'static Encoding>) -> Result<String> {
    decode(&text::bytes(file)?, named).with_context(|| {
        format!(
            "{} is not {} text; save it as \"CSV UTF-8\", or pass its encoding to `grade run`, as in \
             --encoding windows-1252 or --encoding gbk",
            file.display(),
            named.unwrap_or(UTF_8).name()
        )
    })
}

/// Returns the encodings that release 2027.5 and earlier may have chosen for a table or a file name.
pub(crate) fn legacy_encodings() -> impl Iterator<Item = &'static Encoding> {
    const LABELS: &str = "gbk big5 sjis euc-kr euc-jp cp1252 cp1250 cp1251 cp1253 cp1254 cp1255 \
                          cp1256 cp1257 cp1258 windows-874 latin2 latin4 iso-8859-13 cyrillic \
                          arabic greek hebrew koi8-u cp866 utf-16le utf-16be";
    LABELS.split(' ').filter_map(|label| Encoding::for_label(label.as_bytes()))
}

pub(crate) fn decode(bytes: &[u8], named: Option<&'static Encoding>) -> Option<String> {
    // A platform's UTF-8 export may come with a table that staff have saved in the named encoding.
    // UTF-16 without a byte order mark can pass for UTF-8, but then has zeros.
    let encoding =
        named.filter(|_| str::from_utf8(bytes).is_err() || bytes.contains(&0)).unwrap_or(UTF_8);
    let (text, _, is_malformed) = encoding.decode(bytes);
    (!is_malformed && !text.contains('\0')).then(|| text::tidied(&text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_part_of_a_cell_can_become_a_formula() {
        for (text, escaped) in [
            ("=1", "'=1"),
            (" =1", "' =1"),
            ("\t@a", "\t'@a"),
            ("a;=1;\"+2", "a;'=1;'\"+2"),
            ("a\r\n-1", "a\r\n'-1"),
            ("＝1", "'＝1"),
            ("Anne-Marie; ada@1", "Anne-Marie; ada@1"),
        ] {
            assert_eq!(harmless(text), escaped);
        }
    }
}
