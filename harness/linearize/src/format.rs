//! A text format for histories. A test that fails its linearizability check saves the history in
//! this format.
//!
//! Each line is one event, and the lines are in the order in which the events happened:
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
//! - *process* is the client's name, which can be any word. A process executes one operation at a
//!   time.
//! - *operation* is `get`, `put` or `append`.
//! - *time* is a number followed by `s`, `ms`, `us` or `ns`. It is used only for display, and does
//!   not affect the order of events.
//!
//! | Event | Meaning |
//! | --- | --- |
//! | `invoke` | The operation was called. *value* is the key, followed by the text to put or append. |
//! | `ok` | The operation returned. *value* is the result of a `get`, and is ignored otherwise. |
//! | `fail` | The operation is known to have had no effect, and is dropped from the history. |
//! | `info` | The process stopped waiting. The operation may take effect at any time after its call, or never. |
//!
//! An operation that has only an `invoke` line is treated as if it had ended with `info`.
//!
//! Spaces around fields are ignored, and words within a field are separated by spaces. Write a word
//! as a JSON string if it is empty or contains spaces, commas or quotes. Blank lines and lines that
//! start with `#` are skipped.
//!
//! Files from the first release start with a comment that contains `invoke|ok|fail|info`. After
//! such a comment, an unquoted `?` means that the result is unknown.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use crate::history::{History, Moment, OpId};
use crate::kv::{KvOp, KvOutput};

/// An error in a history file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {message}")]
pub struct ParseError {
    /// The line number, starting at 1.
    pub line: u32,
    /// A description of the problem.
    pub message: String,
}

/// Parses a history in the [text format](self).
///
/// # Errors
///
/// Returns an error for the first line that is malformed or inconsistent with earlier lines.
pub fn parse(text: &str) -> Result<History, ParseError> {
    let mut reader = Reader::default();
    for (line, content) in (1..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim)) {
        if content.starts_with('#') {
            reader.has_unknown_answers |= content.contains(FIRST_HEADER);
            continue;
        }
        // If a line has no timestamp, its line number is used as the time in milliseconds.
        let time = Duration::from_millis(1) * line;
        reader.read(content, time).map_err(|message| ParseError { line, message })?;
    }
    Ok(reader.into_history())
}

/// Identifies the header comment in history files from the first release.
const FIRST_HEADER: &str = "invoke|ok|fail|info";

/// Collects a file's events. The history is only built at the end, because a later `fail` line can cancel a call.
#[derive(Default)]
struct Reader {
    calls: Vec<Call>,
    events: Vec<Event>,
    /// The call that each process is executing, if any. Each `Vec` holds at most one ID. An `Option` would do, but a
    /// `Vec` gives the map the same type as [`Orders`](crate::Orders), which saves compiling another `BTreeMap`.
    running: BTreeMap<Arc<str>, Vec<OpId>>,
    /// `true` if an unquoted `?` means that the result is unknown.
    has_unknown_answers: bool,
}

struct Call {
    process: Arc<str>,
    op: KvOp,
    has_failed: bool,
}

struct Event {
    /// The call that this event belongs to, as an index into [`Reader::calls`].
    call: OpId,
    time: Duration,
    /// The result if this event is a return, or `None` if it is the call.
    output: Option<KvOutput>,
}

impl Reader {
    fn read(&mut self, line: &str, default_time: Duration) -> Result<(), String> {
        let fields = fields(line)?;
        let mut fields: Vec<&[Word]> = fields.iter().map(Vec::as_slice).collect();
        // Ignore trailing empty fields: spreadsheets add them, and people omit empty values.
        while fields.pop_if(|field| field.is_empty()).is_some() {}
        let (process, event, name, rest) = match &fields[..] {
            [] => return Ok(()),
            // Skip a header row that is not marked with `#`.
            [_, _, [name], ..]
                if self.calls.is_empty() && name.text.eq_ignore_ascii_case("operation") =>
            {
                return Ok(());
            }
            [[process], [event], [name], rest @ ..] => (process, event, name, rest),
            _ => return Err("expected `process, invoke|ok, operation, value`".into()),
        };
        let value = rest.first().copied().unwrap_or_default();
        let time = match rest {
            [] | [_] => default_time,
            [_, time] => parse_time(time)?,
            _ => return Err("too many fields: only a time may follow the value".into()),
        };

        let (process, name) = (process.text.as_str(), name.text.to_lowercase());
        match event.text.to_lowercase().as_str() {
            "invoke" => self.invoke(process.into(), operation(&name, value)?, time),
            "ok" => {
                let call = self.end(process, &name)?;
                let output = match (name.as_str(), value) {
                    // A get with an unknown result constrains nothing, so leave it pending.
                    ("get", [word]) if self.has_unknown_answers && word.is_question_mark() => {
                        return Ok(());
                    }
                    ("get", [word]) => KvOutput::value(word.text.as_str()),
                    ("get", _) => {
                        return Err("get must return one value; if empty, write \"\"".into());
                    }
                    _ => KvOutput::Done,
                };
                self.events.push(Event { call, time, output: Some(output) });
            }
            "fail" => {
                let call = self.end(process, &name)?;
                self.calls[call.0].has_failed = true;
            }
            "info" => _ = self.end(process, &name)?,
            _ => return Err(format!("expected invoke, ok, fail or info, not {:?}", event.text)),
        }
        Ok(())
    }

    fn invoke(&mut self, process: Arc<str>, op: KvOp, time: Duration) {
        let call = OpId(self.calls.len());
        self.running.insert(Arc::clone(&process), vec![call]);
        self.calls.push(Call { process, op, has_failed: false });
        self.events.push(Event { call, time, output: None });
    }

    /// Ends the call that `process` is executing, and returns its ID. Fails if there is no such call, or if its
    /// operation is not `name`.
    fn end(&mut self, process: &str, name: &str) -> Result<OpId, String> {
        let call = self.running.get_mut(process).and_then(Vec::pop);
        let call = call.ok_or_else(|| format!("process {process} has no operation in progress"))?;
        match (&self.calls[call.0].op, name) {
            (KvOp::Get(_), "get") | (KvOp::Put(..), "put") | (KvOp::Append(..), "append") => {
                Ok(call)
            }
            (called, _) => Err(format!("process {process} called {called}, not {name}")),
        }
    }

    fn into_history(self) -> History {
        let mut history = History::default();
        let mut ids = vec![OpId(0); self.calls.len()];
        for Event { call, time, output } in self.events {
            let Call { process, op, has_failed } = &self.calls[call.0];
            match output {
                _ if *has_failed => {}
                None => ids[call.0] = history.call(Arc::clone(process), time, op.clone()),
                Some(output) => history.returned(ids[call.0], time, output),
            }
        }
        history
    }
}

fn operation(name: &str, arguments: &[Word]) -> Result<KvOp, String> {
    match (name, arguments) {
        ("get", [key]) => Ok(KvOp::get(key.text.as_str())),
        ("put", [key, value]) => Ok(KvOp::put(key.text.as_str(), value.text.as_str())),
        ("append", [key, value]) => Ok(KvOp::append(key.text.as_str(), value.text.as_str())),
        ("get", _) => Err("get requires exactly one key".into()),
        ("put" | "append", _) => Err(format!("{name} requires a key and a value")),
        _ => Err(format!("expected get, put or append, not {name:?}")),
    }
}

struct Word {
    text: String,
    is_quoted: bool,
}

impl Word {
    fn is_question_mark(&self) -> bool {
        self.text == "?" && !self.is_quoted
    }
}

/// The maximum number of words and commas in a line. It is this high because a file saved from a spreadsheet may have
/// an empty field for each of 16,384 columns.
const MAX_WORDS: usize = 20_000;

/// Splits a line into comma-separated fields, and each field into words.
fn fields(line: &str) -> Result<Vec<Vec<Word>>, String> {
    let mut fields = vec![Vec::new()];
    let mut rest = line.trim_start();
    let mut count = 0;
    while let Some(first) = rest.chars().next() {
        count += 1;
        if count > MAX_WORDS {
            return Err(format!("too long: more than {MAX_WORDS} words and commas"));
        }
        let words = fields.last_mut().expect("never empty");
        if first == ',' {
            fields.push(Vec::new());
            rest = &rest[1..];
        } else if first == '"' {
            let mut strings = serde_json::Deserializer::from_str(rest).into_iter::<String>();
            let Some(Ok(text)) = strings.next() else {
                return Err(format!("invalid JSON string: {rest}"));
            };
            rest = &rest[strings.byte_offset()..];
            words.push(Word { text, is_quoted: true });
        } else {
            let end = rest.find(|c: char| c.is_whitespace() || c == ',').unwrap_or(rest.len());
            words.push(Word { text: rest[..end].into(), is_quoted: false });
            rest = &rest[end..];
        }
        rest = rest.trim_start();
    }
    Ok(fields)
}

/// The time units, each with its count per second. `s` must come last, because it is a suffix of the others.
const UNITS: [(&str, f64); 5] = [("ms", 1e3), ("us", 1e6), ("µs", 1e6), ("ns", 1e9), ("s", 1.0)];

fn parse_time(words: &[Word]) -> Result<Duration, String> {
    let text: String = words.iter().map(|word| word.text.clone() + " ").collect();
    let text = text.trim_end();
    let in_unit = |(unit, per_second): (&str, f64)| {
        let number: f64 = text.strip_suffix(unit)?.trim_end().parse().ok()?;
        Duration::try_from_secs_f64(number / per_second).ok()
    };
    UNITS
        .into_iter()
        .find_map(in_unit)
        .ok_or_else(|| format!("expected a time such as 1.25s, not {text:?}"))
}

/// Formats a history as text that [`parse`] reads back unchanged, with nanosecond timestamps.
pub fn write(history: &History) -> String {
    let mut lines = vec![String::new(); 2 * history.len()];
    for operation in history.operations() {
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
