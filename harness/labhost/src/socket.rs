//! A TCP socket with timeouts, cancellation and read-ahead.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::frame::invalid;
use crate::tcp;

/// How often a blocked socket wakes up to check for cancellation or to read ahead.
pub(crate) const SLICE: Duration = Duration::from_millis(10);

/// The limit on the total bytes buffered, across all sockets, for clients that send without reading their replies.
const MAX_BACKLOG: usize = 1 << 30;

/// How many bytes are read ahead to find out whether a client has closed its connection.
const LOOK_AHEAD: usize = 256 << 10;

/// The total number of bytes currently buffered in the `Backlog`s of all sockets.
static BACKLOG: AtomicUsize = AtomicUsize::new(0);

/// A cancellation check, which returns `true` if there is no point in waiting any longer.
pub(crate) type GiveUp = Arc<dyn Fn() -> bool + Send + Sync>;

/// A TCP socket whose reads and writes time out. [`set_idle_limit`](Self::set_idle_limit) can change or remove the
/// timeout.
pub struct Socket {
    tcp: Arc<TcpStream>,
    /// How long each read or write may wait, or `None` for no limit.
    limit: Option<Duration>,
    /// An overall deadline for reads. A timeout alone is not enough, because it restarts with every byte received.
    deadline: Option<Instant>,
    renewal: Option<Renewal>,
    /// Set if this socket makes calls; see [`set_patience`](Self::set_patience).
    is_calling: bool,
    give_up: Option<GiveUp>,
    backlog: Option<Arc<Backlog>>,
    /// Set once a write has timed out. TLS ignores that error and tries again, which must not start another wait.
    is_stalled: bool,
}

/// Moves the deadline to `period` from now whenever `received` reaches `bytes`.
struct Renewal {
    bytes: usize,
    period: Duration,
    received: usize,
}

/// A blocked read or write.
struct Wait {
    /// When it began, or when the other side last acknowledged data.
    since: Instant,
    unacknowledged: Option<usize>,
}

impl Wait {
    fn begin() -> Wait {
        Wait { since: Instant::now(), unacknowledged: None }
    }

    fn note(&mut self, unacknowledged: Option<usize>) {
        if unacknowledged < std::mem::replace(&mut self.unacknowledged, unacknowledged) {
            self.since = Instant::now();
        }
    }
}

impl Socket {
    pub(crate) fn new(
        tcp: TcpStream,
        timeout: Duration,
        deadline: Option<Instant>,
    ) -> io::Result<Socket> {
        tcp.set_nodelay(true)?;
        let limit = Some(timeout);
        let socket = Socket {
            tcp: Arc::new(tcp),
            limit,
            deadline,
            renewal: None,
            is_calling: false,
            give_up: None,
            backlog: None,
            is_stalled: false,
        };
        socket.set_timeouts()?;
        Ok(socket)
    }

    /// Sets how long each read or write may wait (`None` means forever), and removes the handshake deadline.
    pub fn set_idle_limit(&mut self, limit: Option<Duration>) -> io::Result<()> {
        self.deadline = None;
        self.renewal = None;
        self.limit = limit;
        self.set_timeouts()
    }

    /// Makes reads fail once `period` passes without another `bytes` arriving, until
    /// [`set_idle_limit`](Self::set_idle_limit) is called.
    pub(crate) fn require_progress(&mut self, bytes: usize, period: Duration) {
        self.deadline = Some(Instant::now() + period);
        self.renewal = Some(Renewal { bytes, period, received: 0 });
    }

    /// Sets how long each read or write may wait, like [`set_idle_limit`](Self::set_idle_limit). A wait ends early
    /// if `give_up` returns `true`, and starts over whenever the other side acknowledges data: on a slow link, a request
    /// can stay in the send buffer for much longer than `limit`.
    pub(crate) fn set_patience(
        &mut self,
        limit: Duration,
        give_up: Option<&GiveUp>,
    ) -> io::Result<()> {
        let is_unchanged = self.limit == Some(limit) && self.is_calling;
        (self.is_calling, self.give_up) = (true, give_up.cloned());
        if is_unchanged { Ok(()) } else { self.set_idle_limit(Some(limit)) }
    }

    /// Ends every wait of a calling socket at this time.
    pub(crate) fn set_deadline(&mut self, deadline: Instant) {
        self.deadline = Some(deadline);
    }

    /// Removes the deadline, and returns the time that was left.
    pub(crate) fn take_deadline(&mut self) -> Option<Duration> {
        Some(self.deadline.take()?.saturating_duration_since(Instant::now()))
    }

    /// Makes the socket keep reading while a write is blocked. Without this, a client that sends a long pipeline before
    /// reading any replies would deadlock with the server.
    pub(crate) fn keep_backlog(&mut self) -> io::Result<Arc<Backlog>> {
        let backlog = Arc::new(Backlog { tcp: Arc::clone(&self.tcp), bytes: Mutex::default() });
        self.backlog = Some(Arc::clone(&backlog));
        self.set_timeouts()?;
        Ok(backlog)
    }

    /// Returns `true` if the other side has neither closed the connection nor sent anything.
    pub(crate) fn is_quiet(&self) -> io::Result<bool> {
        self.tcp.set_nonblocking(true)?;
        let peeked = self.tcp.peek(&mut [0]);
        self.tcp.set_nonblocking(false)?;
        Ok(peeked.is_err_and(|error| error.kind() == ErrorKind::WouldBlock))
    }

    /// Makes closing the socket discard whatever it has not sent yet.
    pub(crate) fn discard_unsent(&self) {
        tcp::reset_on_close(&self.tcp);
    }

    /// Shuts down the write side, and briefly drains the input. Closing a socket with unread input would reset the
    /// connection, and the other side might never see the last message.
    pub(crate) fn linger(&mut self) -> io::Result<()> {
        self.tcp.shutdown(Shutdown::Write)?;
        self.renewal = None;
        self.deadline = Some(Instant::now() + Duration::from_secs(1));
        io::copy(self, &mut io::sink()).map(drop)
    }

    fn set_timeouts(&self) -> io::Result<()> {
        let timeout = |is_sliced| if is_sliced { Some(SLICE) } else { self.limit };
        self.tcp.set_read_timeout(timeout(self.is_calling))?;
        self.tcp.set_write_timeout(timeout(self.is_write_sliced()))
    }

    fn is_write_sliced(&self) -> bool {
        self.is_calling || self.backlog.is_some()
    }

    /// Returns `true` if a read or write should be retried: it would block, but has neither
    /// reached its time limit nor been cancelled.
    fn goes_on(&self, result: &io::Result<usize>, wait: &mut Wait) -> bool {
        if !result.as_ref().is_err_and(|error| error.kind() == ErrorKind::WouldBlock) {
            return false;
        }
        if self.is_calling {
            wait.note(tcp::unacknowledged(&self.tcp));
        }
        self.limit.is_none_or(|limit| wait.since.elapsed() < limit)
            && self.deadline.is_none_or(|deadline| !self.is_calling || Instant::now() < deadline)
            && !self.give_up.as_ref().is_some_and(|give_up| give_up())
    }

    fn write_with(&mut self, write: impl Fn(&TcpStream) -> io::Result<usize>) -> io::Result<usize> {
        let mut wait = Wait::begin();
        while !self.is_stalled {
            let result = write(&self.tcp);
            if !self.is_write_sliced() || !self.goes_on(&result, &mut wait) {
                self.is_stalled =
                    result.as_ref().is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
                return result;
            }
            if let Some(backlog) = &self.backlog {
                backlog.fill(usize::MAX)?;
            }
        }
        Err(ErrorKind::WouldBlock.into())
    }
}

impl Read for Socket {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if let Some(count @ 1..) = self.backlog.as_ref().map(|backlog| backlog.take(buffer)) {
            return Ok(count);
        }
        if self.is_stalled {
            return Err(ErrorKind::WouldBlock.into());
        }
        let mut wait = Wait::begin();
        loop {
            if let Some(deadline) = self.deadline {
                let left = deadline.saturating_duration_since(Instant::now());
                if left.is_zero() {
                    return Err(ErrorKind::TimedOut.into());
                }
                if !self.is_calling {
                    self.tcp.set_read_timeout(Some(left))?;
                }
            }
            let result = (&*self.tcp).read(buffer);
            if let (Ok(count), Some(renewal)) = (&result, &mut self.renewal) {
                renewal.received += count;
                if renewal.received >= renewal.bytes {
                    renewal.received = 0;
                    self.deadline = Some(Instant::now() + renewal.period);
                }
            }
            if !self.is_calling || !self.goes_on(&result, &mut wait) {
                return result;
            }
        }
    }
}

impl Write for Socket {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_with(|mut tcp| tcp.write(bytes))
    }

    fn write_vectored(&mut self, parts: &[io::IoSlice<'_>]) -> io::Result<usize> {
        self.write_with(|mut tcp| tcp.write_vectored(parts))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Client input that has been read ahead but not yet consumed. With TLS, it is still encrypted.
pub(crate) struct Backlog {
    tcp: Arc<TcpStream>,
    bytes: Mutex<VecDeque<u8>>,
}

impl Backlog {
    /// Returns `true` if the client has closed the connection, or its side of it.
    pub(crate) fn is_closed(&self) -> bool {
        self.fill(LOOK_AHEAD).unwrap_or(true)
    }

    /// Reads the available input without blocking, and stops once the backlog holds at least `limit` bytes. Returns
    /// `true` if it reached the end of the input.
    fn fill(&self, limit: usize) -> io::Result<bool> {
        let mut bytes = self.bytes.lock();
        let mut piece = vec![0; 64 << 10];
        self.tcp.set_nonblocking(true)?;
        let has_ended = loop {
            if bytes.len() >= limit {
                break Ok(false);
            }
            if limit > LOOK_AHEAD && BACKLOG.load(Relaxed) >= MAX_BACKLOG {
                break Err(invalid("clients have sent 1 GiB without reading their replies"));
            }
            match (&*self.tcp).read(&mut piece) {
                Ok(0) => break Ok(true),
                Ok(count) => {
                    bytes.extend(&piece[..count]);
                    BACKLOG.fetch_add(count, Relaxed);
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => break Ok(false),
                Err(error) => break Err(error),
            }
        };
        self.tcp.set_nonblocking(false)?;
        has_ended
    }

    /// Moves bytes from the backlog into `buffer`, and returns how many were moved.
    fn take(&self, buffer: &mut [u8]) -> usize {
        let mut bytes = self.bytes.lock();
        let count = bytes.read(buffer).unwrap_or_default();
        BACKLOG.fetch_sub(count, Relaxed);
        if bytes.is_empty() {
            bytes.shrink_to_fit();
        }
        count
    }
}

impl Drop for Backlog {
    fn drop(&mut self) {
        BACKLOG.fetch_sub(self.bytes.get_mut().len(), Relaxed);
    }
}
