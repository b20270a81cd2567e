//! Histories as text. A test that fails because of its history writes it to a file in this format.
//!
//! There is one line for each event, in the order in which the events happened:
//!
//! ```text
//! # process, invoke|ok, operation, value [, time]
//! C1, invoke, put, x "hello world", 0.001s
//! C2, invoke, get, x, 0.0012s
//! C1, ok, put, , 0.0019s
//! C2, ok, get, "hello world", 0.0021s
//! C2, invoke, append, x !, 0.0025s
//! ```
//!
//! - *process*: the client's name, any word. A process executes one operation at a time.
//! - `invoke`: the operation is called. The value is the key, and what is put or appended.
//! - `ok`: it returned. The value is the answer to a `get`, and does not matter otherwise. An operation without
//!   such a line may take effect at any time after its call, or never.
//! - *operation*: `get`, `put` or `append`.
//! - *time*: in seconds, only for display: the order of the lines alone decides the order of events.
//!
//! Spaces around fields do not matter. Words are separated by spaces; a word with spaces, commas or
//! quotes in it, or an empty one, is written as a JSON string. Empty lines, and lines that begin with `#`, are
//! skipped.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::history::{History, Moment, OpId};
use crate::kv::{KvOp, KvOutput};

/// An invalid line of a history.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {message}")]
pub struct ParseError {
    /// Number of the line, from 1.
    pub line: u32,
    /// What is wrong with it.
    pub message: String,
}

/// Reads a history in the format described in the [module](self).
///
/// # Errors
///
/// For the first line that is invalid, or that cannot follow those before it.
pub fn parse(text: &str) -> Result<History, ParseError> {
    let mut history = History::default();
    let mut running = BTreeMap::new();
    for (line, content) in (1..).zip(text.lines().map(str::trim)) {
        if !content.is_empty() && !content.starts_with('#') {
            // Without times, events are shown as if each line took a millisecond.
            let time = Duration::from_millis(1) * line;
            parse_event(content, time, &mut history, &mut running)
                .map_err(|message| ParseError { line, message })?;
        }
    }
    Ok(history)
}

/// Adds the event in a line to `history`. `running` contains the operation that each process is executing, if
/// any. It has the type of [`Orders`](crate::Orders), so that only one kind of map has to be compiled.
fn parse_event(
    line: &str,
    default_time: Duration,
    history: &mut History,
    running: &mut BTreeMap<Arc<str>, Vec<OpId>>,
) -> Result<(), String> {
    let fields = fields(line)?;
    let fields: Vec<&[String]> = fields.iter().map(Vec::as_slice).collect();
    let [[process], [event], [name], value, time @ ..] = &fields[..] else {
        return Err("expected `process, invoke|ok, operation, value`".into());
    };
    let time = match time {
        [] => default_time,
        [[time]] => parse_time(time)?,
        _ => return Err("expected one time at the end".into()),
    };
    match event.as_str() {
        "invoke" => {
            let op = match (name.as_str(), value) {
                ("get", [key]) => KvOp::get(key.as_str()),
                ("put", [key, value]) => KvOp::put(key.as_str(), value.as_str()),
                ("append", [key, value]) => KvOp::append(key.as_str(), value.as_str()),
                ("get", _) => return Err("a get is called with a key".into()),
                ("put" | "append", _) => {
                    return Err(format!("{name} is called with a key and a value"));
                }
                _ => return Err(format!("the operations are get, put and append, not {name:?}")),
            };
            let id = history.call(process.as_str(), time, op);
            running.insert(process.as_str().into(), vec![id]);
        }
        "ok" => {
            let id = running
                .get_mut(process.as_str())
                .and_then(Vec::pop)
                .ok_or_else(|| format!("process {process} has no operation in progress"))?;
            let output = match (&history[id].op, name.as_str(), value) {
                (KvOp::Get(_), "get", [value]) => KvOutput::value(value.as_str()),
                (KvOp::Get(_), "get", _) => return Err("a get answers with a value".into()),
                (KvOp::Put(..), "put", _) | (KvOp::Append(..), "append", _) => KvOutput::Done,
                (called, ..) => {
                    return Err(format!("process {process} called {called}, not {name}"));
                }
            };
            history.returned(id, time, output);
        }
        _ => return Err(format!("expected invoke or ok, not {event:?}")),
    }
    Ok(())
}

/// Splits a line into fields, and these into words.
fn fields(line: &str) -> Result<Vec<Vec<String>>, String> {
    let mut fields = vec![Vec::new()];
    let mut rest = line.trim_start();
    while let Some(first) = rest.chars().next() {
        let words = fields.last_mut().expect("never empty");
        if first == ',' {
            fields.push(Vec::new());
            rest = &rest[1..];
        } else if first == '"' {
            let mut strings = serde_json::Deserializer::from_str(rest).into_iter::<String>();
            let Some(Ok(text)) = strings.next() else {
                return Err(format!("this is not a JSON string: {rest}"));
            };
            rest = &rest[strings.byte_offset()..];
            words.push(text);
        } else {
            let end = rest.find(|c: char| c.is_whitespace() || c == ',').unwrap_or(rest.len());
            words.push(rest[..end].into());
            rest = &rest[end..];
        }
        rest = rest.trim_start();
    }
    Ok(fields)
}

fn parse_time(word: &str) -> Result<Duration, String> {
    word.strip_suffix('s')
        .and_then(|number| Duration::try_from_secs_f64(number.parse().ok()?).ok())
        .ok_or_else(|| format!("expected a time such as 1.25s, not {word:?}"))
}

/// Writes a history so that [`parse`] reads the same one back, with times to the nanosecond.
pub fn write(history: &History) -> String {
    let mut lines = vec![String::new(); 2 * history.len()];
    for (_, operation) in history.operations() {
        let client = word(&operation.client);
        let (name, words) = match &operation.op {
            KvOp::Get(key) => ("get", word(key)),
            KvOp::Put(key, value) => ("put", format!("{} {}", word(key), word(value.as_str()))),
            KvOp::Append(key, value) => {
                ("append", format!("{} {}", word(key), word(value.as_str())))
            }
        };
        let mut add = |at: Moment, event: &str, value: &str| {
            let seconds = format!("{:.9}", at.time.as_secs_f64());
            let seconds = seconds.trim_end_matches('0').trim_end_matches('.');
            #[expect(clippy::cast_possible_truncation, reason = "it counts events in memory")]
            let place = at.place as usize;
            lines[place] = format!("{client}, {event}, {name}, {value}, {seconds}s\n");
        };
        add(operation.called, "invoke", &words);
        match operation.returned() {
            Some((at, KvOutput::Value(value))) => add(at, "ok", &word(value.as_str())),
            Some((at, KvOutput::Done)) => add(at, "ok", ""),
            None => {}
        }
    }
    let head = "# process, invoke|ok, operation, value, time\n";
    std::iter::once(head).chain(lines.iter().map(String::as_str)).collect()
}

/// Returns the word, quoted if necessary.
fn word(word: &str) -> String {
    let is_plain = |c: char| !c.is_whitespace() && !c.is_control() && !",\"#".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        word.into()
    } else {
        serde_json::Value::from(word).to_string()
    }
}
