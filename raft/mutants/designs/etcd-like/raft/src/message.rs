//! The RPCs.

use labgob::Bytes;
use labrpc::Rpc;
use serde::{Deserialize, Serialize};

use crate::log::Entry;

#[derive(Serialize, Deserialize)]
pub(crate) struct RequestVoteArgs {
    pub(crate) from: usize,
    pub(crate) term: u64,
    pub(crate) log_term: u64,
    pub(crate) index: u64,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct RequestVoteReply {
    pub(crate) term: u64,
    pub(crate) reject: bool,
}

impl Rpc for RequestVoteArgs {
    const METHOD: &'static str = "Raft.RequestVote";
    type Reply = RequestVoteReply;
}

/// `log_term` and `index` identify the entry before `entries`.
#[derive(Serialize, Deserialize)]
pub(crate) struct AppendEntriesArgs {
    pub(crate) from: usize,
    pub(crate) term: u64,
    pub(crate) log_term: u64,
    pub(crate) index: u64,
    pub(crate) entries: Vec<Entry>,
    pub(crate) commit: u64,
}

/// The reply to entries and to a snapshot.
#[derive(Serialize, Deserialize)]
pub(crate) struct AppendEntriesReply {
    pub(crate) term: u64,
    pub(crate) reject: bool,
    /// The last index that matches the leader's log; in a rejection, the last that could.
    pub(crate) index: u64,
    /// In a rejection, the term of the entry at `index`.
    pub(crate) log_term: u64,
}

impl Rpc for AppendEntriesArgs {
    const METHOD: &'static str = "Raft.AppendEntries";
    type Reply = AppendEntriesReply;
}

#[derive(Serialize, Deserialize)]
pub(crate) struct InstallSnapshotArgs {
    pub(crate) from: usize,
    pub(crate) term: u64,
    pub(crate) log_term: u64,
    pub(crate) index: u64,
    pub(crate) data: Bytes,
}

impl Rpc for InstallSnapshotArgs {
    const METHOD: &'static str = "Raft.InstallSnapshot";
    type Reply = AppendEntriesReply;
}

/// A request in the outbox.
pub(crate) enum Message {
    Vote(RequestVoteArgs),
    Append(AppendEntriesArgs),
    Heartbeat(AppendEntriesArgs),
    Snapshot(InstallSnapshotArgs),
}
