//! Turns a violation into a human-readable explanation.

use std::fmt::Write as _;
use std::time::Duration;

use crate::history::{History, OpId, Operation};
use crate::kv::{KvOp, KvOutput};
use crate::verdict::Violation;

/// An answer or value is shortened if it has more than this many characters.
const SHOWN: usize = 72;

/// An operation that cannot be linearized may contradict hundreds of others. The explanation lists those others only if
/// there are at most this many.
const LISTED: usize = 8;

impl Violation {
    /// Returns a human-readable explanation of the violation. `history` must be the history that
    /// was checked.
    pub fn explain(&self, history: &History) -> String {
        let culprit = &history[self.operation];
        let mut text = format!(
            "{} cannot fit: called at {}, returned at {}.\n  ",
            show(culprit),
            seconds(culprit.called.time),
            returned(culprit),
        );
        let key = if self.key.is_empty() { "the empty key" } else { &self.key };
        let _ = match self.contradicts.len() {
            0 => writeln!(
                text,
                "The operations called on {key} by then cannot produce this answer, in any order."
            ),
            1 => writeln!(text, "It contradicts one operation, whatever the others did:"),
            n @ ..=LISTED => writeln!(
                text,
                "It contradicts {n} operations taken together, whatever the others did:"
            ),
            _ => writeln!(text, "No order of all operations on that key explains it."),
        };
        if self.contradicts.len() <= LISTED {
            for other in &self.contradicts {
                let _ = writeln!(text, "  - {}", because(&history[*other], culprit));
            }
        }
        let value = value_after(history, &self.prefix);
        let (value, answer) = match answer(culprit) {
            Some(answer) => {
                let [value, answer] = differing(&value, &answer);
                (value, format!("; the answer was {answer}"))
            }
            None => (shorten(&value), String::new()),
        };
        let all = if self.is_longest { "Everything" } else { "At least everything" };
        let count = self.prefix.len();
        let operations = if count == 1 { "operation" } else { "operations" };
        let _ = write!(
            text,
            "  {all} that returned earlier can be explained by an order of {count} {operations} that leaves {key} at {value}{answer}."
        );
        text
    }
}

/// Describes `other`, an operation that contradicts `culprit`. The text includes when `other` ran relative to
/// `culprit`.
fn because(other: &Operation, culprit: &Operation) -> String {
    let (called, returned) = (seconds(other.called.time), returned(other));
    let relation = match other.returned() {
        Some((at, _)) if at.place < culprit.called.place => {
            format!(
                "had returned at {returned}, before the call at {}",
                seconds(culprit.called.time)
            )
        }
        _ if other.called.place > culprit.called.place => {
            format!("was called after it, at {called}, and returned before it, at {returned}")
        }
        _ => format!("overlaps it, from {called} to {returned}"),
    };
    format!("{}, which {relation}.", show(other))
}

/// Formats an operation with its answer, such as `C1: get x → "a"`. Long texts are shortened.
fn show(operation: &Operation) -> String {
    let answer = answer(operation).map(|answer| format!(" → {}", shorten(&answer)));
    let op = shorten(&operation.op.to_string());
    format!("{}: {op}{}", operation.client, answer.unwrap_or_default())
}

/// Returns the value that a get returned, in quotes, or `None` if the operation returned no value.
fn answer(operation: &Operation) -> Option<String> {
    let (_, output) = operation.returned()?;
    matches!(output, KvOutput::Value(_)).then(|| output.to_string())
}

fn returned(operation: &Operation) -> String {
    operation.returned().map_or("?".into(), |(at, _)| seconds(at.time))
}

/// Executes the operations in `order`, which all have the same key, and returns the key's final value in quotes.
fn value_after(history: &History, order: &[OpId]) -> String {
    let mut value = String::new();
    for id in order {
        match &history[*id].op {
            KvOp::Get(_) => {}
            KvOp::Put(_, text) => value = text.as_str().into(),
            KvOp::Append(_, text) => value += text.as_str(),
        }
    }
    format!("{value:?}")
}

/// Formats a time as `1.234 s`. Like the other reports, this truncates instead of rounding.
fn seconds(time: Duration) -> String {
    format!("{}.{:03} s", time.as_secs(), time.subsec_millis())
}

/// Elides the middle of a long text. Keeps more of the end than of the start, because the end is more informative.
fn shorten(text: &str) -> String {
    let length = text.chars().count();
    if length <= SHOWN {
        return text.into();
    }
    let begin: String = text.chars().take(SHOWN / 3).collect();
    let end: String = text.chars().skip(length - SHOWN / 2).collect();
    format!("{begin} … {end}")
}

/// Shortens both texts so that their first difference remains visible.
fn differing(a: &str, b: &str) -> [String; 2] {
    let same = a.chars().zip(b.chars()).take_while(|(x, y)| x == y).count();
    let show = |text: &str| {
        let length = text.chars().count();
        if length <= SHOWN || same < SHOWN / 2 {
            return shorten(text);
        }
        let from = same.saturating_sub(SHOWN / 3);
        let begin: String = text.chars().take(SHOWN / 6).collect();
        let part: String = text.chars().skip(from).take(SHOWN).collect();
        let rest = if from + SHOWN < length { " …" } else { "" };
        format!("{begin} … {part}{rest}")
    };
    [show(a), show(b)]
}
