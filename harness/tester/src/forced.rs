//! The choices of systematic exploration, and the points at which they are offered.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use labrpc::MessageKind;
use labrt::time::Duration;
use raftapi::{EntryId, ServerId};
use serde::de::IntoDeserializer as _;
use serde::de::value::{self, StrDeserializer};
use serde::{Deserialize, Serialize};

use crate::text::span;

/// The delay of a message that is forced to be late.
pub const LATE: Duration = Duration::from_secs(1);

/// A fault that can be forced at a point.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Choice {
    /// The message is lost.
    Lose,
    /// The message is late by a second, which is longer than most election timeouts.
    Delay,
    /// The receiver of this request receives no requests until it has asked for votes: its election timer
    /// fires first.
    Deafen,
    /// The server crashes here, and restarts when another one crashes, so that a majority is always up, or
    /// when the cluster is quiet and all commands have been given.
    Crash,
    /// The server crashes here, and restarts immediately.
    Restart,
}

impl fmt::Display for Choice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f) // writes its name
    }
}

/// A choice that differs from the default, and the point at which it is made: the `n`-th of its run,
/// counted from 1. What happens at this point depends only on the choices before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ForcedChoice {
    /// The number of the point.
    pub point: u32,
    /// What happens there.
    pub choice: Choice,
}

impl fmt::Display for ForcedChoice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.point, self.choice)
    }
}

/// Accepts what `Display` writes: `17 lose`.
impl FromStr for ForcedChoice {
    type Err = ();

    fn from_str(text: &str) -> Result<ForcedChoice, ()> {
        let (point, name) = text.split_once(' ').ok_or(())?;
        let point = point.parse().ok().filter(|point| *point > 0).ok_or(())?;
        let name: StrDeserializer<'_, value::Error> = name.trim().into_deserializer();
        let choice = Choice::deserialize(name).map_err(|_| ())?;
        Ok(ForcedChoice { point, choice })
    }
}

/// The choices that are forced in a run, by the number of their point.
pub type Forced = BTreeMap<u32, Choice>;

/// An event in a run at which a choice is offered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Trigger {
    /// A message is about to leave.
    Message {
        /// A request or a reply.
        kind: MessageKind,
        /// The method that is called.
        method: &'static str,
        /// The sender.
        from: ServerId,
        /// The receiver.
        to: ServerId,
    },
    /// A server has just changed what is on its disk, and has done nothing else since.
    Saved {
        /// The server.
        server: ServerId,
        /// How many times its disk has changed, including this time.
        times: u64,
    },
    /// A server's reply has just arrived.
    Answered {
        /// The server that sent the reply.
        server: ServerId,
        /// The server that received it.
        caller: ServerId,
        /// The method that is called.
        method: &'static str,
    },
    /// A server has just applied an entry.
    Applied {
        /// The server.
        server: ServerId,
        /// The entry.
        id: EntryId,
    },
}

impl Trigger {
    /// Returns the choices at this point, except the default that nothing happens. A leader has no election
    /// timer that could fire before a request arrives.
    pub fn choices(self, to_leader: bool) -> &'static [Choice] {
        match self {
            Trigger::Message { kind: MessageKind::Request, .. } if !to_leader => {
                &[Choice::Deafen, Choice::Lose, Choice::Delay]
            }
            Trigger::Message { .. } => &[Choice::Lose, Choice::Delay],
            Trigger::Saved { .. } | Trigger::Answered { .. } | Trigger::Applied { .. } => {
                &[Choice::Crash, Choice::Restart]
            }
        }
    }
}

/// A point of a run at which a choice is offered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Point {
    /// The time in the run.
    pub at: Duration,
    /// The event.
    pub what: Trigger,
    /// The choices that are offered.
    pub choices: &'static [Choice],
    /// The choice that was forced, if any.
    pub chosen: Option<Choice>,
    /// A hash of everything that can be observed of the cluster, and of the event.
    pub state: u64,
}

/// Writes what happens there: `S2 crashes and restarts at change 3 of its disk`.
impl fmt::Display for Point {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let short = |method: &'static str| method.rsplit_once('.').map_or(method, |(_, name)| name);
        let (server, when) = match self.what {
            Trigger::Message { kind, method, from, to } => {
                write!(f, "{from}'s {} {kind} to {to} ", short(method))?;
                return match self.chosen {
                    Some(Choice::Lose) => f.write_str("is lost"),
                    Some(Choice::Delay) => write!(f, "is late by {}", span(LATE)),
                    Some(Choice::Deafen) => {
                        write!(f, "is lost, and {to} receives no other request until it campaigns")
                    }
                    _ => f.write_str("leaves"),
                };
            }
            Trigger::Saved { server, times } => (server, format!("at change {times} of its disk")),
            Trigger::Answered { server, caller, method } => {
                (server, format!("when its reply to {} reaches {caller}", short(method)))
            }
            Trigger::Applied { server, id } => (server, format!("after it has applied {id}")),
        };
        let does = match self.chosen {
            Some(Choice::Crash) => "crashes",
            Some(Choice::Restart) => "crashes and restarts",
            _ => "keeps running",
        };
        write!(f, "{server} {does} {when}")
    }
}
