//! Carries labrpc calls over TCP.
//!
//! ```text
//!  caller ── frame of the version: who calls whom ────▶ server
//!         ◀─ frame of the version: welcome, or why not
//!         ── frame n: method, 0, request ─────────────▶          for n = 1, 2, ...
//!         ◀─ frame n: reply ───────────────────────────
//! ```
//!
//! Every frame has a number. The first two frames are the handshake, and their number is the protocol version. In later
//! frames, the number is `n` for the connection's n-th call.
//!
//! Frames between servers also carry the position of the sender's disk; see `link`.
//!
//! Each connection carries one call at a time, so concurrent calls use separate connections. As a result, the calling
//! task reads its own reply, the handler runs in the connection's task, and a snapshot does not hold up heartbeats.

mod gate;
mod hello;
mod link;

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use labrpc::harness::{Transport, dispatch};
use labrpc::{NoReply, Service};
use parking_lot::Mutex;

pub use self::gate::Gate;
use self::gate::Standing;
use self::link::Link;
use crate::data::Data;
use crate::frame::invalid;
use crate::log::{self, Complaints};
use crate::net::Connection;
use crate::socket::GiveUp;
use crate::tls::{self, Tls};
use crate::{Address, caller};

/// The default value of [`Member::max_message`], in bytes: all that fits into a frame beside the sender's position.
pub const MAX_MESSAGE: usize = u32::MAX as usize - size_of::<u64>();

/// The transfer rate that timeouts allow for. A call's timeout grows by `request size / BYTES_PER_SECOND` seconds,
/// because the server may have to save the data.
const BYTES_PER_SECOND: usize = 5 << 20;

/// How long a server keeps an idle connection open. Callers stop reusing a connection after half this time.
const IDLE: Duration = Duration::from_mins(1);

/// A connection that has been idle for less than this time is assumed to be still open, and is reused without a check.
/// No server can restart this quickly.
const FRESH: Duration = Duration::from_millis(1);

/// The bounds of the exponential backoff after a failed connection attempt. The maximum is well below an election
/// timeout, so that a restarted server hears from its leader in time.
const BACK_OFF_MIN: Duration = Duration::from_millis(5);
const BACK_OFF_MAX: Duration = Duration::from_millis(50);

/// Identifies a server within its cluster, and holds the settings for its connections to the other servers.
#[derive(Clone)]
pub struct Member {
    /// The name of the cluster.
    pub cluster: String,
    /// The initial number of servers in the cluster, or 0 if this server joined later.
    pub size: usize,
    /// This server's number.
    pub me: usize,
    /// The size limit of a request or a reply, in bytes.
    pub max_message: usize,
    /// This server's certificates, or `None` if the cluster does not use TLS.
    pub tls: Option<Tls>,
}

impl Member {
    /// Answers the calls on a connection until it ends. The handshake checks that neither server has lost its data.
    /// Calls `hear` with the caller's server number before handling each request. Passes a client on to `gate`.
    pub(crate) fn answer(
        &self,
        data: &Arc<Data>,
        gate: Option<&Gate>,
        connection: &mut Connection,
        service: &OnceLock<Service>,
        hear: impl Fn(usize),
    ) -> io::Result<()> {
        let hello = hello::read(connection)?;
        if let (hello::CLIENT, Some(gate)) = (hello.0, gate) {
            return gate.answer(self, &hello.1, connection, service);
        }
        let (caller, link) = hello::welcome(self, data, hello, connection)?;
        connection.get_mut().socket().set_idle_limit(Some(IDLE))?;
        loop {
            let mut body = Vec::new();
            let number = link.read(connection, self.max_message, &mut body)?;
            hear(caller);
            let (method, request) = split(&body)?;
            let Some(service) = service.get() else { return Ok(()) };
            let reply = dispatch(service, method, request).map_err(invalid)?;
            drop(body);
            link.send(connection, number, &[&reply])?;
        }
    }
}

/// Splits the body of a request into the method and its encoded argument.
pub fn split(body: &[u8]) -> io::Result<(&str, &[u8])> {
    let end = body.iter().position(|byte| *byte == 0);
    let end = end.ok_or_else(|| invalid("a request has no method"))?;
    Ok((str::from_utf8(&body[..end]).map_err(invalid)?, &body[end + 1..]))
}

/// A method, and the binary logarithm of a request's size. A retry is in the same class as the first attempt, but a
/// heartbeat is not in the class of a large request.
type CallClass = (String, u32);

/// How long the last call of a class waited. The next may wait twice as long; otherwise, a call that a slow disk or a slow
/// commit always delays beyond the timeout would be retried forever.
#[derive(Default)]
struct LastWait {
    length: Mutex<Duration>,
    /// Of the calls that cannot be cancelled, only the one that holds this lock gets the extra time, so that calls to a
    /// hung server do not pile up.
    turn: Mutex<()>,
}

/// A connection after its handshake.
pub(crate) struct Pooled {
    connection: Connection,
    link: Link,
    calls: u64,
    last_used: Instant,
}

/// A pool of connections to another server.
pub struct Peer {
    member: Member,
    to: usize,
    address: Address,
    /// The caller's data folder, or `None` if the caller is a client.
    data: Option<Arc<Data>>,
    timeout: Duration,
    last_waits: Mutex<BTreeMap<CallClass, Arc<LastWait>>>,
    /// The idle connections, most recently used last.
    idle: Mutex<Vec<Pooled>>,
    /// The time of the last failed connection attempt, and how long to back off after it.
    back_off: Mutex<Option<(Instant, Duration)>>,
    /// How the last handshake ended, if there was one.
    standing: Mutex<Option<Standing>>,
    complaints: Complaints,
    /// Whether the log says that the server has stopped answering.
    has_complained: AtomicBool,
    replies: AtomicU64,
    snapshots: Complaints,
}

impl Peer {
    /// Creates a pool for a client's calls to server `to`. A call fails after `timeout`, which includes connecting
    /// but starts over while the request or the reply is being transferred.
    /// If the server still completes handshakes, each retry waits twice as long.
    pub fn new(member: Member, to: usize, address: impl Into<Address>, timeout: Duration) -> Peer {
        let (last_waits, idle, back_off, complaints) = Default::default();
        let address = address.into();
        Peer {
            member,
            to,
            address,
            data: None,
            timeout,
            last_waits,
            idle,
            back_off,
            standing: Mutex::default(),
            complaints,
            has_complained: AtomicBool::new(false),
            replies: AtomicU64::new(0),
            snapshots: Complaints::default(),
        }
    }

    /// Makes this the pool of the server that has this data folder.
    pub(crate) fn with_data(self, data: Arc<Data>) -> Peer {
        Peer { data: Some(data), ..self }
    }

    pub(crate) fn address(&self) -> &Address {
        &self.address
    }

    /// Opens a connection. This takes up to `timeout`, plus the round trips that it needs.
    pub(crate) fn connect(&self, give_up: Option<&GiveUp>) -> io::Result<Pooled> {
        let name = tls::name_of(self.to);
        let tls = self.member.tls.as_ref().map(|tls| (tls, &*name));
        let connect = || self.address.connect_unless(tls, self.timeout, give_up);
        let greeted = match &self.data {
            Some(data) => hello::greet(&self.member, data, self.to, connect),
            None => connect().and_then(|to| hello::greet_as_client(&self.member, self.to, to)),
        };
        let greeted = greeted.map_err(tls::explain);
        *self.standing.lock() = Some(Standing::after(greeted.as_ref().err()));
        let (connection, link) = greeted?;
        Ok(Pooled { connection, link, calls: 0, last_used: Instant::now() })
    }

    /// Takes an idle connection from the pool, or opens a new one.
    fn take(&self, give_up: Option<&GiveUp>) -> io::Result<Pooled> {
        let mut idle = self.idle.lock();
        let expired = idle.iter().take_while(|idle| idle.last_used.elapsed() > IDLE / 2).count();
        idle.drain(..expired);
        while let Some(mut pooled) = idle.pop() {
            // Check that the connection is still open, since the server may have restarted. Losing a vote request to a
            // stale connection would cost a whole election timeout.
            if pooled.last_used.elapsed() < FRESH
                || pooled.connection.get_mut().socket().is_quiet()?
            {
                return Ok(pooled);
            }
        }
        drop(idle);
        let back_off = *self.back_off.lock();
        if back_off.is_some_and(|(since, pause)| since.elapsed() < pause) {
            return Err(ErrorKind::NotConnected.into());
        }
        let connection = self.connect(give_up);
        let pause = back_off.map_or(BACK_OFF_MIN, |(_, pause)| BACK_OFF_MAX.min(2 * pause));
        *self.back_off.lock() = connection.is_err().then(|| (Instant::now(), pause));
        connection
    }

    fn exchange(
        &self,
        method: &str,
        request: &[u8],
        give_up: Option<&GiveUp>,
    ) -> io::Result<Vec<u8>> {
        let (size, limit) = (method.len() + 1 + request.len(), self.member.max_message);
        if size > limit {
            let advice = "raise `max_message` on all servers";
            return Err(invalid(format!("{method} exceeds the limit of {limit} bytes: {advice}")));
        }
        let Pooled { mut connection, link, calls, .. } = self.take(give_up)?;
        let time_left = connection.get_mut().socket().take_deadline();
        let connecting = time_left.map_or(Duration::ZERO, |left| self.timeout.saturating_sub(left));
        // The line quotes the method, so it is true even of a call that only has a similar name.
        if self.data.is_some() && (method.contains("Snap") || method.contains("snap")) {
            self.snapshots.log(format!("sends {method} to S{} ({} bytes)", self.to, request.len()));
        }
        let class = (method.to_owned(), size.ilog2());
        let last_wait = Arc::clone(self.last_waits.lock().entry(class).or_default());
        let turn = last_wait.turn.try_lock();
        let is_patient = turn.is_some() || give_up.is_some();
        let usual = self.timeout + Duration::from_secs((size / BYTES_PER_SECOND) as u64);
        let timeout = if is_patient { usual.max(2 * *last_wait.length.lock()) } else { usual };
        connection.get_mut().socket().set_patience(timeout.saturating_sub(connecting), give_up)?;
        let (number, mut reply) = (calls + 1, Vec::new());
        let began = Instant::now();
        let answered = link
            .send(&mut connection, number, &[method.as_bytes(), &[0], request])
            .and_then(|()| link.read(&mut connection, limit, &mut reply));
        if is_patient {
            *last_wait.length.lock() = (connecting + began.elapsed()).min(timeout); // this process may have been paused
        }
        if answered.is_err() {
            // The rest of this request would compete with its retry.
            connection.get_mut().socket().discard_unsent();
            caller::note_lost_reply();
        }
        match answered {
            Ok(answered) if answered == number => {}
            Ok(gate::REFUSED) if self.data.is_none() => {
                return Err(io::Error::other(gate::Refused(String::from_utf8_lossy_owned(reply))));
            }
            Ok(_) => return Err(invalid("received a reply to a different call")),
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                let seconds = timeout.as_secs_f32();
                return Err(io::Error::other(format!(
                    "connected, but no reply to {method} within {seconds:.1} s"
                )));
            }
            Err(error) => return Err(error),
        }
        self.replies.fetch_add(1, Relaxed);
        if self.has_complained.swap(false, Relaxed) {
            log::warn(&format!("calls S{} at {}: it answers again", self.to, self.address));
            self.complaints.allow_repeats();
        }
        self.idle.lock().push(Pooled {
            connection,
            link,
            calls: number,
            last_used: Instant::now(),
        });
        Ok(reply)
    }

    /// Makes a call, but stops waiting for the reply when `give_up` returns `true`.
    pub(crate) fn call_unless(
        &self,
        method: &str,
        request: &[u8],
        give_up: Option<&GiveUp>,
    ) -> Result<Vec<u8>, NoReply> {
        let replies = self.replies.load(Relaxed);
        self.exchange(method, request, give_up).map_err(|error| self.fail(&error, replies, give_up))
    }

    /// Handles the failure of a call, before which the server had sent this many `replies`.
    fn fail(&self, error: &io::Error, replies: u64, give_up: Option<&GiveUp>) -> NoReply {
        // Drop the idle connections too. If the server's machine has rebooted, each of them would fail another call.
        self.idle.lock().clear();
        // A call that was cancelled, or not sent because of the backoff, says nothing about the server.
        let is_news = error.kind() != ErrorKind::NotConnected && !give_up.is_some_and(|f| f());
        let (to, address) = (self.to, &self.address);
        if is_news && self.complaints.log(format!("calls S{to} at {address}: {}", cause(error))) {
            self.has_complained.fetch_or(self.replies.load(Relaxed) == replies, Relaxed);
        }
        // Sleep briefly, so that a caller that retries at once does not spin.
        std::thread::sleep(BACK_OFF_MIN);
        NoReply
    }
}

/// Describes why a call or a handshake failed.
pub(crate) fn cause(error: &io::Error) -> String {
    use ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof, WouldBlock};
    match error.kind() {
        BrokenPipe | ConnectionReset | UnexpectedEof => "the connection was closed".to_owned(),
        WouldBlock => "no reply to the handshake".to_owned(),
        ErrorKind::ConnectionRefused => "connection refused".to_owned(),
        _ => error.to_string(),
    }
}

impl Transport for Peer {
    fn call(&self, method: &str, request: &[u8]) -> Result<Vec<u8>, NoReply> {
        self.call_unless(method, request, None)
    }
}

#[cfg(test)]
mod tests;
