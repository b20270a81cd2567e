//! The protocol of Redis clients, RESP2, as far as strings need it.

use std::io::{self, BufRead, ErrorKind, Read as _};

use crate::frame::invalid;
use crate::net::Connection;

/// The limit of all arguments of a command together, in bytes.
pub(crate) const MAX_COMMAND: usize = 4 << 20;
const MAX_ARGUMENTS: usize = 1024;
const MAX_LINE: u64 = 8192;

pub(crate) enum Reply {
    Simple(&'static str),
    Error(String),
    Integer(usize),
    Bulk(Vec<u8>),
    Nil,
}

impl Reply {
    pub(crate) fn encode(&self) -> Vec<u8> {
        match self {
            Reply::Simple(text) => format!("+{text}\r\n").into(),
            Reply::Error(text) => format!("-ERR {text}\r\n").into(),
            Reply::Integer(number) => format!(":{number}\r\n").into(),
            Reply::Bulk(bytes) => bulk(bytes),
            Reply::Nil => b"$-1\r\n".into(),
        }
    }
}

fn bulk(bytes: &[u8]) -> Vec<u8> {
    [format!("${}\r\n", bytes.len()).as_bytes(), bytes, b"\r\n"].concat()
}

/// Reads a command: an array of strings with at most `limit` bytes in all, or words on a line.
pub(crate) fn read_command(from: &mut impl BufRead, mut limit: usize) -> io::Result<Vec<Vec<u8>>> {
    let line = read_line(from)?;
    let Some(count) = line.strip_prefix('*') else {
        // Otherwise, any web page could have a browser post commands to this port.
        if line.contains(" HTTP/") {
            return Err(invalid("this port does not speak HTTP"));
        }
        return Ok(line.split_whitespace().map(Vec::from).collect());
    };
    let argument = |_| {
        let line = read_line(from)?;
        let size = length(line.strip_prefix('$').ok_or_else(|| invalid("expected '$'"))?, limit)?;
        limit -= size;
        read_bulk(from, size)
    };
    (0..length(count, MAX_ARGUMENTS)?).map(argument).collect()
}

fn length(digits: &str, limit: usize) -> io::Result<usize> {
    let length = digits.parse().ok().filter(|length| *length <= limit);
    length.ok_or_else(|| invalid(format!("expected a length of at most {limit}")))
}

fn read_bulk(from: &mut impl BufRead, size: usize) -> io::Result<Vec<u8>> {
    let (mut bytes, mut end) = (vec![0; size], [0; 2]);
    from.read_exact(&mut bytes)?;
    from.read_exact(&mut end)?;
    if end == *b"\r\n" { Ok(bytes) } else { Err(invalid("a string is longer than announced")) }
}

/// Reads a line of limited length, and returns it without its end.
pub(crate) fn read_line(from: &mut impl BufRead) -> io::Result<String> {
    let mut line = String::new();
    match from.take(MAX_LINE).read_line(&mut line)? as u64 {
        _ if line.ends_with('\n') => line.truncate(line.trim_end().len()),
        MAX_LINE => return Err(invalid("a line is too long")),
        _ => return Err(ErrorKind::UnexpectedEof.into()),
    }
    Ok(line)
}

/// Sends a command as a client, and returns the reply as text, which is empty for nil.
///
/// After an error, the command may or may not take effect, and the connection should not be used again.
pub fn call(connection: &mut Connection, command: &[&str]) -> io::Result<String> {
    let mut request = format!("*{}\r\n", command.len()).into_bytes();
    for word in command {
        request.append(&mut bulk(word.as_bytes()));
    }
    connection.get_mut().send(&request)?;
    let line = read_line(connection)?;
    match line.split_at_checked(1) {
        Some(("+" | ":", text)) => Ok(text.to_owned()),
        Some(("$", "-1")) => Ok(String::new()),
        Some(("$", size)) => {
            let bytes = read_bulk(connection, length(size, crate::wire::MAX_MESSAGE)?)?;
            Ok(String::from_utf8_lossy(&bytes).into_owned())
        }
        _ => Err(invalid(line)),
    }
}

#[cfg(test)]
mod tests;
