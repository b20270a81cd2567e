//! A minimal HTTP server for the metrics and the live page. It handles one request per connection, with no request
//! body.

use std::io::{self, BufRead, ErrorKind, Read as _};

use crate::frame::invalid;
use crate::net::Connection;

/// The limit on the size of a request's line and headers, in bytes.
const MAX_HEAD: u64 = 256 << 10;
const MAX_HEADERS: usize = 100;

/// Reads a request, and returns its method and target, such as `GET /metrics`.
pub fn request(from: &mut impl BufRead) -> io::Result<String> {
    let (mut from, mut head) = (from.take(MAX_HEAD), Vec::new());
    while from.read_until(b'\n', &mut head)? > 0 {
        // The limit on headers does not count leading blank lines, so each would be parsed again with every later line.
        if head.trim_ascii().is_empty() {
            head.clear();
        }
        let mut headers = [httparse::EMPTY_HEADER; MAX_HEADERS];
        let mut request = httparse::Request::new(&mut headers);
        if request.parse(&head).map_err(invalid)?.is_complete()
            && let (Some(method), Some(target)) = (request.method, request.path)
        {
            return Ok(format!("{method} {target}"));
        }
    }
    Err(ErrorKind::UnexpectedEof.into())
}

/// Sends a response with the content type `text/{kind}`. If `body` is `None`, this sends only the headers and omits
/// `Content-Length`. The caller may then stream a body.
pub fn respond(
    connection: &mut Connection,
    status: &str,
    kind: &str,
    body: Option<&str>,
) -> io::Result<()> {
    let length = body.map_or_default(|body| format!("Content-Length: {}\r\n", body.len()));
    let head = format!("HTTP/1.1 {status}\r\nContent-Type: text/{kind}; charset=utf-8\r\n{length}");
    let rest = "Cache-Control: no-store\r\nConnection: close\r\n\r\n";
    connection.get_mut().send([&head, rest, body.unwrap_or_default()].concat().as_bytes())
}
