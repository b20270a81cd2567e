//! The subset of the Redis protocol (RESP2 and RESP3) that string commands need.

mod inline;

use std::io::{self, BufRead, ErrorKind, Read as _, Write as _};

use crate::frame::invalid;
use crate::net::Connection;

/// The limit on the total size of a command's arguments, in bytes.
pub(crate) const MAX_COMMAND: usize = 4 << 20;
const MAX_ARGUMENTS: usize = 1024;

/// The limits that Redis itself puts on the length of a line, the length of a string, and the number of array elements.
/// Exceeding any of them closes the connection. A command that only exceeds `MAX_COMMAND` or `MAX_ARGUMENTS` is skipped
/// and gets an error reply.
const MAX_LINE: u64 = 64 << 10;
const MAX_BULK: usize = 512 << 20;
const MAX_ARRAY: usize = 1 << 20;

/// The version of the protocol, which a client chooses with `HELLO`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Protocol {
    #[default]
    Resp2,
    Resp3,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Reply {
    Simple(&'static str),
    /// An error message, whose first word is the kind of error, such as `ERR`.
    Error(String),
    Integer(usize),
    Bulk(Vec<u8>),
    Nil,
    Array(Vec<Reply>),
    Map(Vec<(&'static str, Reply)>),
}

impl Reply {
    pub(crate) const OK: Reply = Reply::Simple("OK");

    pub(crate) fn error(text: impl std::fmt::Display) -> Reply {
        Reply::Error(format!("ERR {text}"))
    }

    pub(crate) fn encode(&self, protocol: Protocol, to: &mut Vec<u8>) {
        // Writing to a vector cannot fail.
        let _ = match self {
            Reply::Simple(text) => write!(to, "+{text}\r\n"),
            Reply::Error(text) => write!(to, "-{}\r\n", text.replace(['\r', '\n'], " ")),
            Reply::Integer(number) => write!(to, ":{number}\r\n"),
            Reply::Bulk(bytes) => return bulk(bytes, to),
            Reply::Nil if protocol == Protocol::Resp2 => write!(to, "$-1\r\n"),
            Reply::Nil => write!(to, "_\r\n"),
            Reply::Array(items) => write!(to, "*{}\r\n", items.len()),
            Reply::Map(pairs) if protocol == Protocol::Resp2 => {
                write!(to, "*{}\r\n", 2 * pairs.len())
            }
            Reply::Map(pairs) => write!(to, "%{}\r\n", pairs.len()),
        };
        match self {
            Reply::Array(items) => items.iter().for_each(|item| item.encode(protocol, to)),
            Reply::Map(pairs) => {
                for (name, value) in pairs {
                    bulk(name.as_bytes(), to);
                    value.encode(protocol, to);
                }
            }
            _ => {}
        }
    }
}

fn bulk(bytes: &[u8], to: &mut Vec<u8>) {
    to.reserve(bytes.len() + 16);
    let _ = write!(to, "${}\r\n", bytes.len());
    to.extend_from_slice(bytes);
    to.extend_from_slice(b"\r\n");
}

/// A request read from a client.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Request {
    /// The name of a command and its arguments. An empty line or array has no words, and gets no reply.
    Words(Vec<Vec<u8>>),
    /// A command that was skipped, because it has too many bytes or arguments.
    TooLarge,
}

/// Reads a command, which is either an array of strings or an inline command (a line of words). An array whose strings
/// total more than `limit` bytes is skipped, and reported as `Request::TooLarge`.
///
/// Before reading each string, calls `admit` with the size of the command up to and including that string.
pub(crate) fn read_command<R: BufRead>(
    from: &mut R,
    limit: usize,
    mut admit: impl FnMut(&mut R, usize) -> io::Result<()>,
) -> io::Result<Request> {
    let line = read_line(from)?;
    let Some(count) = line.strip_prefix(b"*") else {
        let words = inline::split(&line).ok_or_else(|| invalid("unbalanced quotes in request"))?;
        // Reject HTTP requests. Otherwise, any web page could run commands by making a browser POST to this port.
        let is_http = |name: &Vec<u8>| {
            name.eq_ignore_ascii_case(b"post") || name.eq_ignore_ascii_case(b"host:")
        };
        if words.first().is_some_and(is_http) {
            return Err(invalid("this port does not speak HTTP"));
        }
        return Ok(Request::Words(words));
    };
    let count = match count.strip_prefix(b"-") {
        Some(negative) => length(negative, usize::MAX).map(|_| 0)?,
        None => length(count, MAX_ARRAY)?,
    };
    let mut words = Vec::new();
    let mut bytes = 0_usize;
    for _ in 0..count {
        let line = read_line(from)?;
        let size =
            length(line.strip_prefix(b"$").ok_or_else(|| invalid("expected '$'"))?, MAX_BULK)?;
        bytes = bytes.saturating_add(size);
        if bytes > limit || count > MAX_ARGUMENTS {
            io::copy(&mut from.by_ref().take(size as u64), &mut io::sink())?;
            read_bulk(from, 0)?;
        } else {
            admit(from, bytes)?;
            words.push(read_bulk(from, size)?);
        }
    }
    Ok(if words.len() == count { Request::Words(words) } else { Request::TooLarge })
}

fn length(digits: &[u8], limit: usize) -> io::Result<usize> {
    let length = str::from_utf8(digits).ok().and_then(|digits| digits.parse().ok());
    let length = length.filter(|length| *length <= limit);
    length.ok_or_else(|| invalid(format!("expected a length of at most {limit}")))
}

fn read_bulk(from: &mut impl BufRead, size: usize) -> io::Result<Vec<u8>> {
    let (mut bytes, mut end) = (vec![0; size], [0; 2]);
    from.read_exact(&mut bytes)?;
    from.read_exact(&mut end)?;
    if end == *b"\r\n" { Ok(bytes) } else { Err(invalid("a string is longer than announced")) }
}

/// Reads a line of at most `MAX_LINE` bytes, and strips its line ending.
fn read_line(from: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    let size = from.take(MAX_LINE).read_until(b'\n', &mut line)?;
    if line.pop_if(|last| *last == b'\n').is_none() {
        let is_cut = size as u64 == MAX_LINE;
        return Err(if is_cut {
            invalid("a line is too long")
        } else {
            ErrorKind::UnexpectedEof.into()
        });
    }
    line.pop_if(|last| *last == b'\r');
    Ok(line)
}

/// Converts arbitrary bytes to a `String` by mapping each byte to one character. Redis keys and values are byte
/// strings, but the lab's service stores `String`s.
pub(crate) fn to_text(bytes: Vec<u8>) -> String {
    if bytes.is_ascii() {
        String::from_utf8(bytes).expect("ASCII is UTF-8")
    } else {
        bytes.into_iter().map(char::from).collect()
    }
}

/// The reverse of [`to_text`].
pub(crate) fn to_bytes(text: String) -> Vec<u8> {
    if text.is_ascii() { text.into() } else { text.chars().map(|c| c as u8).collect() }
}

/// Sends a command as a client, and returns the reply as text, which is empty for nil.
///
/// After an error, the command may or may not take effect, and the connection should not be used again.
pub fn call(connection: &mut Connection, command: &[&str]) -> io::Result<String> {
    connection.get_mut().send(&encode_command(command))?;
    match read_reply(connection)? {
        Ok(bytes) => Ok(String::from_utf8_lossy_owned(bytes)),
        Err(refusal) => Err(invalid(format!("-{refusal}"))),
    }
}

/// Encodes a command as a client sends it.
pub fn encode_command(command: &[impl AsRef<[u8]>]) -> Vec<u8> {
    let mut request = format!("*{}\r\n", command.len()).into_bytes();
    for word in command {
        bulk(word.as_ref(), &mut request);
    }
    request
}

/// Reads a non-array RESP2 reply. Returns its bytes (empty for nil), or the server's error.
pub fn read_reply(from: &mut impl BufRead) -> io::Result<Result<Vec<u8>, String>> {
    let line = read_line(from)?;
    match line.as_slice() {
        [b'+' | b':', text @ ..] => Ok(Ok(text.to_vec())),
        [b'-', text @ ..] => Ok(Err(String::from_utf8_lossy(text).into_owned())),
        b"$-1" => Ok(Ok(Vec::new())),
        [b'$', size @ ..] => read_bulk(from, length(size, crate::wire::MAX_MESSAGE)?).map(Ok),
        _ => Err(invalid(format!("not a reply: {}", line.escape_ascii()))),
    }
}

#[cfg(test)]
mod tests;
