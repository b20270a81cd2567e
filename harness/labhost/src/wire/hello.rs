//! The handshake that opens each connection to a server.
//!
//! | version | the caller sends | the server answers |
//! | --- | --- | --- |
//! | 3, for clients | [`Hello`], whose `from` is ignored | an empty frame to accept, or the reason for refusing |
//! | 4 | [`Hello`], [`Introduction`] and a [`Report`] | the ID of its data folder or a [`Refusal`], and a [`Report`] |
//! | any other | anything | the reason for refusing, in a frame of version 1 |

use std::io::{self, BufRead as _};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Member;
use super::link::Link;
use crate::data::Data;
use crate::frame::{self, invalid};
use crate::identity::Identity;
use crate::net::{Connection, Mismatch};
use crate::positions::Report;
use crate::{recovery, tls};

pub(super) const PLAIN: u64 = 1;
pub(super) const CLIENT: u64 = 3;
const POSITIONED: u64 = 4;

/// The size limit for handshake messages, which are read before the caller is identified.
pub(super) const MAX_HELLO: usize = 1024;

/// In version 3, a refusal begins with these words if, and only if, the caller's settings are its cause.
const MISMATCH: &str = "the caller";

#[derive(Serialize, Deserialize)]
struct Hello {
    cluster: String,
    /// The cluster's initial size, or 0 if the caller joined later.
    size: usize,
    from: usize,
    to: usize,
}

impl Hello {
    /// Checks that the caller has reached the server that it wants. A server that has joined later does not know the
    /// initial cluster size, and reports 0.
    fn check(&self, member: &Member, may_have_joined: bool) -> Result<(), String> {
        let &Hello { ref cluster, size, to, .. } = self;
        if *cluster != member.cluster {
            Err(format!("{MISMATCH} belongs to cluster {cluster:?}, not {:?}", member.cluster))
        } else if size != member.size && !(may_have_joined && (size == 0 || member.size == 0)) {
            Err(format!("{MISMATCH} knows {size} servers, not {}", member.size))
        } else if to != member.me {
            Err(format!("{MISMATCH} wants S{to}, but has reached S{}", member.me))
        } else {
            Ok(())
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Introduction {
    is_extended: bool,
    /// The ID of the caller's data folder.
    id: u64,
    /// The data folder ID that the caller has on record for the server, or `None` if this is their first contact.
    expected: Option<u64>,
}

#[derive(Debug, Clone, Serialize, Deserialize, thiserror::Error)]
pub(super) enum Refusal {
    #[error("{0}")]
    Other(String),
    /// The caller's data folder ID differs from the one that the server has on record, or predates a
    /// [recovery]. Contains the caller's server number.
    #[error("S{0} has lost its data")]
    CallerLostData(usize),
    /// The server's data folder ID differs from the one that the caller has on record. Contains the caller's server
    /// number.
    #[error("it has lost its data")]
    ServerLostData(usize),
}

/// Connects to server `to`, and performs the caller's side of the handshake.
pub(super) fn greet(
    member: &Member,
    data: &Arc<Data>,
    to: usize,
    connect: impl Fn() -> io::Result<Connection>,
) -> io::Result<(Connection, Link)> {
    let hello = Hello { cluster: member.cluster.clone(), size: member.size, from: member.me, to };
    let identity = &data.identity;
    let (is_extended, expected) = (identity.is_extended, identity.of(to));
    let introduction = Introduction { is_extended, id: identity.id, expected };
    let ours = data.positions.report(expected);
    let request = labgob::to_bytes(&(hello, introduction, ours));
    let mut connection = connect()?;
    frame::send(connection.get_mut(), POSITIONED, &[&request])?;
    let (version, answer) = read(&mut connection)?;
    if version != POSITIONED {
        return Err(invalid("it runs release 2027.2 or earlier: upgrade it"));
    }
    let (verdict, theirs) = labgob::from_bytes(&answer).map_err(invalid)?;
    let id = match verdict {
        Ok(id) if ours.is_probe || identity.meet(to, id)? => id,
        Ok(_) => return Err(invalid(Refusal::ServerLostData(member.me).to_string())),
        Err(Refusal::CallerLostData(_)) => data.stop_as_replaced(to),
        Err(refusal) => return Err(invalid(refusal.to_string())),
    };
    Ok((connection, Link::between(data, &ours, (to, id), &theirs)?))
}

/// Performs a client's side of the handshake.
pub(super) fn greet_as_client(
    member: &Member,
    to: usize,
    mut connection: Connection,
) -> io::Result<(Connection, Link)> {
    let hello = Hello { cluster: member.cluster.clone(), size: member.size, from: 0, to };
    frame::send(connection.get_mut(), CLIENT, &[&labgob::to_bytes(&hello)])?;
    let (_, refusal) = read(&mut connection)?;
    match String::from_utf8_lossy(&refusal) {
        refusal if refusal.is_empty() => Ok((connection, Link::default())),
        refusal if refusal.starts_with(MISMATCH) => Err(Mismatch::error(refusal)),
        refusal => Err(invalid(refusal)),
    }
}

/// Reads a handshake message, and returns its version and body.
pub(super) fn read(connection: &mut Connection) -> io::Result<(u64, Vec<u8>)> {
    if tls::is_record(connection.fill_buf()?) {
        // Any answer that is not TLS tells the other side what is wrong.
        let _ = frame::send(connection.get_mut(), PLAIN, &[]);
        return Err(Mismatch::error("the other side uses TLS, so this one needs `certs` too"));
    }
    let mut body = Vec::new();
    Ok((frame::read(connection, MAX_HELLO, &mut body).map_err(stranger)?, body))
}

/// Answers a client's handshake. `offer` is what a valid client gets, or the reason for refusing it anyway.
pub(super) fn welcome_client<T>(
    member: &Member,
    body: &[u8],
    connection: &mut Connection,
    offer: Result<T, String>,
) -> io::Result<T> {
    let hello: Hello = labgob::from_bytes(body).map_err(invalid)?;
    let verdict = hello.check(member, false).and(offer);
    let refusal = verdict.as_ref().err().map_or("", String::as_str);
    frame::send(connection.get_mut(), CLIENT, &[refusal.as_bytes()])?;
    verdict.map_err(invalid)
}

/// Performs the server's side of the handshake, and returns the caller's number.
pub(super) fn welcome(
    member: &Member,
    data: &Arc<Data>,
    (version, body): (u64, Vec<u8>),
    connection: &mut Connection,
) -> io::Result<(usize, Link)> {
    if version != POSITIONED {
        let refusal = format!("the caller has protocol version {version}, not 4");
        frame::send(connection.get_mut(), PLAIN, &[refusal.as_bytes()])?;
        return Err(invalid(refusal));
    }
    let verdict = admit(member, &data.identity, &body, |from| connection.get_ref().may_be(from));
    let caller = verdict.as_ref().ok().and_then(|(from, _)| data.identity.of(*from));
    let ours = data.positions.report(caller);
    let answer = labgob::to_bytes(&(verdict.as_ref().map(|_| data.identity.id), ours));
    // A server that must stop does so even if its answer is lost.
    let sent = frame::send(connection.get_mut(), version, &[&answer]);
    if let Err(Refusal::ServerLostData(witness)) = verdict {
        data.stop_as_replaced(witness);
    }
    let (from, theirs) = verdict.map_err(|refusal| invalid(refusal.to_string()))?;
    let link = match caller {
        Some(id) => Link::between(data, &ours, (from, id), &theirs)?,
        None => Link::default(),
    };
    sent.map(|()| (from, link))
}

/// Validates a handshake, and returns the caller's number and report if it is accepted.
pub(super) fn admit(
    member: &Member,
    identity: &Identity,
    body: &[u8],
    may_be: impl Fn(usize) -> bool,
) -> Result<(usize, Report), Refusal> {
    let refuse = |reason: String| Err(Refusal::Other(reason));
    let (hello, caller, report): (Hello, Introduction, Report) = labgob::from_bytes(body)
        .map_err(|error| Refusal::Other(format!("invalid handshake: {error}")))?;
    let (from, is_extended) = (hello.from, identity.is_extended);
    if recovery::supersedes(&member.cluster, &hello.cluster) {
        return Err(Refusal::CallerLostData(from));
    }
    // A server that has lost its data no longer knows that it has joined, so its size says nothing.
    let is_replaced = identity.of(from).is_some_and(|id| id != caller.id);
    // Nor does `raftd init` know whether its server will join.
    let is_new = report.is_probe && caller.expected.is_none();
    let size = if is_replaced || is_new { member.size } else { hello.size };
    Hello { size, ..hello }
        .check(member, is_extended || caller.is_extended)
        .map_err(Refusal::Other)?;
    // A probe's mode does not matter: it makes no calls, and `raftd init` has not chosen one yet.
    if caller.is_extended != is_extended && !report.is_probe {
        let [with, without] = if is_extended { [member.me, from] } else { [from, member.me] };
        return refuse(format!(
            "S{with} uses the extensions of Lab 6, but S{without} does not: see `raftd serve --help`"
        ));
    }
    let count = if is_extended { member.size.max(crate::peers::POOL) } else { member.size };
    if from >= count || !may_be(from) {
        return refuse(format!("the caller cannot prove that it is S{from}"));
    }
    compare_data(identity, from, &caller, report.is_probe)?;
    Ok((from, report))
}

fn compare_data(
    identity: &Identity,
    from: usize,
    caller: &Introduction,
    is_probe: bool,
) -> Result<(), Refusal> {
    let knows_me = caller.expected.is_none_or(|id| id == identity.id);
    let is_known = identity.of(from).is_none_or(|id| id == caller.id);
    match (knows_me, is_known) {
        (true, true) if is_probe => Ok(()),
        (true, true) => match identity.meet(from, caller.id) {
            Ok(true) => Ok(()),
            Ok(false) => Err(Refusal::CallerLostData(from)),
            Err(error) => Err(Refusal::Other(format!("cannot save the id of S{from}: {error}"))),
        },
        (true, false) => Err(Refusal::CallerLostData(from)),
        (false, true) => Err(Refusal::ServerLostData(from)),
        // Both data folder IDs differ from the expected ones, so the two servers belong to different clusters that have
        // the same name. Neither server has lost data, so neither has to stop.
        (false, false) => Err(Refusal::Other("the caller's cluster has only the same name".into())),
    }
}

fn stranger(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::InvalidData => invalid(format!("no valid handshake: {error}")),
        _ => error,
    }
}
