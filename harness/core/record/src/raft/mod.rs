//! The Raft-specific types in recordings and reports.
//!
//! They live here because they are part of the stored format. Only the Raft kit interprets them: the rest of the core
//! does not refer to any role or extension.

pub mod hints;
pub mod titles;

use serde::{Deserialize, Serialize};

use crate::time::Micros;

/// A server's role in a term (Raft Figure 4).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// Only answers requests.
    #[default]
    Follower,
    /// Asks for votes.
    Candidate,
    /// Replicates its log.
    Leader,
}

/// A change in a server's state. Fields that are `None` are unchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Change {
    /// Current term.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub term: Option<u64>,
    /// Role.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    /// The leader that it follows; -1 for none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader: Option<i64>,
    /// The candidate that got its vote; -1 for none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vote: Option<i64>,
    /// Index and term of the last entry in the snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub base: Option<(u64, u64)>,
    /// The part of the log that changed: the last index before it, and the terms of all entries
    /// after that index.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log: Option<(u64, Vec<u64>)>,
    /// Commit index.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<u64>,
    /// Last index applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applied: Option<u64>,
    /// On a leader, the number, next index and match index of each other server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub followers: Option<Vec<(usize, u64, u64)>>,
}

/// An extension of Raft.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Extension {
    /// Servers ask whether they could win before they campaign, and ignore candidates while they have a leader.
    PreVote,
    /// A leader may tell another server to campaign immediately.
    Transfer,
    /// The log has entries that are not commands, such as a new leader's no-op.
    OtherEntries,
    /// The set of voters can change, so a quorum is not necessarily a majority of all servers.
    Membership,
}

/// A server's claim to be the leader of a term.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Elected {
    /// When it first made the claim.
    pub at: Micros,
    /// The server.
    pub server: usize,
    /// The term.
    pub term: u64,
}

/// The state with which a server restarted.
///
/// Only the server's own code can read its disk. So the tester starts an isolated copy from the same disk, and waits
/// for its first vote request, which reveals the end of its log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restart {
    /// When the server restarted, or the time of the failure if this describes its disk at that moment.
    pub at: Micros,
    /// The server.
    pub server: usize,
    /// The term in which the copy started.
    pub term: u64,
    /// The method of the copy's first request.
    pub method: String,
    /// The contents of that request.
    pub request: String,
}
