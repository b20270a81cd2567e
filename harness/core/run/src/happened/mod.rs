//! The block `happened` of a report: the few recorded events that concern a failure, in order.
//!
//! Each line quotes the recording. Only the selection is a guess, so a line can be irrelevant, but not false.
//!
//! - [`focus`] finds the servers, clients, operations and tracks that the failure is about.
//! - [`events`] quotes what happened to them, [`calls`] what they sent, and [`waits`] where their tasks wait.
//! - [`content`] shortens messages.

mod calls;
mod content;
mod events;
mod focus;
mod waits;

use labrecord::model::{Micros, Run, seconds};

use self::focus::Focus;

/// One event, in words.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Line {
    at: Micros,
    text: String,
}

/// Returns the lines about the failure of a run, each with its time; `None` if there are none.
pub(crate) fn of(run: &Run) -> Option<String> {
    let focus = Focus::of(run)?;
    let mut lines = events::of(&focus);
    lines.extend(calls::of(&focus));
    lines.extend(waits::of(&focus));
    lines.sort_by_key(|line| line.at);

    let width = seconds(lines.last()?.at).len();
    let mut printed = Vec::new();
    for Line { at, text } in lines {
        let line = format!("{:>width$}  {}", seconds(at), text.replace('\n', " "));
        if !printed.contains(&line) {
            printed.push(line);
        }
    }
    Some(printed.join("\n"))
}

/// Returns the last `count` of these items, in their order.
fn last<T>(count: usize, items: impl DoubleEndedIterator<Item = T>) -> Vec<T> {
    let mut last: Vec<T> = items.rev().take(count).collect();
    last.reverse();
    last
}

#[cfg(test)]
mod tests;
