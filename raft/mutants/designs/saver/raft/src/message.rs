use labrpc::Rpc;
use serde::{Deserialize, Serialize};

use crate::log::Entry;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct RequestVote {
    pub term: u64,
    pub candidate: usize,
    pub last: (u64, u64),
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Vote {
    pub term: u64,
    pub granted: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct AppendEntries {
    pub term: u64,
    pub leader: usize,
    pub prev_index: u64,
    pub prev_term: u64,
    pub entries: Vec<Entry>,
    pub commit: u64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct InstallSnapshot {
    pub term: u64,
    pub leader: usize,
    pub index: u64,
    pub index_term: u64,
    pub data: labgob::Bytes,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Ack {
    pub term: u64,
    pub outcome: Outcome,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) enum Outcome {
    Stale,
    Matched(u64),
    Short { last: u64 },
    Conflict { term: u64, first: u64 },
}

impl Rpc for RequestVote {
    const METHOD: &'static str = "Raft.RequestVote";
    type Reply = Vote;
}

impl Rpc for AppendEntries {
    const METHOD: &'static str = "Raft.AppendEntries";
    type Reply = Ack;
}

impl Rpc for InstallSnapshot {
    const METHOD: &'static str = "Raft.InstallSnapshot";
    type Reply = Ack;
}
