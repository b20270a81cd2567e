//! How reports write times, names, lists and long texts.

use crate::model::Micros;

/// The topic of the events whose text is the name of a client or track that a failure is about.
pub const SUBJECT: &str = "subject";

/// Formats a time as `3.210 s`. Like the log, it cuts off further digits.
pub fn seconds(time: Micros) -> String {
    format!("{}.{:03} s", time / 1_000_000, time / 1000 % 1000)
}

/// Returns `true` if this is the name of a client, such as `C3`.
#[inline]
pub fn is_client(name: &str) -> bool {
    name.strip_prefix('C').is_some_and(|n| n.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Formats items as `S0, S2 and S4`.
pub fn list(items: impl IntoIterator<Item: ToString>) -> String {
    let mut names: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    let last = names.pop().unwrap_or_default();
    if names.is_empty() { last } else { format!("{} and {last}", names.join(", ")) }
}

/// Replaces whatever follows the first `longest` characters with `...`.
pub fn clip(text: &str, longest: usize) -> String {
    match text.char_indices().nth(longest) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

/// Escapes text for XML or HTML, and drops the control characters that XML forbids.
pub fn xml_escaped(text: &str) -> String {
    let mut escaped = String::new();
    for c in text.chars() {
        match c {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\r' => escaped.push_str("&#13;"),
            '\t' | '\n' | ' '..='\u{fffd}' | '\u{10000}'.. => escaped.push(c),
            _forbidden => {}
        }
    }
    escaped
}
