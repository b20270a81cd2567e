//! Entries that are not commands.
//!
//! An `Entry` of Figure 2 holds only bytes. Those of a no-op or a configuration begin with
//! [`MARK`]. So a log of commands looks the same with and without the extensions, and a server can
//! begin to use them with the log that it has.

use labgob::Bytes;
use raftapi::{ApplyMsg, EntryId};
use raftext::{Applied, Configuration};
use serde::{Deserialize, Serialize};

use crate::state::{State, Time};

/// No text begins with the first byte, and no number of labgob but a `u8`.
pub(super) const MARK: [u8; 8] = *b"\xFFraftext";

/// What follows the mark.
#[derive(Serialize, Deserialize)]
pub(super) enum Payload {
    Noop,
    Configuration(Configuration),
    /// A command that happens to begin with the mark.
    Command(Bytes),
}

impl Payload {
    /// Returns the payload of an entry; `None` for a plain command.
    pub(super) fn decode(bytes: &[u8]) -> Option<Payload> {
        labgob::from_bytes(bytes.strip_prefix(&MARK)?).ok()
    }

    fn encode(&self) -> Bytes {
        Bytes::from([MARK.as_slice(), &labgob::to_bytes(self)].concat())
    }
}

/// Returns the bytes of the entry for a command.
pub(super) fn escape(command: Bytes) -> Bytes {
    if command.starts_with(&MARK) { Payload::Command(command).encode() } else { command }
}

/// Returns what a committed entry or snapshot means to the service.
pub(super) fn interpret(message: ApplyMsg) -> Applied {
    let ApplyMsg::Command { index, term, command } = &message else { return message.into() };
    let id = EntryId { term: *term, index: *index };
    match Payload::decode(command) {
        None => message.into(),
        Some(Payload::Noop) => Applied::Noop(id),
        Some(Payload::Configuration(configuration)) => Applied::Configuration(id, configuration),
        Some(Payload::Command(command)) => {
            ApplyMsg::Command { index: id.index, term: id.term, command: command.to_vec() }.into()
        }
    }
}

impl State {
    /// Appends an entry of the leader's own.
    pub(super) fn append_payload(&mut self, payload: &Payload, now: Time) {
        self.append(payload.encode(), now);
    }
}
