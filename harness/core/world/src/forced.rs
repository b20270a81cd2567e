//! The choices of systematic exploration and of hunts, and the points at which they are offered.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use labdisk::ServerId;
use labrpc::MessageKind;
use labrt::sim::Gap;
use labrt::time::Duration;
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
    /// The task sleeps until the messages in flight on a fast network have been handled.
    Preempt,
    /// The message is late, by a time that the seed chooses for its link.
    Lag,
    /// The server loses its messages to and from other servers, for a time that the seed chooses.
    Isolate,
    /// The server's service receives nothing, for a time that the seed chooses.
    Stall,
    /// A client gives its next command now.
    Propose,
    /// A majority is started from copies of its disks, and must have the entry that was just applied.
    CheckDisks,
    /// The message is lost, and so are later ones from its sender to its receiver, for a time that the seed chooses.
    Cut,
    /// The receiver is isolated, but its messages are not lost: they arrive afterwards, beginning with this one.
    Hold,
    /// The server's isolation ends now.
    Rejoin,
}

impl Choice {
    /// All choices.
    pub const ALL: [Choice; 14] = {
        use Choice::{
            CheckDisks, Crash, Cut, Deafen, Delay, Hold, Isolate, Lag, Lose, Preempt, Propose,
            Rejoin, Restart, Stall,
        };
        [
            Lose, Delay, Deafen, Crash, Restart, Preempt, Lag, Isolate, Stall, Propose, CheckDisks,
            Cut, Hold, Rejoin,
        ]
    };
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

/// The place of an entry in a replicated log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Position {
    /// The term or epoch in which the entry was created.
    pub epoch: u64,
    /// Its index.
    pub index: u64,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "T{}:i{}", self.epoch, self.index)
    }
}

/// An event in a run at which a choice is offered. `Id` is how the protocol names an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Trigger<Id = Position> {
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
        id: Id,
    },
    /// A task of a server is between two critical sections.
    Gap {
        /// The server.
        server: ServerId,
        /// The lines of its code.
        gap: Gap,
    },
    /// A client's request to a leader, or the leader's reply, is about to leave.
    Client {
        /// A request or a reply.
        kind: MessageKind,
        /// The leader.
        server: ServerId,
    },
}

impl<Id: Default> Trigger<Id> {
    /// Returns the server that a fault at this event affects.
    pub fn server(self) -> ServerId {
        match self {
            Trigger::Message { from: server, .. }
            | Trigger::Saved { server, .. }
            | Trigger::Answered { server, .. }
            | Trigger::Applied { server, .. }
            | Trigger::Gap { server, .. }
            | Trigger::Client { server, .. } => server,
        }
    }

    /// Returns the event without the numbers that depend on how far the run has come.
    #[must_use]
    pub fn unnumbered(self) -> Trigger<Id> {
        match self {
            Trigger::Saved { server, .. } => Trigger::Saved { server, times: 0 },
            Trigger::Applied { server, .. } => Trigger::Applied { server, id: Id::default() },
            _ => self,
        }
    }
}

/// A point of a run at which a choice is offered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Point<Id = Position> {
    /// The time in the run.
    pub at: Duration,
    /// The event.
    pub what: Trigger<Id>,
    /// The choices that are offered.
    pub choices: &'static [Choice],
    /// The choice that was forced, if any.
    pub chosen: Option<Choice>,
    /// A hash of the event and of the cluster: everything that can be observed, or in a hunt only its outline.
    pub state: u64,
    /// In a hunt, a hash of how the logs of all servers differ.
    pub shape: u64,
    /// Unused, and always 0.
    pub cause: u32,
}

impl<Id> Point<Id> {
    /// Returns the point with another type for the id of an entry.
    pub fn map_id<Other>(self, map: impl FnOnce(Id) -> Other) -> Point<Other> {
        let Point { at, what, choices, chosen, state, shape, cause } = self;
        let what = match what {
            Trigger::Applied { server, id } => Trigger::Applied { server, id: map(id) },
            Trigger::Message { kind, method, from, to } => {
                Trigger::Message { kind, method, from, to }
            }
            Trigger::Saved { server, times } => Trigger::Saved { server, times },
            Trigger::Answered { server, caller, method } => {
                Trigger::Answered { server, caller, method }
            }
            Trigger::Gap { server, gap } => Trigger::Gap { server, gap },
            Trigger::Client { kind, server } => Trigger::Client { kind, server },
        };
        Point { at, what, choices, chosen, state, shape, cause }
    }
}

/// Writes what happens there: `S2 crashes and restarts at change 3 of its disk`.
impl<Id: Copy + Default + fmt::Display> fmt::Display for Point<Id> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let short = |method: &'static str| method.rsplit_once('.').map_or(method, |(_, name)| name);
        let server = self.what.server();
        let event = match self.what {
            Trigger::Message { kind, method, from, to } => {
                format!("{from}'s {} {kind} to {to}", short(method))
            }
            Trigger::Client { kind: MessageKind::Request, .. } => {
                format!("a client's request to {server}")
            }
            Trigger::Client { .. } => format!("{server}'s reply to a client"),
            Trigger::Saved { times, .. } => format!("at change {times} of its disk"),
            Trigger::Answered { caller, method, .. } => {
                format!("when its reply to {} reaches {caller}", short(method))
            }
            Trigger::Applied { id, .. } => format!("after it has applied {id}"),
            Trigger::Gap { gap: Gap { after, before }, .. } => {
                format!("between {after} and {before}")
            }
        };
        let does = match (self.chosen, self.what) {
            (Some(Choice::Lose), _) => return write!(f, "{event} is lost"),
            (Some(Choice::Delay), _) => return write!(f, "{event} is late by {}", span(LATE)),
            (Some(Choice::Lag), _) => return write!(f, "{event} is late"),
            (Some(Choice::Propose), _) => return write!(f, "a command is given as {event} leaves"),
            (Some(Choice::Deafen), Trigger::Message { to, .. }) => {
                return write!(
                    f,
                    "{event} is lost, and {to} receives no other request until it campaigns"
                );
            }
            (Some(Choice::Cut), _) => {
                return write!(
                    f,
                    "{event} is lost, and that direction of the link fails for a while"
                );
            }
            (Some(Choice::Hold), Trigger::Message { to, .. }) => {
                return write!(f, "{event} is held up, with all later messages to and from {to}");
            }
            (Some(Choice::Rejoin), Trigger::Client { .. }) => {
                return write!(f, "{server}'s isolation ends as {event} leaves");
            }
            (Some(Choice::Isolate), Trigger::Message { .. } | Trigger::Client { .. }) => {
                return write!(f, "{server} is isolated after {event} has left");
            }
            (_, Trigger::Message { .. } | Trigger::Client { .. }) => {
                return write!(f, "{event} leaves");
            }
            (Some(Choice::Crash), _) => " crashes",
            (Some(Choice::Restart), _) => " crashes and restarts",
            (Some(Choice::Isolate), _) => " is isolated",
            (Some(Choice::Rejoin), _) => "'s isolation ends",
            (Some(Choice::Preempt), _) => " is preempted",
            (Some(Choice::Stall), _) => "'s service stalls",
            (Some(Choice::CheckDisks), _) => "'s peers have their disks checked",
            _ => " keeps running",
        };
        write!(f, "{server}{does} {event}")
    }
}
