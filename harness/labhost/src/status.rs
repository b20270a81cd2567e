//! The events that a server reports to its supervisor, the process that started it.

use std::io::Write as _;
use std::net::SocketAddr;

use raftapi::{RaftView, RoleView, Term};
use serde::{Deserialize, Serialize};

/// A line of JSON on the standard output of a supervised server.
#[derive(Debug, Serialize, Deserialize)]
pub enum Event {
    /// The server is listening on these addresses, for peers and for clients respectively.
    Ready(SocketAddr, SocketAddr),
    /// The server's status has changed.
    Status(Status),
    /// Raft has delivered a command to the service. Holds the command's log index and its CRC-32 checksum.
    Applied(u64, u32),
    /// The lab's code has panicked with this message, and the process is about to exit.
    Panicked(String),
}

impl Event {
    pub(crate) fn print(&self) {
        let line = serde_json::to_string(self).expect("an event is plain data");
        // Start a new line, in case the lab's code printed a partial one. Ignore errors: if the supervisor is gone, the
        // server is about to stop anyway.
        let _ = std::io::stdout().write_all(format!("\n{line}\n").as_bytes());
    }
}

/// A summary of a Raft's state. If the Raft does not implement `view`, only `term` and `leads` are set.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// The current term.
    pub term: u64,
    /// Whether the server believes that it is the leader.
    pub leads: bool,
    /// Whether the server is a candidate.
    pub campaigns: bool,
    /// The commit index.
    pub commit: u64,
    /// The index of the last log entry.
    pub last: u64,
    /// The terms of the last log entries (at most 24), oldest first.
    pub tail: Vec<u64>,
}

impl Status {
    pub(crate) fn of((term, leads): (Term, bool), view: &RaftView) -> Status {
        let tail = &view.entries[view.entries.len().saturating_sub(24)..];
        Status {
            term: term.0,
            leads,
            campaigns: view.role == RoleView::Candidate,
            commit: view.commit_index.0,
            last: view.last_included.index.0.saturating_add(view.entries.len() as u64),
            tail: tail.iter().map(|term| term.0).collect(),
        }
    }
}
