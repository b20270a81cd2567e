//! The types that let a test identify, inspect and override the fate of individual messages.

use std::{fmt, time::Duration};

/// Identifies a message as the n-th request or reply on a link.
///
/// The faults that affect a message depend only on its id and the seed. An id therefore refers to the same message
/// in every run with that seed, provided that the link carries that many messages.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MessageId {
    /// The name of the sender.
    pub from: String,
    /// The name of the receiver.
    pub to: String,
    /// Whether the message is a request or a reply. The two kinds are numbered separately.
    pub kind: MessageKind,
    /// The zero-based sequence number among messages of this kind on this link.
    pub number: u64,
}

/// The kind of a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum MessageKind {
    /// A message from a caller to a server.
    Request,
    /// A message from a server back to its caller.
    Reply,
}

impl fmt::Display for MessageKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            MessageKind::Request => "request",
            MessageKind::Reply => "reply",
        })
    }
}

/// Formats the id like `S1>S2 request 44`.
impl fmt::Display for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}>{} {} {}", self.from, self.to, self.kind, self.number)
    }
}

/// A message that is about to be sent.
#[derive(Debug, Clone, Copy)]
pub struct Outgoing<'a> {
    /// The name of the sender. For a reply, this is the server that was called.
    pub from: &'a str,
    /// The name of the receiver.
    pub to: &'a str,
    /// Whether the message is a request or a reply.
    pub kind: MessageKind,
    /// The name of the method being called ([`Rpc::METHOD`](crate::Rpc::METHOD)).
    pub method: &'static str,
    /// The encoded message.
    pub bytes: &'a [u8],
}

/// What an [interceptor](crate::Network::intercept) decides to do with a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decision {
    /// The message is subject to the usual random faults.
    Default,
    /// The message is lost.
    Lost,
    /// The message is delayed by this duration. If it is a request, the caller gets `NoReply` but the server still
    /// receives it ([`Conditions::late_request`](crate::Conditions::late_request)). If it is a reply, it always reaches
    /// the caller ([`Conditions::late_reply`](crate::Conditions::late_reply)).
    Late(Duration),
}
