//! Bounds the memory that large commands take, without letting a slow client hold up the others.
//!
//! A large command needs one of a few slots to be read and executed. A client queues for one once it has
//! shown that it sends fast. A slow client uploads without a slot, and queues once its command is complete.

use std::io::{self, BufRead, ErrorKind, Read};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use crate::budget::{Budget, Share};
use crate::caller;
use crate::net::Connection;
use crate::resp::{self, MAX_COMMAND, Request};
use crate::socket::Backlog;

/// The size in bytes above which a command counts as large.
pub(crate) const SMALL: usize = 64 << 10;

/// The number of slots.
const SLOTS: usize = 8;

/// An upload counts as fast as long as this many bytes arrive in each such period.
const FAST: (usize, Duration) = (256 << 10, Duration::from_millis(50));

/// An upload without a slot fails unless this many bytes arrive in each such period. A limit on the whole command would
/// fail every attempt over a slow link.
const SLOWEST: (usize, Duration) = (SMALL, Duration::from_secs(30));

/// The limit on the bytes that all uploads without a slot have received.
const MAX_SLOW_BYTES: usize = 1 << 30;

pub(crate) struct Uploads {
    slots: Budget,
    /// How many more bytes the uploads without a slot may receive.
    slow_room: AtomicUsize,
}

impl Uploads {
    pub(crate) fn new() -> Uploads {
        Uploads { slots: Budget::new(SLOTS), slow_room: AtomicUsize::new(MAX_SLOW_BYTES) }
    }

    /// Waits for a command. If it is large, also returns its slot, and the caller must restore the socket's idle limit.
    pub(crate) fn read_command(
        &self,
        connection: &mut Connection,
        backlog: &Arc<Backlog>,
    ) -> io::Result<(Request, Option<Share<'_>>)> {
        let (announced, received, charged) = Default::default();
        let pace = Pace::Unknown;
        let mut upload =
            Upload { uploads: self, connection, backlog, pace, announced, received, charged };
        let request = resp::read_command(&mut upload, MAX_COMMAND, |upload, bytes| {
            if upload.announced <= SMALL && bytes > SMALL {
                upload.require(FAST);
            }
            upload.announced = bytes;
            Ok(())
        })?;
        let slot = match std::mem::replace(&mut upload.pace, Pace::Slow) {
            _ if upload.announced <= SMALL => None,
            Pace::Fast(slot) => Some(slot),
            Pace::Unknown | Pace::Slow => Some(upload.take_slot()?),
        };
        Ok((request, slot))
    }
}

enum Pace<'a> {
    /// The command is small, or its first `SMALL` bytes are still arriving.
    Unknown,
    Fast(Share<'a>),
    Slow,
}

/// A connection from which one command is being read.
struct Upload<'a, 'c> {
    uploads: &'a Uploads,
    connection: &'c mut Connection,
    backlog: &'c Arc<Backlog>,
    pace: Pace<'a>,
    /// The size of the strings that are kept, up to and including the one that is being read.
    announced: usize,
    received: usize,
    /// How much of `slow_room` this upload has taken.
    charged: usize,
}

impl<'a> Upload<'a, '_> {
    fn take_slot(&self) -> io::Result<Share<'a>> {
        Ok(caller::on_behalf(self.backlog, || self.uploads.slots.take(1))?)
    }

    fn require(&mut self, (bytes, period): (usize, Duration)) {
        self.connection.get_mut().socket().require_progress(bytes, period);
    }

    /// Reads from the connection, and gives up the slot if that takes too long.
    fn wait<T>(&mut self, mut read: impl FnMut(&mut Connection) -> io::Result<T>) -> io::Result<T> {
        let is_large = self.announced > SMALL;
        match self.pace {
            Pace::Unknown if is_large && self.received >= SMALL => {
                self.pace = Pace::Fast(self.take_slot()?);
                self.require(FAST);
            }
            Pace::Slow => self.charge()?,
            Pace::Unknown | Pace::Fast(_) => {}
        }
        let result = read(self.connection);
        let is_late =
            |error: &io::Error| matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::WouldBlock);
        if result.as_ref().is_err_and(is_late) && is_large && !matches!(self.pace, Pace::Slow) {
            self.pace = Pace::Slow;
            self.require(SLOWEST);
            return self.wait(read);
        }
        result
    }

    /// Counts what has arrived, and not what was announced, so that it takes real data to use up the room.
    fn charge(&mut self) -> io::Result<()> {
        let more = self.received.min(self.announced) - self.charged;
        let taken =
            self.uploads.slow_room.try_update(Relaxed, Relaxed, |room| room.checked_sub(more));
        let full = "slow uploads have filled 1 GiB; the command was not executed";
        taken.map_err(|_| io::Error::new(ErrorKind::ConnectionAborted, full))?;
        self.charged += more;
        Ok(())
    }
}

impl Read for Upload<'_, '_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        // In pieces, so that the pace is known before much has been read.
        let piece = buffer.len().min(SMALL);
        let count = self.wait(|connection| connection.read(&mut buffer[..piece]))?;
        self.received += count;
        Ok(count)
    }
}

impl BufRead for Upload<'_, '_> {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        self.wait(|connection| connection.fill_buf().map(drop))?;
        Ok(self.connection.buffer())
    }

    fn consume(&mut self, count: usize) {
        self.connection.consume(count);
    }
}

impl Drop for Upload<'_, '_> {
    fn drop(&mut self) {
        self.uploads.slow_room.fetch_add(self.charged, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::net::{TcpListener, TcpStream};
    use std::thread::{self, Scope, ScopedJoinHandle};

    use super::*;
    use crate::net;

    const VALUE: usize = 200_000;

    /// Sends a large `SET`, except for its last `missing` bytes. Returns those, and the thread that reads the command.
    fn upload<'s>(
        scope: &'s Scope<'s, '_>,
        uploads: &'s Uploads,
        missing: usize,
    ) -> (impl FnOnce(), ScopedJoinHandle<'s, io::Result<Request>>) {
        let listener = TcpListener::bind(net::loopback(0)).unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let reader = scope.spawn(move || {
            let mut connection = net::accept(listener.accept()?.0, None, Duration::from_mins(1))?;
            let backlog = connection.get_mut().socket().keep_backlog()?;
            let (request, slot) = uploads.read_command(&mut connection, &backlog)?;
            assert!(slot.is_some(), "a large command is executed with a slot");
            Ok(request)
        });
        let mut bytes = resp::encode_command(&words());
        let rest = bytes.split_off(bytes.len() - missing);
        let _ = client.write_all(&bytes); // the server may refuse it
        (move || drop(client.write_all(&rest)), reader)
    }

    fn words() -> Vec<Vec<u8>> {
        vec![b"SET".to_vec(), b"k".to_vec(), (0..=255).cycle().take(VALUE).collect()]
    }

    #[test]
    fn slow_uploads_hold_up_nobody_and_arrive_whole() {
        let uploads = Uploads::new();
        thread::scope(|scope| {
            let stops = (0..5 * SLOTS).map(|n| 1 + n * VALUE / (5 * SLOTS));
            let slow: Vec<_> = stops.map(|missing| upload(scope, &uploads, missing)).collect();
            for (finish, reader) in [upload(scope, &uploads, 0)].into_iter().chain(slow) {
                finish();
                assert!(reader.join().unwrap().unwrap() == Request::Words(words()));
            }
        });
        assert_eq!(uploads.slow_room.into_inner(), MAX_SLOW_BYTES);
    }

    #[test]
    fn a_slow_upload_is_refused_if_there_is_no_room() {
        let uploads = Uploads { slow_room: AtomicUsize::new(VALUE / 2), ..Uploads::new() };
        thread::scope(|scope| {
            let (_finish, reader) = upload(scope, &uploads, 10);
            assert_eq!(reader.join().unwrap().unwrap_err().kind(), ErrorKind::ConnectionAborted);
        });
        assert_eq!(uploads.slow_room.into_inner(), VALUE / 2);
    }
}
