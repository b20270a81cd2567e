//! Opens and accepts connections. Plain TCP is allowed only on loopback addresses; all others require mutual TLS.

use std::io::{self, BufReader, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use crate::frame::invalid;
use crate::log::Complaints;
pub use crate::socket::Socket;
use crate::socket::{GiveUp, SLICE};
use crate::tls::{self, Tls};

/// The maximum number of connections per listener. Each uses a thread.
pub(crate) const MAX_CONNECTIONS: usize = 2048;

/// The total time allowed for a handshake, which ends when the handler calls [`Socket::set_idle_limit`].
const HANDSHAKE: Duration = Duration::from_secs(10);

/// The round trips that a new connection needs: for TCP, for TLS and for the handshake.
const ROUND_TRIPS: u32 = 3;

/// The size in bytes of the read buffer for an incoming connection. Pipelined write commands that fit in one read are
/// saved to disk together.
const READ_BUFFER: usize = 64 << 10;

/// A socket, with or without encryption.
pub trait Stream: Read + Write + Send {
    /// Returns the underlying socket.
    fn socket(&mut self) -> &mut Socket;

    /// Returns `false` if the caller's TLS certificate does not belong to the given server. Without TLS there is
    /// nothing to check, so this returns `true`.
    fn may_be(&self, _server: usize) -> bool {
        true
    }

    /// Writes and flushes these bytes.
    fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.write_all(bytes)?;
        self.flush()
    }
}

impl Stream for Socket {
    fn socket(&mut self) -> &mut Socket {
        self
    }
}

/// A stream with a buffer for reading.
pub type Connection = BufReader<Box<dyn Stream>>;

/// Connects to an address. With TLS, the server's certificate must have the given name. `timeout` also applies to
/// each later read and write.
pub fn connect(
    address: SocketAddr,
    tls: Option<(&Tls, &str)>,
    timeout: Duration,
) -> io::Result<Connection> {
    crate::Address::from(address).connect(tls, timeout)
}

/// Like [`connect`], but waits up to `share` for TCP, and stops waiting when `give_up` returns `true`.
///
/// No wait outlasts `deadline`, until [`Socket::take_deadline`] is called. The time that a distant server's round trips
/// take is added to it.
pub(crate) fn connect_by(
    address: SocketAddr,
    share: Duration,
    deadline: Instant,
    tls: Option<(&Tls, &str)>,
    timeout: Duration,
    give_up: Option<&GiveUp>,
) -> io::Result<Connection> {
    let began = Instant::now();
    let tcp = open(address, share, give_up)?;
    let mut socket = Socket::new(tcp, timeout, None)?;
    socket.set_patience(timeout, give_up)?;
    socket.set_deadline(deadline + ROUND_TRIPS * began.elapsed());
    Ok(BufReader::new(match tls {
        Some((tls, name)) => tls.connect(socket, name).map_err(tls::explain)?,
        None => Box::new(socket),
    }))
}

fn open(address: SocketAddr, limit: Duration, give_up: Option<&GiveUp>) -> io::Result<TcpStream> {
    let connect = move || TcpStream::connect_timeout(&address, limit.max(SLICE));
    let Some(give_up) = give_up else { return connect() };
    // The attempt cannot be interrupted, so it is left to another thread.
    let (done, result) = mpsc::channel();
    std::thread::Builder::new().spawn(move || done.send(connect()))?;
    loop {
        match result.recv_timeout(SLICE) {
            Ok(tcp) => return tcp,
            Err(_) if give_up() => return Err(ErrorKind::TimedOut.into()),
            Err(_) => {}
        }
    }
}

/// The cause of an error that no retry can cure: the two sides have different settings or certificates.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Mismatch(String);

impl Mismatch {
    pub(crate) fn error(cause: impl Into<String>) -> io::Error {
        invalid(Mismatch(cause.into()))
    }

    pub(crate) fn is_cause_of(error: &io::Error) -> bool {
        error.get_ref().is_some_and(<dyn std::error::Error + Send + Sync>::is::<Mismatch>)
    }
}

/// Wraps an incoming connection. Reads fail once `limit` has passed, unless the handler has ended the handshake by
/// calling `Socket::set_idle_limit`.
pub(crate) fn accept(
    socket: TcpStream,
    tls: Option<&Tls>,
    limit: Duration,
) -> io::Result<Connection> {
    let socket = Socket::new(socket, limit, Some(Instant::now() + limit))?;
    let stream = match tls {
        Some(tls) => tls.accept(socket)?,
        None => Box::new(socket),
    };
    Ok(BufReader::with_capacity(READ_BUFFER, stream))
}

/// Fails if traffic to or from this address could leave the machine unencrypted: it is not a loopback address, and
/// `tls` is `None`.
pub(crate) fn ensure_protected(address: SocketAddr, tls: Option<&Tls>) -> Result<()> {
    ensure!(
        address.ip().is_loopback() || tls.is_some(),
        "{address} is not a loopback address, so it needs `certs`: create them with `raftd certs` or `Cluster::create_certs`"
    );
    Ok(())
}

/// Starts listening, and returns the address that was bound. The listener runs until the process ends, and calls
/// `serve` in a separate thread for each connection.
///
/// The `spawn` argument starts those threads. Under labrt, pass [`spawn_task`], so that `serve` can call lab code.
/// Elsewhere, pass [`spawn_thread`].
pub fn listen(
    address: SocketAddr,
    tls: Option<Tls>,
    spawn: fn(Box<dyn FnOnce() + Send>),
    serve: impl Fn(&mut Connection) -> io::Result<()> + Send + Sync + 'static,
) -> Result<SocketAddr> {
    let listener = bind(address, tls.as_ref())?;
    let address = listener.local_addr()?;
    let accept = move || listener.accept().map(|(socket, from)| (socket, from, ()));
    serve_each(address, accept, tls, spawn, b"", move |connection, ()| serve(connection))?;
    Ok(address)
}

/// Like [`listen`], but gets each connection from `next`, with a value for `serve`. Sends `refusal` before closing a
/// connection that exceeds the connection limit. With TLS, such a connection is closed without a message.
pub(crate) fn serve_each<T: Send + 'static>(
    address: SocketAddr,
    next: impl Fn() -> io::Result<(TcpStream, SocketAddr, T)> + Send + 'static,
    tls: Option<Tls>,
    spawn: fn(Box<dyn FnOnce() + Send>),
    refusal: &'static [u8],
    serve: impl Fn(&mut Connection, T) -> io::Result<()> + Send + Sync + 'static,
) -> Result<()> {
    let refusal = if tls.is_some() { b"" } else { refusal };
    let handle =
        Arc::new(move |socket, value| serve(&mut accept(socket, tls.as_ref(), HANDSHAKE)?, value));
    let complaints = Arc::new(Complaints::default());
    let accept = move || loop {
        match next() {
            Ok((mut socket, ..)) if Arc::strong_count(&handle) > MAX_CONNECTIONS => {
                // This does not block, because the send buffer of a new socket has room for the message.
                let _ = socket.write_all(refusal);
                complaints.log(format!("refuses more than {MAX_CONNECTIONS} connections"));
            }
            Ok((socket, from, value)) => {
                let (handle, complaints) = (Arc::clone(&handle), Arc::clone(&complaints));
                spawn(Box::new(move || {
                    if let Err(error) = handle(socket, value).map_err(tls::explain)
                        && error.kind() == ErrorKind::InvalidData
                    {
                        complaints.log(format!("refuses {}: {error}", from.ip()));
                    }
                }));
            }
            Err(error) => {
                complaints.log(format!("cannot accept on {address}: {error}"));
                std::thread::sleep(Duration::from_millis(50));
            }
        }
    };
    let (started, has_started) = mpsc::channel();
    spawn(Box::new(move || {
        let _ = started.send(());
        accept();
    }));
    has_started.recv().with_context(|| format!("cannot start a thread to listen on {address}"))
}

pub(crate) fn bind(address: SocketAddr, tls: Option<&Tls>) -> Result<TcpListener> {
    ensure_protected(address, tls)?;
    TcpListener::bind(address).with_context(|| format!("cannot listen on {address}"))
}

/// Spawns `job` as a labrt task, so that it can call lab code. In a real server, such a task is not simulated.
pub fn spawn_task(job: Box<dyn FnOnce() + Send>) {
    labrt::thread::spawn(job);
}

/// Spawns an OS thread. If that fails, the job is dropped, so a listener loses only that one connection.
pub fn spawn_thread(job: Box<dyn FnOnce() + Send>) {
    let _ = std::thread::Builder::new().spawn(job);
}

/// Returns the address `127.0.0.1:port`. Listening on port 0 lets the OS choose a free port.
pub fn loopback(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

/// Tries to raise the limit on open files and sockets, which usually defaults to 1,024 or less.
pub fn raise_file_limit() {
    use nix::sys::resource::{Resource::RLIMIT_NOFILE, getrlimit, setrlimit};
    if let Ok((soft, hard)) = getrlimit(RLIMIT_NOFILE) {
        // 10,240 is the highest limit that macOS allows.
        let _ = setrlimit(RLIMIT_NOFILE, hard.min(10_240).max(soft), hard);
    }
}
