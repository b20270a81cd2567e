//! Calls from client programs. They use the servers' port and frames, but a separate handshake, and reach only the
//! methods that are open to them.

use std::io;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use labrpc::harness::dispatch;
use labrpc::{NoReply, Service};
use parking_lot::RwLock;

use super::{IDLE, Member, Peer, hello, split};
use crate::frame::{self, invalid};
use crate::net::{Connection, MAX_CONNECTIONS, Mismatch};
use crate::resp::MAX_COMMAND;
use crate::socket::GiveUp;

/// The frame number of a reply that holds the reason for refusing a request. Calls are numbered from 1.
pub(super) const REFUSED: u64 = 0;

/// The other connections are reserved for servers.
const MAX_CLIENTS: usize = MAX_CONNECTIONS / 2;

/// Returns the size limit of a client's request, which leaves room for a server to pass it on.
fn request_limit(member: &Member) -> usize {
    MAX_COMMAND.min(member.max_message / 2)
}

/// The server's side of its clients' connections.
#[derive(Default)]
pub struct Gate {
    methods: Vec<&'static str>,
    clients: AtomicUsize,
    /// Held for reading while a request is in progress.
    open: RwLock<()>,
}

impl Gate {
    /// Lets clients call these methods.
    pub fn new(methods: Vec<&'static str>) -> Gate {
        Gate { methods, ..Gate::default() }
    }

    /// Waits briefly for the requests in progress, and exits the process.
    pub fn stop(&self, host: &crate::Host) -> ! {
        crate::process::stop(&self.open, &host.data)
    }

    pub(super) fn answer(
        &self,
        member: &Member,
        hello: &[u8],
        connection: &mut Connection,
        service: &OnceLock<Service>,
    ) -> io::Result<()> {
        let service = if self.clients.fetch_add(1, Relaxed) < MAX_CLIENTS {
            service.get().ok_or_else(|| "the service has not started yet".to_owned())
        } else {
            Err(format!("the server has {MAX_CLIENTS} client connections already"))
        };
        let result = hello::welcome_client(member, hello, connection, service)
            .and_then(|service| self.answer_calls(member, connection, service));
        self.clients.fetch_sub(1, Relaxed);
        result
    }

    fn answer_calls(
        &self,
        member: &Member,
        connection: &mut Connection,
        service: &Service,
    ) -> io::Result<()> {
        connection.get_mut().socket().set_idle_limit(Some(IDLE))?;
        loop {
            let mut body = Vec::new();
            let number = frame::read(connection, request_limit(member), &mut body)?;
            let (method, request) = split(&body)?;
            let _in_progress = self.open.read();
            let reply = if self.methods.contains(&method) {
                dispatch(service, method, request)
            } else {
                Err(format!("clients may call only {:?}", self.methods))
            };
            let refusal = match reply {
                Ok(reply) if reply.len() <= member.max_message => {
                    frame::send(connection.get_mut(), number, &[&reply])?;
                    continue;
                }
                Ok(reply) => {
                    format!("it ran, but its reply of {} bytes exceeds `max_message`", reply.len())
                }
                Err(refusal) => refusal,
            };
            frame::send(connection.get_mut(), REFUSED, &[refusal.as_bytes()])?;
            return Err(invalid(refusal));
        }
    }
}

/// Why a server refused a request.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Refused(pub(super) String);

/// How a server has answered a handshake.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    Accepts,
    /// The caller's settings or certificates do not match the server's.
    Refuses,
    Unknown,
}

impl Standing {
    pub(super) fn after(error: Option<&io::Error>) -> Standing {
        match error {
            None => Standing::Accepts,
            Some(error) if Mismatch::is_cause_of(error) => Standing::Refuses,
            Some(_) => Standing::Unknown,
        }
    }
}

/// Returns `true` if more servers refuse a client than accept it. So one server with the wrong settings does not end
/// a client that another server accepts.
fn is_refused_by(servers: &[Peer], give_up: &GiveUp) -> bool {
    for server in servers.iter().filter(|server| server.standing.lock().is_none()) {
        let _ = server.connect(Some(give_up));
    }
    let count = |standing| {
        servers.iter().filter(|server| *server.standing.lock() == Some(standing)).count()
    };
    count(Standing::Refuses) > count(Standing::Accepts)
}

impl Peer {
    /// Makes a client's call. The outer error is a refusal that a retry would get again. `servers` are the pools for
    /// the whole cluster.
    pub fn call_as_client(
        &self,
        servers: &[Peer],
        method: &str,
        request: &[u8],
        give_up: &GiveUp,
    ) -> Result<Result<Vec<u8>, NoReply>, String> {
        let (size, limit) = (method.len() + 1 + request.len(), request_limit(&self.member));
        if size > limit {
            return Err(format!("the request has {size} bytes, but the limit is {limit}"));
        }
        let replies = self.replies.load(Relaxed);
        match self.exchange(method, request, Some(give_up)).map_err(io::Error::downcast) {
            Ok(reply) => Ok(Ok(reply)),
            Err(Ok(Refused(reason))) => Err(reason),
            Err(Err(error)) if Mismatch::is_cause_of(&error) && is_refused_by(servers, give_up) => {
                Err(format!("S{} at {}: {error}", self.to, self.address))
            }
            Err(Err(error)) => Ok(Err(self.fail(&error, replies, Some(give_up)))),
        }
    }
}
