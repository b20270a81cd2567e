//! Opens and accepts connections. Plain TCP is allowed only on loopback addresses; all others require mutual TLS.

use std::io::{self, BufReader, ErrorKind, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};

use crate::log::Complaints;
use crate::socket::GiveUp;
pub use crate::socket::Socket;
use crate::tls::Tls;

/// The maximum number of connections per listener. Each uses a thread.
pub(crate) const MAX_CONNECTIONS: usize = 2048;

/// The total time allowed for a handshake, which ends when the handler calls [`Socket::set_idle_limit`].
const HANDSHAKE: Duration = Duration::from_secs(10);

/// The timeout of the first attempt to connect, if the caller can cancel. Each retry increases the timeout by this
/// amount.
const ATTEMPT: Duration = Duration::from_millis(50);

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
    connect_unless(address, tls, timeout, None)
}

/// Like [`connect`], but stops waiting when `give_up` returns `true`.
pub(crate) fn connect_unless(
    address: SocketAddr,
    tls: Option<(&Tls, &str)>,
    timeout: Duration,
    give_up: Option<&GiveUp>,
) -> io::Result<Connection> {
    let began = Instant::now();
    // A connection attempt cannot be interrupted. To allow cancellation, make several short attempts with increasing
    // timeouts, and check `give_up` between them.
    let mut attempt = if give_up.is_some() { ATTEMPT.min(timeout) } else { timeout };
    let goes_on = || began.elapsed() < timeout && give_up.is_some_and(|give_up| !give_up());
    let tcp = loop {
        match TcpStream::connect_timeout(&address, attempt) {
            Err(error) if error.kind() == ErrorKind::TimedOut && goes_on() => attempt += ATTEMPT,
            result => break result?,
        }
    };
    let mut socket = Socket::new(tcp, timeout, None)?;
    socket.set_patience(timeout, give_up)?;
    Ok(BufReader::new(match tls {
        Some((tls, name)) => tls.connect(socket, name)?,
        None => Box::new(socket),
    }))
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
pub fn ensure_protected(address: SocketAddr, tls: Option<&Tls>) -> Result<()> {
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
    listen_or_refuse(address, tls, spawn, b"", serve)
}

/// Like [`listen`], but sends `refusal` before closing a connection that exceeds the connection limit. With TLS, such
/// a connection is closed without a message.
pub(crate) fn listen_or_refuse(
    address: SocketAddr,
    tls: Option<Tls>,
    spawn: fn(Box<dyn FnOnce() + Send>),
    refusal: &'static [u8],
    serve: impl Fn(&mut Connection) -> io::Result<()> + Send + Sync + 'static,
) -> Result<SocketAddr> {
    ensure_protected(address, tls.as_ref())?;
    let refusal = if tls.is_some() { b"" } else { refusal };
    let listener =
        TcpListener::bind(address).with_context(|| format!("cannot listen on {address}"))?;
    let address = listener.local_addr()?;
    let handle = Arc::new(move |socket| serve(&mut accept(socket, tls.as_ref(), HANDSHAKE)?));
    let complaints = Arc::new(Complaints::default());
    let accept = move || loop {
        match listener.accept() {
            Ok((mut socket, _)) if Arc::strong_count(&handle) > MAX_CONNECTIONS => {
                // This does not block, because the send buffer of a new socket has room for the message.
                let _ = socket.write_all(refusal);
                complaints.log(format!("refuses more than {MAX_CONNECTIONS} connections"));
            }
            Ok((socket, from)) => {
                let (handle, complaints) = (Arc::clone(&handle), Arc::clone(&complaints));
                spawn(Box::new(move || {
                    if let Err(error) = handle(socket)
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
    let (started, has_started) = std::sync::mpsc::channel();
    spawn(Box::new(move || {
        let _ = started.send(());
        accept();
    }));
    has_started.recv().with_context(|| format!("cannot start a thread to listen on {address}"))?;
    Ok(address)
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
