//! Requests and responses.

use labgob::Bytes;
use labrpc::Rpc;
use raftapi::{EntryId, Term};
use serde::{Deserialize, Serialize};

#[derive(Clone, Default, Serialize, Deserialize)]
pub(crate) struct Item {
    pub(crate) id: EntryId,
    pub(crate) op: Bytes,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct VoteRequest {
    pub(crate) candidate_term: Term,
    pub(crate) who: usize,
    pub(crate) newest: EntryId,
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
