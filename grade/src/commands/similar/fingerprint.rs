//! Fingerprints source code by winnowing (Schleimer, Wilkerson and Aiken, SIGMOD 2003).
//!
//! Any two files that share `LENGTH + WINDOW - 1` consecutive tokens are guaranteed to share a fingerprint.

use std::hash::{DefaultHasher, Hasher as _};

use proc_macro2::{Delimiter, TokenStream, TokenTree};

use crate::submission::scan;

/// The number of tokens in a passage, the unit that is hashed. This is about three lines of code.
const LENGTH: usize = 30;

/// The size of the winnowing window. Of any `WINDOW` consecutive passages, at least one is selected as a fingerprint.
const WINDOW: usize = 12;

/// Keywords and standard names, which a student cannot rename. All other identifiers are treated as the same token, so
/// that renaming does not hide copying.
const KEYWORDS: [&str; 27] = [
    "Err", "None", "Ok", "Some", "as", "break", "const", "continue", "else", "enum", "false", "fn",
    "for", "if", "impl", "in", "let", "loop", "match", "move", "mut", "return", "self", "struct",
    "true", "use", "while",
];

/// A sequence of `LENGTH` consecutive tokens in a source file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Passage {
    pub(super) hash: u64,
    /// The first and last line numbers (1-based).
    pub(super) lines: (usize, usize),
}

/// Returns all overlapping passages of a file, one starting at each token. The result is empty if the file cannot be
/// tokenized as Rust.
pub(super) fn passages(source: &[u8]) -> Vec<Passage> {
    let mut tokens = Vec::new();
    normalize(scan::tokens(source).unwrap_or_default(), &mut tokens);
    let (kinds, lines): (Vec<u8>, Vec<usize>) = tokens.into_iter().unzip();
    let passage = |(kinds, lines): (&[u8], &[usize])| {
        let mut hasher = DefaultHasher::new();
        hasher.write(kinds);
        Passage { hash: hasher.finish(), lines: (lines[0], lines[LENGTH - 1]) }
    };
    kinds.windows(LENGTH).zip(lines.windows(LENGTH)).map(passage).collect()
}

/// Selects a file's fingerprints: the passage with the smallest hash in each window.
pub(super) fn winnow(passages: &[Passage]) -> Vec<Passage> {
    let smallest = |window: &[Passage]| window.iter().copied().min_by_key(|passage| passage.hash);
    let mut prints: Vec<Passage> = passages.windows(WINDOW).filter_map(smallest).collect();
    prints.dedup();
    prints
}

/// Appends the kind and line number of each token in `stream` to `tokens`. Skips attributes, including doc comments.
/// Also skips commas, because formatters add and remove them.
fn normalize(stream: TokenStream, tokens: &mut Vec<(u8, usize)>) {
    let mut stream = stream.into_iter();
    while let Some(token) = stream.next() {
        let line = token.span().start().line;
        match token {
            TokenTree::Punct(punct) => match punct.as_char() {
                '#' => drop(stream.find(|token| matches!(token, TokenTree::Group(_)))),
                ',' => {}
                other => tokens.push((other as u8, line)),
            },
            TokenTree::Ident(ident) => {
                let keyword = (0..).zip(KEYWORDS).find(|(_, keyword)| ident == keyword);
                tokens.push((keyword.map_or(b'x', |(kind, _)| kind), line));
            }
            TokenTree::Literal(_) => tokens.push((b'x', line)),
            TokenTree::Group(group) => {
                tokens
                    .push((if group.delimiter() == Delimiter::Brace { b'{' } else { b'(' }, line));
                normalize(group.stream(), tokens);
                tokens.push((b')', group.span_close().start().line));
            }
        }
    }
}
