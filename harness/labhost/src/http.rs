//! A minimal HTTP server for the metrics and the live page. It handles one request per connection, with no request
//! body.

use std::io;

use crate::frame::invalid;
use crate::net::Connection;
use crate::resp::read_line;

/// Reads a request, and returns its method and target, such as `GET /metrics`.
pub fn request(connection: &mut Connection) -> io::Result<String> {
    let line = read_line(connection)?;
    let (request, _) = line.rsplit_once(" HTTP/").ok_or_else(|| invalid("expected HTTP"))?;
    for _ in 0..100 {
        if read_line(connection)?.is_empty() {
            return Ok(request.to_owned());
        }
    }
    Err(invalid("too many headers"))
}

/// Sends a response with the content type `text/{kind}`. If `body` is `None`, this sends only the headers and omits
/// `Content-Length`. The caller may then stream a body.
pub fn respond(
    connection: &mut Connection,
    status: &str,
    kind: &str,
    body: Option<&str>,
) -> io::Result<()> {
    let length = body.map(|body| format!("Content-Length: {}\r\n", body.len())).unwrap_or_default();
    let head = format!("HTTP/1.1 {status}\r\nContent-Type: text/{kind}; charset=utf-8\r\n{length}");
    let rest = "Cache-Control: no-store\r\nConnection: close\r\n\r\n";
    connection.get_mut().send([&head, rest, body.unwrap_or_default()].concat().as_bytes())
}
