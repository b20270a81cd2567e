//! Displays a failure report on a terminal. `labrecord` handles the layout.

use console::style;
use labrecord::{RenderOptions, Rendered, labelled_line, words, wrap};

use crate::event::Failed;

/// The maximum number of characters quoted from one line of output.
const LONGEST_PRINTED: usize = 200;

/// Renders the whole report for a failure.
pub fn of(Failed { record, place, replay, .. }: &Failed) -> Rendered {
    record.render(RenderOptions { place: place.as_deref(), replay: replay.as_deref() })
}

/// Quotes the last `count` lines of a run's output.
pub fn quote(printed: &str, count: usize) -> String {
    let mut from_the_end = printed.lines().rev().filter(|line| !line.is_empty());
    let last = from_the_end.by_ref().take(count);
    let mut lines: Vec<String> = last.map(|line| words::clip(line, LONGEST_PRINTED)).collect();
    if from_the_end.next().is_some() {
        lines.push("... (for all lines, add --nocapture to the command below)".to_owned());
    }
    lines.reverse();
    if lines.is_empty() {
        String::new()
    } else {
        labelled_line("printed", &lines.join("\n")) + "\n"
    }
}

/// Returns the heading for a test's report.
pub fn heading(test: &str) -> String {
    format!("\n{}\n", style(wrap(&format!("---- {test} ----"), 0)).bold())
}

/// Colours report text based on its layout: titles start in the first column, and labels in the third.
pub fn paint(lines: &str) -> String {
    let paint =
        |line: &str| match (line.find(|c| c != ' '), line.split_at_checked(labrecord::LABELS)) {
            (Some(0), _) => format!("{}\n", style(line).red().bold()),
            (Some(2), Some((label, text))) => {
                format!("{}{text}\n", style(label).blue().bright().bold())
            }
            _ => format!("{line}\n"),
        };
    lines.lines().map(paint).collect()
}
