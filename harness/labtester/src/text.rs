//! Formatting of times, commands and server lists for reports and logs.

use labgob::Bytes;
pub use labworld::text::{at, list, seconds, span};

/// Formats a test command. A long one is abbreviated, and shown with its size.
pub fn command(bytes: &Bytes) -> String {
    const SHOWN: usize = 16;
    if let Some(description) = crate::applied::as_own_entry(bytes) {
        return description.to_owned();
    }
    let text = bytes[..bytes.len().min(SHOWN)].escape_ascii();
    match bytes.len() {
        ..=SHOWN => format!("\"{text}\""),
        size => format!("\"{text}...\" ({size} bytes)"),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_abbreviated_command_shows_its_size() {
        let shown = [16, 17].map(|size| super::command(&vec![b'x'; size].into()));
        assert_eq!(shown, [r#""xxxxxxxxxxxxxxxx""#, r#""xxxxxxxxxxxxxxxx..." (17 bytes)"#]);
    }
}
