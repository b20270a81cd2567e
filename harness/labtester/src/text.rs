//! Formatting of times, commands and server lists for reports and logs.

use labgob::Bytes;
pub use labworld::text::{at, list, seconds, span};

/// Formats a test command, abbreviating it if it is long.
pub fn command(bytes: &Bytes) -> String {
    const SHOWN: usize = 16;
    if let Some(description) = crate::applied::as_own_entry(bytes) {
        return description.to_owned();
    }
    let text = bytes[..bytes.len().min(SHOWN)].escape_ascii();
    let more = if bytes.len() > SHOWN { "..." } else { "" };
    format!("\"{text}{more}\"")
}
