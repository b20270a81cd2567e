//! Splits a person's or a file's name into words that compare equal however they were typed.

use deunicode::deunicode;

use crate::files::text::normalized;

/// A number, a word in lower-case ASCII, or one character of a script that is written without spaces.
pub(super) struct Word {
    pub(super) text: String,
    /// The number of spaces and punctuation marks before this word: none within `lab3` or `MaraQuill`.
    pub(super) gap: usize,
    pub(super) is_capitalized: bool,
}

impl Word {
    pub(super) fn is_number(&self) -> bool {
        self.text.starts_with(|c: char| c.is_ascii_digit())
    }

    /// Returns `true` if both words are written alike, as the parts of one name would be.
    pub(super) fn resembles(&self, other: &Word) -> bool {
        let is_letters = |word: &Word| word.text.starts_with(|c: char| c.is_ascii_alphabetic());
        is_letters(self) && is_letters(other) && self.is_capitalized == other.is_capitalized
    }
}

pub(super) fn words(name: &str) -> Vec<Word> {
    let chars: Vec<char> = normalized(name).chars().collect();
    let continues = |a: &char, b: &char| {
        [a, b].iter().all(|c| c.is_alphanumeric() && !is_ideograph(**c))
            && a.is_ascii_digit() == b.is_ascii_digit()
            && !(a.is_lowercase() && b.is_uppercase())
    };
    let (mut words, mut gap) = (Vec::new(), 0);
    for run in chars.chunk_by(continues) {
        if !run[0].is_alphanumeric() {
            gap += 1;
            continue;
        }
        let mut text = String::from_iter(run);
        if !text.is_ascii() && !is_ideograph(run[0]) {
            text = deunicode(&text).replace(|c: char| !c.is_alphanumeric(), "");
        }
        text.make_ascii_lowercase();
        if !text.is_empty() {
            words.push(Word { text, gap, is_capitalized: run[0].is_uppercase() });
            gap = 0;
        }
    }
    words
}

/// Concatenates words, but keeps numbers apart, so that a date does not become a student number.
pub(super) fn joined(words: &[Word]) -> String {
    let mut text = String::new();
    for word in words {
        if word.is_number() && text.ends_with(|c: char| c.is_ascii_digit()) {
            text.push('-');
        }
        text.push_str(&word.text);
    }
    text
}

/// Also `true` for kana and hangul.
pub(super) fn is_ideograph(c: char) -> bool {
    c >= '\u{2e80}'
}
