//! Lays out report text for a terminal: label alignment and line wrapping.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The maximum line length, in characters. Only a single word, such as a path, can exceed it.
pub(crate) const WIDTH: usize = 120;

/// The column in which the text after a label begins.
pub const LABELS: usize = 13;

/// The minimum line width. Narrower lines would leave too little room for the text after a label.
const NARROWEST: usize = 50;

static CHOSEN_WIDTH: AtomicUsize = AtomicUsize::new(WIDTH);

/// Sets the terminal width for all text that this process lays out afterwards.
pub fn set_width(columns: usize) {
    CHOSEN_WIDTH.store(columns.clamp(NARROWEST, WIDTH), Relaxed);
}

/// Returns the current line width: 120 columns, or less if the terminal is narrow.
pub fn width() -> usize {
    CHOSEN_WIDTH.load(Relaxed)
}

/// Returns the number of terminal rows that a text takes. The terminal breaks any line that is too long.
pub fn rows(text: &str) -> usize {
    let columns = |character| match character {
        '\t' => 8,
        // Most characters from here on are East Asian, and twice as wide.
        '\u{2e80}'.. => 2,
        _ => 1,
    };
    text.lines().map(|line| line.chars().map(columns).sum::<usize>().div_ceil(width()).max(1)).sum()
}

/// Escapes control characters, which may appear in a solution's data. A terminal would interpret them, and `grep` would
/// treat the output as binary.
fn printable(text: &str) -> String {
    let mut escaped = String::new();
    for character in text.chars() {
        match character {
            '\n' | '\t' => escaped.push(character),
            _ if character.is_control() => escaped.extend(character.escape_debug()),
            _ => escaped.push(character),
        }
    }
    escaped
}

/// Wraps a line at spaces, and escapes its control characters. Continuation lines are indented by `indent` spaces.
#[must_use]
pub fn wrap(line: &str, indent: usize) -> String {
    let line = printable(line);
    let mut wrapped = String::new();
    let mut column = 0;
    for word in line.split_inclusive(' ') {
        if column > indent && column + word.trim_end().chars().count() > width() {
            wrapped.truncate(wrapped.trim_end().len());
            wrapped.push('\n');
            wrapped.push_str(&" ".repeat(indent));
            column = indent;
        }
        wrapped.push_str(word);
        column += word.chars().count();
    }
    wrapped
}

/// Formats a labelled field of a report, aligning every line of the text with the first.
#[must_use]
pub fn labelled_line(label: &str, text: &str) -> String {
    let lines = text.trim_end().split('\n').enumerate().map(|(number, line)| {
        let label = if number == 0 { label } else { "" };
        // Some texts are already indented to this column, because they are also printed without a label. Avoid
        // indenting them twice.
        let line = line.trim_prefix(&" ".repeat(LABELS));
        let indent = line.len() - line.trim_start().len();
        wrap(&format!("  {label:<10} {line}"), LABELS + indent)
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Formats a shell command. Long commands are wrapped with backslashes, so that they can still be pasted.
#[must_use]
pub fn command_line(label: &str, command: &str) -> String {
    let mut text = format!("  {label:<10}");
    let command = crate::shell::local(command);
    // Do not wrap on Windows, where each shell has its own continuation syntax. Do not wrap a command with quotes
    // either, because a backslash does not continue a line inside quotes.
    if LABELS + command.chars().count() <= width() || cfg!(windows) || command.contains('\'') {
        return format!("{text} {command}");
    }

    let room = width() - " \\".len();
    let mut column = text.len();
    for (number, word) in command.split(' ').enumerate() {
        let length = word.chars().count();
        // Start a new line at `cargo`, to separate the variables from the command.
        if number > 0 && (column + 1 + length > room || word == "cargo") {
            // Reduce the indentation if a long name or path would otherwise overflow the line.
            column = LABELS.min(room.saturating_sub(length)).max(3) - 1;
            text += " \\\n";
            text += &" ".repeat(column);
        }
        text.extend([" ", word]);
        column += 1 + length;
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_text_is_broken_at_spaces() {
        let (long, path) = ("word ".repeat(22), "p".repeat(130));
        let text = labelled_line("observed", &format!("{long}end\n  {path} end"));
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[0], format!("  observed   {}", "word ".repeat(21).trim_end()));
        assert_eq!(lines[1], "             word end");
        assert_eq!(lines[2..], [format!("{:15}{path}", ""), format!("{:15}end", "")]);
    }

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(labelled_line("observed", "a\0\x1b[2Jé\r."), r"  observed   a\0\u{1b}[2Jé\r.");
    }

    #[test]
    fn a_long_command_continues_after_a_backslash() {
        assert_eq!(command_line("rerun", "A=1 cargo test"), "  rerun      A=1 cargo test");
        let name = "n".repeat(94);
        let expected = format!("  rerun      A=1 \\\n             cargo test {name}");
        assert_eq!(command_line("rerun", &format!("A=1 cargo test {name}")), expected);
    }
}
