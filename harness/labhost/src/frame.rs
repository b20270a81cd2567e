//! Encodes and decodes *frames*, which are numbered, checksummed messages. They are used both on the wire and on disk.
//!
//! ```text
//!  length of the body: u32 │ number: u64 │ CRC-32 of everything else: u32 │ body        (little-endian)
//! ```

use std::io::{self, ErrorKind, Read, Write};

/// The size of a frame's header in bytes, which is also the size of a frame with an empty body.
pub const HEADER: usize = 16;

/// The maximum size of a *small* part of a frame, in bytes. If all parts are small, `send` copies them into one buffer,
/// because copying is then cheaper than making several system calls.
const SMALL: usize = 64 << 10;

/// Encodes a frame whose body is the concatenation of `parts`. Fails if the body is 4 GiB or larger.
pub fn encode(number: u64, parts: &[&[u8]]) -> io::Result<Vec<u8>> {
    let header = header(number, parts)?;
    Ok([&[header.as_slice()], parts].concat().concat())
}

/// Writes and flushes the same bytes that [`encode`] returns, but avoids copying a large body.
pub(crate) fn send(to: &mut impl Write, number: u64, parts: &[&[u8]]) -> io::Result<()> {
    if parts.iter().all(|part| part.len() <= SMALL) {
        to.write_all(&encode(number, parts)?)?;
    } else {
        to.write_all(&header(number, parts)?)?;
        parts.iter().try_for_each(|part| to.write_all(part))?;
    }
    to.flush()
}

/// Returns the header of a frame whose body is the concatenation of `parts`.
pub(crate) fn header(number: u64, parts: &[&[u8]]) -> io::Result<Vec<u8>> {
    let length: usize = parts.iter().map(|part| part.len()).sum();
    let length =
        u32::try_from(length).map_err(|_| invalid("a frame must be smaller than 4 GiB"))?;
    let mut header = Vec::with_capacity(HEADER);
    header.extend_from_slice(&length.to_le_bytes());
    header.extend_from_slice(&number.to_le_bytes());
    header.extend_from_slice(&checksum(&header, parts));
    Ok(header)
}

/// Reads a frame into `body`, and returns its number. Allocates at most `limit` bytes.
pub fn read(from: &mut impl Read, limit: usize, body: &mut Vec<u8>) -> io::Result<u64> {
    let mut header = [0; HEADER];
    from.read_exact(&mut header)?;
    let [l0, l1, l2, l3, number @ .., _, _, _, _] = header;
    let length = u32::from_le_bytes([l0, l1, l2, l3]) as usize;
    if length > limit {
        return Err(invalid(format!("a frame has {length} bytes, but the limit is {limit}")));
    }
    *body = vec![0; length];
    from.read_exact(body)?;
    if checksum(&header[..12], &[body]) != header[12..] {
        return Err(invalid("a frame has the wrong checksum"));
    }
    Ok(u64::from_le_bytes(number))
}

fn checksum(header: &[u8], parts: &[&[u8]]) -> [u8; 4] {
    let mut crc = crc32fast::Hasher::new();
    crc.update(header);
    for part in parts {
        crc.update(part);
    }
    crc.finalize().to_le_bytes()
}

/// Creates the error for input that violates a protocol.
pub(crate) fn invalid(what: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, what)
}
