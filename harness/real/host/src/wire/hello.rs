//! The handshake that opens each connection to a server.
//!
//! | version | the caller sends | the server answers |
//! | --- | --- | --- |
//! | 1 | [`Hello`] | an empty frame to accept, or the reason for refusing |
//! | 2 | [`Hello`] and [`Introduction`] | the ID of its data folder, or a [`Refusal`] |
//! | 3, for clients | [`Hello`], whose `from` is ignored | as in version 1 |
//!
//! A caller falls back to version 1 if the server supports nothing newer, which allows rolling upgrades.

use std::{fmt, io};

use labgob::Decoder;
use serde::{Deserialize, Serialize};

use super::Member;
use crate::frame::{self, invalid};
use crate::identity::Identity;
use crate::net::Connection;

pub(super) const PLAIN: u64 = 1;
const INTRODUCED: u64 = 2;
pub(super) const CLIENT: u64 = 3;

/// The size limit for handshake messages, which are read before the caller is identified.
pub(super) const MAX_HELLO: usize = 1024;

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
            Err(format!("the caller belongs to cluster {cluster:?}, not {:?}", member.cluster))
        } else if size != member.size && !(may_have_joined && (size == 0 || member.size == 0)) {
            Err(format!("the caller knows {size} servers, not {}", member.size))
        } else if to != member.me {
            Err(format!("the caller wants S{to}, but has reached S{}", member.me))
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

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum Refusal {
    Other(String),
    /// The caller's data folder ID differs from the one that the server has on record. Contains the caller's server
    /// number.
    CallerLostData(usize),
    /// The server's data folder ID differs from the one that the caller has on record. Contains the caller's server
    /// number.
    ServerLostData(usize),
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Refusal::Other(reason) => f.write_str(reason),
            Refusal::CallerLostData(caller) => write!(f, "S{caller} has lost its data"),
            Refusal::ServerLostData(_) => f.write_str("it has lost its data"),
        }
    }
}

/// Connects to server `to`, and performs the caller's side of the handshake.
pub(super) fn greet(
    member: &Member,
    identity: Option<&Identity>,
    to: usize,
    connect: impl Fn() -> io::Result<Connection>,
) -> io::Result<Connection> {
    let hello = Hello { cluster: member.cluster.clone(), size: member.size, from: member.me, to };
    let exchange = |version, request: Vec<u8>| -> io::Result<_> {
        let mut connection = connect()?;
        frame::send(connection.get_mut(), version, &[&request])?;
        let (version, answer) = read(&mut connection)?;
        Ok((connection, version, answer))
    };
    if let Some(identity) = identity {
        let (is_extended, expected) = (identity.is_extended, identity.of(to));
        let introduction = Introduction { is_extended, id: identity.id, expected };
        let (connection, version, answer) =
            exchange(INTRODUCED, labgob::to_bytes(&(&hello, introduction)))?;
        if version == INTRODUCED {
            return match labgob::from_bytes(&answer).map_err(invalid)? {
                Ok(id) if identity.meet(to, id)? => Ok(connection),
                Ok(_) => Err(invalid(Refusal::ServerLostData(member.me).to_string())),
                Err(Refusal::CallerLostData(_)) => identity.stop_without_data(to),
                Err(refusal) => Err(invalid(refusal.to_string())),
            };
        }
        if is_extended {
            return Err(invalid("it is an older raftd, without the extensions of Lab 6"));
        }
    }
    let (connection, _, refusal) = exchange(PLAIN, labgob::to_bytes(&hello))?;
    unless_refused(connection, &refusal)
}

/// Performs a client's side of the handshake.
pub(super) fn greet_as_client(
    member: &Member,
    to: usize,
    mut connection: Connection,
) -> io::Result<Connection> {
    let hello = Hello { cluster: member.cluster.clone(), size: member.size, from: 0, to };
    frame::send(connection.get_mut(), CLIENT, &[&labgob::to_bytes(&hello)])?;
    let (_, refusal) = read(&mut connection).map_err(|error| {
        if member.tls.is_some() || error.kind() == io::ErrorKind::WouldBlock {
            return error;
        }
        io::Error::other(format!(
            "{}; if the server has `certs`, the client needs them too",
            super::cause(&error)
        ))
    })?;
    unless_refused(connection, &refusal)
}

fn unless_refused(connection: Connection, refusal: &[u8]) -> io::Result<Connection> {
    if refusal.is_empty() { Ok(connection) } else { Err(invalid(String::from_utf8_lossy(refusal))) }
}

/// Reads a handshake message, and returns its version and body.
pub(super) fn read(connection: &mut Connection) -> io::Result<(u64, Vec<u8>)> {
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
    identity: Option<&Identity>,
    (version, body): (u64, Vec<u8>),
    connection: &mut Connection,
) -> io::Result<usize> {
    let verdict = admit(member, identity, version, &body, |from| connection.get_ref().may_be(from));
    if let (INTRODUCED, Some(identity)) = (version, identity) {
        let answer = labgob::to_bytes(&verdict.clone().map(|_| identity.id));
        let sent = frame::send(connection.get_mut(), INTRODUCED, &[&answer]);
        if let Err(Refusal::ServerLostData(witness)) = verdict {
            identity.stop_without_data(witness);
        }
        sent?;
    } else {
        let refusal = verdict.as_ref().err().map(Refusal::to_string).unwrap_or_default();
        frame::send(connection.get_mut(), PLAIN, &[refusal.as_bytes()])?;
    }
    verdict.map_err(|refusal| invalid(refusal.to_string()))
}

/// Validates a handshake, and returns the caller's number if it is accepted.
pub(super) fn admit(
    member: &Member,
    identity: Option<&Identity>,
    version: u64,
    body: &[u8],
    may_be: impl Fn(usize) -> bool,
) -> Result<usize, Refusal> {
    let refuse = |reason: String| Err(Refusal::Other(reason));
    if version != PLAIN && version != INTRODUCED {
        return refuse(format!("the caller has protocol version {version}, not 1 or 2"));
    }
    let (hello, introduction) = decode(version, body)
        .map_err(|error| Refusal::Other(format!("invalid handshake: {error}")))?;
    let is_extended = identity.is_some_and(|identity| identity.is_extended);
    let caller_is_extended = introduction.as_ref().is_some_and(|caller| caller.is_extended);
    hello.check(member, is_extended || caller_is_extended).map_err(Refusal::Other)?;
    let from = hello.from;
    if caller_is_extended != is_extended {
        let [with, without] = if is_extended { [member.me, from] } else { [from, member.me] };
        return refuse(format!(
            "S{with} uses the extensions of Lab 6, but S{without} does not: see `raftd serve --help`"
        ));
    }
    let count = if is_extended { member.size.max(crate::peers::POOL) } else { member.size };
    if from >= count || !may_be(from) {
        return refuse(format!("the caller cannot prove that it is S{from}"));
    }
    if let (Some(identity), Some(caller)) = (identity, introduction) {
        compare_data(identity, from, &caller)?;
    }
    Ok(from)
}

fn decode(version: u64, body: &[u8]) -> Result<(Hello, Option<Introduction>), labgob::DecodeError> {
    let mut decoder = Decoder::new(body);
    let hello = decoder.decode()?;
    let introduction = if version == INTRODUCED { Some(decoder.decode()?) } else { None };
    decoder.finish()?;
    Ok((hello, introduction))
}

fn compare_data(identity: &Identity, from: usize, caller: &Introduction) -> Result<(), Refusal> {
    let knows_me = caller.expected.is_none_or(|id| id == identity.id);
    let is_known = identity.of(from).is_none_or(|id| id == caller.id);
    match (knows_me, is_known) {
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
