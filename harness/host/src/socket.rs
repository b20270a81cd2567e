//! A TCP socket with time limits.

use std::io::{self, ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

/// A socket on which no read or write waits indefinitely, unless [`set_idle_limit`](Self::set_idle_limit) allows it.
pub struct Socket {
    tcp: TcpStream,
    /// When all reads of the handshake must have ended. A timeout alone would start again with every byte.
    deadline: Option<Instant>,
}

impl Socket {
    pub(crate) fn new(
        tcp: TcpStream,
        timeout: Duration,
        deadline: Option<Instant>,
    ) -> io::Result<Socket> {
        tcp.set_nodelay(true)?;
        tcp.set_read_timeout(Some(timeout))?;
        tcp.set_write_timeout(Some(timeout))?;
        Ok(Socket { tcp, deadline })
    }

    /// Lifts the deadline of the handshake, and sets how long each read or write may wait.
    pub fn set_idle_limit(&mut self, limit: Option<Duration>) -> io::Result<()> {
        self.deadline = None;
        self.tcp.set_read_timeout(limit)?;
        self.tcp.set_write_timeout(limit)
    }

    /// Returns `true` if the other side has neither closed the connection nor sent anything.
    pub(crate) fn is_quiet(&self) -> io::Result<bool> {
        self.tcp.set_nonblocking(true)?;
        let peeked = self.tcp.peek(&mut [0]);
        self.tcp.set_nonblocking(false)?;
        Ok(peeked.is_err_and(|error| error.kind() == ErrorKind::WouldBlock))
    }
}

impl Read for Socket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if let Some(deadline) = self.deadline {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Err(ErrorKind::TimedOut.into());
            }
            self.tcp.set_read_timeout(Some(left))?;
        }
        self.tcp.read(buffer)
    }
}

impl Write for Socket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.tcp.write(bytes)
    }

    fn write_vectored(&mut self, parts: &[io::IoSlice<'_>]) -> io::Result<usize> {
        self.tcp.write_vectored(parts)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.tcp.flush()
    }
}
