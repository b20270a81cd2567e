//! The handshake that opens each connection between two servers.
//!
//! | version | the caller sends | the server answers |
//! | --- | --- | --- |
//! | 1 | [`Hello`] | an empty frame to accept, or the reason for refusing |
//! | 2 | [`Hello`] and [`Introduction`] | the ID of its data folder, or a [`Refusal`] |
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
    let mut answer = Vec::new();
    let mut exchange = |version, request: Vec<u8>| -> io::Result<_> {
        let mut connection = connect()?;
        frame::send(connection.get_mut(), version, &[&request])?;
        let version = frame::read(&mut connection, MAX_HELLO, &mut answer).map_err(stranger)?;
        Ok((connection, version, std::mem::take(&mut answer)))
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
    if refusal.is_empty() {
        Ok(connection)
    } else {
        Err(invalid(String::from_utf8_lossy(&refusal)))
    }
}

/// Performs the server's side of the handshake, and returns the caller's number.
pub(super) fn welcome(
    member: &Member,
    identity: Option<&Identity>,
    connection: &mut Connection,
) -> io::Result<usize> {
    let mut body = Vec::new();
    let version = frame::read(connection, MAX_HELLO, &mut body).map_err(stranger)?;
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
    let (Hello { cluster, size, from, to }, introduction) = decode(version, body)
        .map_err(|error| Refusal::Other(format!("invalid handshake: {error}")))?;
    let is_extended = identity.is_some_and(|identity| identity.is_extended);
    if cluster != member.cluster {
        return refuse(format!(
            "the caller belongs to cluster {cluster:?}, not {:?}",
            member.cluster
        ));
    }
    if introduction.as_ref().is_some_and(|caller| caller.is_extended) != is_extended {
        let [with, without] = if is_extended { [member.me, from] } else { [from, member.me] };
        return refuse(format!(
            "S{with} uses the extensions of Lab 6, but S{without} does not: see `raftd serve --help`"
        ));
    }
    // A server that joined later does not know the initial cluster size, and reports 0.
    if size != member.size && !(is_extended && (size == 0 || member.size == 0)) {
        return refuse(format!("the caller knows {size} servers, not {}", member.size));
    }
    if to != member.me {
        return refuse(format!("the caller wants S{to}, but has reached S{}", member.me));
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
