//! labrpc over TCP.
//!
//! ```text
//!  caller ── frame VERSION: cluster, size, from, to ──▶ server
//!         ◀─ frame VERSION: empty, or why it refuses ──
//!         ── frame n: method, 0, request ─────────────▶          for n = 1, 2, ...
//!         ◀─ frame n: reply ───────────────────────────
//! ```
//!
//! A connection carries one call at a time, and concurrent calls use several. So the calling task reads its own
//! reply, the handler runs in the connection's task, and a snapshot does not hold up heartbeats.

use std::io::{self, ErrorKind};
use std::time::{Duration, Instant};

use labrpc::harness::{Transport, dispatch};
use labrpc::{NoReply, Service};
use parking_lot::Mutex;

use crate::Address;
use crate::frame::{self, invalid};
use crate::log::Complaints;
use crate::net::Connection;
use crate::tls::{self, Tls};

const VERSION: u64 = 1;

/// The default of [`Member::max_message`].
pub const MAX_MESSAGE: usize = 256 << 20;

/// The size limit before the caller is known.
const MAX_HELLO: usize = 1024;

/// A server closes a connection that is idle for this time. Callers reuse one only within half of it.
const IDLE: Duration = Duration::from_mins(1);

/// No server restarts within this time, so a connection that has just been used needs no check.
const FRESH: Duration = Duration::from_millis(1);

/// The pause after a failed attempt to connect, which doubles. The maximum is well below an election timeout, so
/// that a restarted server hears from its leader in time.
const BACK_OFF_MIN: Duration = Duration::from_millis(5);
const BACK_OFF_MAX: Duration = Duration::from_millis(50);

/// A server's place in its cluster.
#[derive(Clone)]
pub struct Member {
    /// The name of the cluster.
    pub cluster: String,
    /// The number of servers.
    pub size: usize,
    /// This server's number.
    pub me: usize,
    /// The size limit of a request or a reply, in bytes.
    pub max_message: usize,
    /// Its certificates, if the cluster uses TLS.
    pub tls: Option<Tls>,
}

impl Member {
    /// Answers the calls on a connection until it ends.
    pub fn answer(&self, connection: &mut Connection, service: &Service) -> io::Result<()> {
        let mut body = Vec::new();
        let version = frame::read(connection, MAX_HELLO, &mut body).map_err(stranger)?;
        let verdict = self.admit(version, &body, |from| connection.get_ref().may_be(from));
        let refusal = verdict.clone().err().unwrap_or_default();
        connection.get_mut().send(&frame::encode(VERSION, &[refusal.as_bytes()])?)?;
        verdict.map_err(invalid)?;
        connection.get_mut().socket().set_idle_limit(Some(IDLE))?;
        loop {
            let number = frame::read(connection, self.max_message, &mut body)?;
            let (method, request) = split(&body)?;
            let reply = dispatch(service, method, request).map_err(invalid)?;
            body = Vec::new(); // an idle connection must not hold on to a snapshot
            connection.get_mut().send(&frame::encode(number, &[&reply])?)?;
        }
    }

    fn hello(&self, to: usize) -> Vec<u8> {
        labgob::to_bytes(&(&self.cluster, self.size, self.me, to))
    }

    fn admit(
        &self,
        version: u64,
        hello: &[u8],
        may_be: impl Fn(usize) -> bool,
    ) -> Result<(), String> {
        if version != VERSION {
            return Err(format!("the caller has protocol version {version}, not {VERSION}"));
        }
        let (cluster, size, from, to): (String, usize, usize, usize) =
            labgob::from_bytes(hello).map_err(|error| format!("invalid handshake: {error}"))?;
        if cluster != self.cluster {
            Err(format!("the caller belongs to cluster {cluster:?}, not {:?}", self.cluster))
        } else if size != self.size {
            Err(format!("the caller knows {size} servers, not {}", self.size))
        } else if to != self.me {
            Err(format!("the caller wants S{to}, but has reached S{}", self.me))
        } else if from >= size || !may_be(from) {
            Err(format!("the caller cannot prove that it is S{from}"))
        } else {
            Ok(())
        }
    }
}

fn stranger(error: io::Error) -> io::Error {
    match error.kind() {
        ErrorKind::InvalidData => invalid(format!("no valid handshake: {error}")),
        _ => error,
    }
}

/// Splits the body of a request into the method and its encoded argument.
pub fn split(body: &[u8]) -> io::Result<(&str, &[u8])> {
    let end = body.iter().position(|byte| *byte == 0);
    let end = end.ok_or_else(|| invalid("a request has no method"))?;
    Ok((str::from_utf8(&body[..end]).map_err(invalid)?, &body[end + 1..]))
}

/// The connections to another server.
pub struct Peer {
    member: Member,
    to: usize,
    address: Address,
    timeout: Duration,
    /// Unused connections, each with the number and the time of its last call; the newest is last.
    idle: Mutex<Vec<(Connection, u64, Instant)>>,
    /// When connecting last failed, and the pause from then on.
    back_off: Mutex<Option<(Instant, Duration)>>,
    complaints: Complaints,
}

impl Peer {
    /// Prepares calls from `member` to server `to`. A call fails if that is silent for `timeout`.
    pub fn new(member: Member, to: usize, address: impl Into<Address>, timeout: Duration) -> Peer {
        let (idle, back_off, complaints) = Default::default();
        Peer { member, to, address: address.into(), timeout, idle, back_off, complaints }
    }

    fn connect(&self) -> io::Result<Connection> {
        let name = tls::name_of(self.to);
        let tls = self.member.tls.as_ref().map(|tls| (tls, &*name));
        let mut connection = self.address.connect(tls, self.timeout)?;
        connection.get_mut().send(&frame::encode(VERSION, &[&self.member.hello(self.to)])?)?;
        let mut refusal = Vec::new();
        frame::read(&mut connection, MAX_HELLO, &mut refusal).map_err(stranger)?;
        if refusal.is_empty() {
            Ok(connection)
        } else {
            Err(invalid(String::from_utf8_lossy(&refusal)))
        }
    }

    /// Returns a connection, and the number of its last call.
    fn take(&self) -> io::Result<(Connection, u64)> {
        let mut idle = self.idle.lock();
        let expired = idle.iter().take_while(|(_, _, used)| used.elapsed() > IDLE / 2).count();
        idle.drain(..expired);
        while let Some((mut connection, number, used)) = idle.pop() {
            // The server may have restarted. A vote request that is lost in this way costs an election timeout.
            if used.elapsed() < FRESH || connection.get_mut().socket().is_quiet()? {
                return Ok((connection, number));
            }
        }
        drop(idle);
        let back_off = *self.back_off.lock();
        if back_off.is_some_and(|(since, pause)| since.elapsed() < pause) {
            return Err(ErrorKind::NotConnected.into());
        }
        let connection = self.connect();
        let pause = back_off.map_or(BACK_OFF_MIN, |(_, pause)| BACK_OFF_MAX.min(2 * pause));
        *self.back_off.lock() = connection.is_err().then(|| (Instant::now(), pause));
        Ok((connection?, 0))
    }

    fn exchange(&self, method: &str, request: &[u8]) -> io::Result<Vec<u8>> {
        let (size, limit) = (method.len() + 1 + request.len(), self.member.max_message);
        if size > limit {
            let advice = "raise `max_message` on all servers";
            return Err(invalid(format!("{method} has more than {limit} bytes: {advice}")));
        }
        let (mut connection, last) = self.take()?;
        let (number, mut reply) = (last + 1, Vec::new());
        connection.get_mut().send(&frame::encode(number, &[method.as_bytes(), &[0], request])?)?;
        if frame::read(&mut connection, self.member.max_message, &mut reply)? != number {
            return Err(invalid("a reply belongs to another call"));
        }
        self.idle.lock().push((connection, number, Instant::now()));
        Ok(reply)
    }
}

impl Transport for Peer {
    fn call(&self, method: &str, request: &[u8]) -> Result<Vec<u8>, NoReply> {
        self.exchange(method, request).map_err(|error| {
            // If the server's machine has restarted, each of these would make another call fail.
            self.idle.lock().clear();
            let why = match error.kind() {
                ErrorKind::InvalidData => error.to_string(),
                _ => "no reply".to_owned(),
            };
            self.complaints.log(format!("calls S{} at {}: {why}", self.to, self.address));
            std::thread::sleep(BACK_OFF_MIN); // so that a caller that retries does not spin
            NoReply
        })
    }
}

#[cfg(test)]
mod tests;
