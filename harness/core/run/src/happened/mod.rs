//! The block `happened` of a report: the few recorded events that concern a failure, in order.
//!
//! Each line quotes the recording. Only the selection is a guess, so a line can be irrelevant, but not false.
//!
//! - `focus` finds the servers, clients, operations and tracks that the failure is about.
//! - `events` quotes what happened to them, `calls` what they sent, and `waits` where their tasks wait.
//! - `content` shortens messages.
//! - A [`Kit`] quotes the steps of its protocol.

mod calls;
mod content;
mod events;
mod focus;
pub(crate) mod stop;
mod waits;

use labrecord::model::{Micros, Run, seconds};

pub use self::focus::{Focus, Group};
use crate::Kit;

/// One event, in words.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Line {
    at: Micros,
    text: String,
}

/// What a server has done, in words.
pub struct Quote {
    /// When it happened.
    pub at: Micros,
    /// The position among the events of its group, which orders those of one instant. `None` comes first.
    pub event: Option<usize>,
    /// The words.
    pub text: String,
}

/// Returns the lines about the failure of a run, each with its time; `None` if there are none.
pub fn of(run: &Run, kit: &dyn Kit) -> Option<String> {
    let focus = Focus::of(run)?;
    let mut lines = events::of(&focus);
    for group in focus.groups.iter().filter(|group| !group.servers.is_empty()) {
        let mut quotes = kit.quote(&focus, group);
        quotes.extend(events::logged(&focus, group));
        quotes.sort_by_key(|quote| quote.event);
        lines.extend(quotes.into_iter().map(|Quote { at, text, .. }| Line { at, text }));
    }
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
pub fn last<T>(count: usize, items: impl DoubleEndedIterator<Item = T>) -> Vec<T> {
    let mut last: Vec<T> = items.rev().take(count).collect();
    last.reverse();
    last
}

#[cfg(test)]
mod tests;
