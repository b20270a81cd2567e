//! Requests and responses.

use labgob::Bytes;
use labrpc::Rpc;
use raftapi::{EntryId, LogIndex, Term};
use raftext::Configuration;
use serde::{Deserialize, Serialize};

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Item {
    pub(crate) id: EntryId,
    pub(crate) op: Op,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Op {
    Command(Bytes),
    Noop,
    Members(Configuration),
}

#[derive(Serialize, Deserialize)]
pub(crate) struct PreVoteRequest {
    pub(crate) next_term: Term,
    pub(crate) newest: EntryId,
}

impl Rpc for PreVoteRequest {
    const METHOD: &'static str = "Raft.PreVoteHandler";
    type Reply = VoteResponse;
}

/// Tells a voter to start an election.
#[derive(Serialize, Deserialize)]
pub(crate) struct Invitation {
    pub(crate) leader_term: Term,
}

impl Rpc for Invitation {
    const METHOD: &'static str = "Raft.TimeoutNowHandler";
    type Reply = ();
}

#[derive(Serialize, Deserialize)]
pub(crate) struct ReadRequest;

impl Rpc for ReadRequest {
    const METHOD: &'static str = "Raft.ReadIndexHandler";
    type Reply = Option<LogIndex>;
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct VoteRequest {
    pub(crate) candidate_term: Term,
    pub(crate) who: usize,
    pub(crate) newest: EntryId,
    /// The leader has asked for this election.
    pub(crate) invited: bool,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct VoteResponse {
    pub(crate) voter_term: Term,
    pub(crate) agreed: bool,
}

impl Rpc for VoteRequest {
    const METHOD: &'static str = "Raft.RequestVoteHandler";
    type Reply = VoteResponse;
}

#[derive(Serialize, Deserialize)]
pub(crate) struct AppendRequest {
    pub(crate) leader_term: Term,
    pub(crate) who: usize,
    pub(crate) before: EntryId,
    pub(crate) committed: u64,
    pub(crate) items: Vec<Item>,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct AppendResponse {
    pub(crate) follower_term: Term,
    pub(crate) accepted: bool,
    pub(crate) conflict_term: Option<Term>,
    /// Where the leader should go on, unless it has entries of `conflict_term`.
    pub(crate) conflict_index: u64,
}

impl Rpc for AppendRequest {
    const METHOD: &'static str = "Raft.AppendEntriesHandler";
    type Reply = AppendResponse;
}

#[derive(Serialize, Deserialize)]
pub(crate) struct SnapshotRequest {
    pub(crate) leader_term: Term,
    pub(crate) who: usize,
    pub(crate) covers: EntryId,
    pub(crate) members: Configuration,
    pub(crate) state: Bytes,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct SnapshotResponse {
    pub(crate) follower_term: Term,
}

impl Rpc for SnapshotRequest {
    const METHOD: &'static str = "Raft.InstallSnapshotHandler";
    type Reply = SnapshotResponse;
}
