//! Checks that quoted code is in the file that the block names.

use std::fs;

use labbase::Root;

use crate::block::{blocks, pages_and_documents};

/// Returns the quotations that differ from their source.
pub(crate) fn check(root: &Root) -> Vec<String> {
    let mut problems = Vec::new();
    for page in pages_and_documents(root) {
        for block in blocks(&page.text) {
            let Some(file) = block.value("from") else { continue };
            let problem = match fs::read_to_string(root.join(file)) {
                Err(error) => format!("{file}: {error}"),
                Ok(source) => match missing(&block.text, &source) {
                    Some(lines) => format!("not in {file}: {lines}"),
                    None => continue,
                },
            };
            problems.push(format!("{}:{}: {problem}", page.path, block.line));
        }
    }
    problems
}

/// Returns the first part of a quotation that the source does not contain after the previous parts. Parts are separated
/// by empty lines. Indentation, doc comments and the opening brace of a body are ignored.
///
/// A quotation may instead list signatures, each on one line that ends with `;`.
fn missing(quotation: &str, source: &str) -> Option<String> {
    if quotation.lines().all(|line| line.starts_with("pub fn ") && line.ends_with(';')) {
        // Undo rustfmt's wrapping of long signatures.
        let compact = |code: &str| code.split_whitespace().collect::<String>().replace(",)", ")");
        let source = compact(source);
        let is_defined = |line: &str| source.contains(&(compact(line.trim_end_matches(';')) + "{"));
        return quotation.lines().find(|line| !is_defined(line)).map(str::to_owned);
    }

    let plain = |line: &str| line.trim().trim_end_matches('{').trim_end().to_owned();
    let is_code = |line: &String| !line.is_empty() && !line.starts_with("///");
    let source: Vec<String> = source.lines().map(plain).filter(is_code).collect();
    let quotation: Vec<String> = quotation.lines().map(plain).collect();
    let mut from = 0;
    for piece in quotation.split(String::is_empty).filter(|piece| !piece.is_empty()) {
        let found = (from..=source.len()).find(|&at| source[at..].starts_with(piece));
        match found {
            Some(at) => from = at + piece.len(),
            None => return Some(piece.join(" / ")),
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_must_match_in_full_however_it_is_wrapped() {
        let source = "pub fn a(\n    n: u8,\n) -> u8 {\n    n\n}\npub fn b() {}\n";
        assert_eq!(missing("pub fn a(n: u8) -> u8;\npub fn b();\n", source), None);
        for outdated in ["pub fn a(n: u8);", "pub fn a(n: u16) -> u8;", "pub fn c();"] {
            assert_eq!(missing(outdated, source), Some(outdated.into()));
        }
    }

    #[test]
    fn parts_must_be_in_order() {
        let source = "a {\n    /// It is b.\n    b\n\nc\nd\n";
        assert_eq!(missing("a\n  b\n", source), None);
        assert_eq!(missing("b\n\nd\n", source), None);
        assert_eq!(missing("a\nc\n", source), Some("a / c".into()));
        assert_eq!(missing("d\n\na\n", source), Some("a".into()));
    }
}
