//! The faults that systematic exploration and hunts can force. A fault can be forced only at certain events in a run,
//! called *choice points*.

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

/// A fault that can be forced at a choice point, for example when a message is about to be sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Choice {
    /// The message is lost.
    Lose,
    /// The message is delayed by one second, which is longer than most election timeouts.
    Delay,
    /// This request is lost, and so are all later requests to the same server, so that the server's election timer
    /// expires. The losses end when the server starts an election.
    Deafen,
    /// The server crashes at this point, and stays down until one of two things happens:
    ///
    /// - Another server crashes. Restarting the first one then keeps a majority up.
    /// - All commands have been submitted, and the cluster is quiet.
    Crash,
    /// The server crashes at this point, and restarts immediately.
    Restart,
    /// The task is preempted, for long enough that the messages in flight on a fast network are handled first.
    Preempt,
    /// The message is delayed. Unlike with `Delay`, the duration is chosen by the seed, and varies from link to link.
    Lag,
    /// All messages between this server and the others are lost, for a duration chosen by the seed.
    Isolate,
    /// The server's service stops receiving from its apply channel, for a duration chosen by the seed.
    Stall,
    /// A client submits its next command at this point.
    Propose,
    /// Checks the durability of the entry that was just applied. The check starts a majority of the servers from copies
    /// of their disks. That majority must still have the entry.
    CheckDisks,
    /// The message is lost, and so are later messages from the same sender to the same receiver, for a duration chosen
    /// by the seed.
    Cut,
    /// The receiver is isolated, but its messages are held back rather than lost. They are delivered when the isolation
    /// ends, starting with this message.
    Hold,
    /// The server's isolation ends at this point.
    Rejoin,
}

impl Choice {
    /// Every variant, in declaration order.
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

/// A choice, together with the choice point at which it is forced.
///
/// Points are numbered from 1 within a run. The event at a given point depends only on the choices made before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ForcedChoice {
    /// The number of the choice point, starting at 1.
    pub point: u32,
    /// The choice forced at that point.
    pub choice: Choice,
}

impl fmt::Display for ForcedChoice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.point, self.choice)
    }
}

/// Parses the `Display` format, such as `17 lose`.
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

/// The choices that a run forces, keyed by the number of the choice point.
pub type Forced = BTreeMap<u32, Choice>;

/// The position of an entry in a replicated log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Position {
    /// The term or epoch in which the entry was created.
    pub epoch: u64,
    /// The entry's index in the log.
    pub index: u64,
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "T{}:i{}", self.epoch, self.index)
    }
}

/// An event at which a choice can be forced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Trigger {
    /// A message is about to be sent.
    Message {
        /// Whether the message is a request or a reply.
        kind: MessageKind,
        /// The name of the RPC method.
        method: &'static str,
        /// The sender.
        from: ServerId,
        /// The receiver.
        to: ServerId,
    },
    /// A server has just written to its disk, and has done nothing else since.
    Saved {
        /// The server that wrote to its disk.
        server: ServerId,
        /// The number of changes to the server's disk so far, including this one.
        times: u64,
    },
    /// A server's reply has just arrived.
    Answered {
        /// The server that sent the reply.
        server: ServerId,
        /// The server that received the reply.
        caller: ServerId,
        /// The name of the RPC method.
        method: &'static str,
    },
    /// A server has just applied an entry.
    Applied {
        /// The server that applied the entry.
        server: ServerId,
        /// The id of the applied entry.
        id: Position,
    },
    /// One of a server's tasks is between two critical sections.
    Gap {
        /// The server that the task belongs to.
        server: ServerId,
        /// Two source locations: the task's previous critical section, and its next operation on a lock or a channel.
        gap: Gap,
    },
    /// A message between a client and a leader is about to be sent.
    Client {
        /// Whether the message is the client's request or the leader's reply.
        kind: MessageKind,
        /// The leader that the client is calling.
        server: ServerId,
    },
}

impl Trigger {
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

    /// Returns this event, but resets the `times` of a save or the `id` of an applied entry. Those fields depend on how
    /// far the run has progressed.
    #[must_use]
    pub fn unnumbered(self) -> Trigger {
        match self {
            Trigger::Saved { server, .. } => Trigger::Saved { server, times: 0 },
            Trigger::Applied { server, .. } => Trigger::Applied { server, id: Position::default() },
            _ => self,
        }
    }
}

/// A point in a run at which a choice can be forced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Point {
    /// The time since the start of the run.
    pub at: Duration,
    /// The event that occurs at this point.
    pub what: Trigger,
    /// The choices that can be forced at this point.
    pub choices: &'static [Choice],
    /// The choice that was forced, if any.
    pub chosen: Option<Choice>,
    /// A hash of the event and the cluster's state. Systematic exploration hashes all observable state, whereas a hunt
    /// hashes only a summary of it.
    pub state: u64,
    /// A hash of how the servers' logs differ from each other. Hunts use it to recognize new states.
    pub shape: u64,
}

/// Describes the point, as in `S2 crashes and restarts at change 3 of its disk`.
impl fmt::Display for Point {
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
