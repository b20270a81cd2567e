//! Splits a person's or a file's name into words that compare equal however they were typed.

use deunicode::deunicode;

use crate::files::text::{key, normalized};

/// A number with at most this many digits is that of a lab, a section or a version.
pub(crate) const SHORT: usize = 2;

/// A number, a word in lower-case ASCII, or one character of a script that is written without spaces.
pub(crate) struct Word {
    pub(crate) text: String,
    /// No space or punctuation separates this word from the previous one, as in `lab3` and `MaraQuill`.
    pub(crate) is_glued: bool,
}

impl Word {
    /// Returns `true` for a short number that stands apart, such as the `2` of `ada_2` and of `ada (2)`.
    pub(crate) fn is_version(&self) -> bool {
        !self.is_glued && is_short(&self.text)
    }
}

pub(crate) fn words(name: &str) -> Vec<Word> {
    let chars: Vec<char> = normalized(name).chars().collect();
    let continues = |a: &char, b: &char| {
        [a, b].iter().all(|c| c.is_alphanumeric() && !is_ideograph(**c))
            && a.is_ascii_digit() == b.is_ascii_digit()
            && !(a.is_lowercase() && b.is_uppercase())
    };
    let (mut words, mut is_glued) = (Vec::new(), false);
    for run in chars.chunk_by(continues) {
        let mut text = String::from_iter(run);
        if !text.is_ascii() && !is_ideograph(run[0]) {
            text = deunicode(&text).replace(|c: char| !c.is_alphanumeric(), "");
        }
        if run[0].is_alphanumeric() && !text.is_empty() {
            words.push(Word { text: text.to_ascii_lowercase(), is_glued });
        }
        is_glued = run[0].is_alphanumeric() && !words.is_empty();
    }
    words
}

/// Concatenates words, but keeps numbers apart, so that a date does not become a student number.
pub(crate) fn joined(words: &[Word]) -> String {
    let is_digit = |c: char| c.is_ascii_digit();
    let mut text = String::new();
    for word in words {
        if word.text.starts_with(is_digit) && text.ends_with(is_digit) {
            text.push('-');
        }
        text.push_str(&word.text);
    }
    text
}

pub(crate) fn spelling(name: &str) -> String {
    joined(&words(name))
}

/// Returns what the names of a submission's versions and folders have in common.
pub(crate) fn without_digits(name: &str) -> String {
    name.replace(|c: char| c.is_ascii_digit() || c == '~', "")
}

pub(crate) fn is_short(phrase: &str) -> bool {
    !phrase.contains(char::is_alphabetic) && phrase.len() <= SHORT
}

/// Also `true` for kana and hangul.
pub(crate) fn is_ideograph(c: char) -> bool {
    c >= '\u{2e80}'
}

/// Drops case, accents, punctuation and leading zeros, unless nothing would be left.
pub(crate) fn loose(name: &str) -> String {
    let key = spelling(&key(name));
    Some(key.trim_start_matches('0')).filter(|key| !key.is_empty()).unwrap_or(name).to_owned()
}
