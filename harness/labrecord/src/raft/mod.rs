//! The Raft-specific types in recordings and reports.
//!
//! They live here because they are part of the stored format. Only the Raft kit produces and checks them. The rest of
//! the core just displays them.

pub mod hints;
pub mod titles;

use serde::{Deserialize, Serialize};

use crate::time::Micros;

/// The note in a recording's `gaps` that says that the servers have no usable view.
pub const NO_VIEW: &str = "Raft::view returns None or cannot be right, so roles and terms are inferred from messages, and logs are unknown.";

/// A server's role in a term (Raft Figure 4).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// A passive server, which only answers requests.
    #[default]
    Follower,
    /// A server that is asking for votes.
    Candidate,
    /// A server that has won an election, and replicates its log to the others.
    Leader,
}

/// A change in a server's state. Fields that are `None` are unchanged.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Change {
    /// Current term.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub term: Option<u64>,
    /// The server's role.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub role: Option<Role>,
    /// The leader that the server follows, or -1 if it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader: Option<i64>,
    /// The candidate that the server voted for, or -1 if it has not voted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vote: Option<i64>,
    /// Index and term of the last entry in the snapshot.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub base: Option<(u64, u64)>,
    /// The change to the log, as a pair: the last index that is unchanged, and the terms of all entries after that
    /// index.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log: Option<(u64, Vec<u64>)>,
    /// Commit index.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<u64>,
    /// Last index applied.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub applied: Option<u64>,
    /// A leader's replication progress, as `(server number, next index, match index)` for each of the other servers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub followers: Option<Vec<(usize, u64, u64)>>,
}

/// An extension of Raft.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Extension {
    /// Servers ask whether they could win before starting an election, and ignore candidates while they have a leader.
    PreVote,
    /// A leader may transfer leadership by telling another server to start an election immediately.
    Transfer,
    /// The log has entries that are not commands, such as a new leader's no-op.
    OtherEntries,
    /// The set of voters can change, so a quorum is not necessarily a majority of all servers.
    Membership,
}

/// A server's claim to be the leader of a term.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Elected {
    /// When the server first made the claim.
    pub at: Micros,
    /// The server that made the claim.
    pub server: usize,
    /// The term that the server claimed to lead.
    pub term: u64,
}

/// The state with which a server restarted.
///
/// Only the server's own code can decode what is on its disk. The tester therefore starts an isolated copy of the
/// server from the same disk, and waits for the copy's first vote request, which reveals where its log ends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restart {
    /// When the server restarted. A `Restart` can also describe the server's disk at the moment that the run failed, in
    /// which case this is the time of the failure.
    pub at: Micros,
    /// The server that restarted.
    pub server: usize,
    /// The term that the server restored. It is read from a copy of the server, started from the same disk.
    pub term: u64,
    /// The RPC method of `request`.
    pub method: String,
    /// The contents of the first request from a copy of the server. The copy was started from the same disk.
    pub request: String,
}
